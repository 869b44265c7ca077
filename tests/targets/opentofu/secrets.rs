//! No secret value is in a plan, a receipt, the ledger or anything that is printed, however it came into the module.

use super::harness::{CANARY, World, programs};

/// A secret of its own for each way in.
fn word(way: &str) -> String {
    format!("{CANARY}-{way}")
}

#[test]
fn no_secret_leaves_the_program_whatever_way_it_came_in() {
    for program in programs() {
        let other = World::new(program, "");
        other.module(&format!(
            "output \"db_password\" {{\n  value     = \"{}\"\n  sensitive = true\n}}\n",
            word("remote")
        ));
        other.own(&["apply", "-auto-approve", "-no-color"]);
        let state = other.shop.path("shop/terraform.tfstate");

        let world = World::new(program, "");
        let module = format!(
            r#"
variable "marked" {{
  default   = "{marked}"
  sensitive = true
}}
data "terraform_remote_state" "other" {{
  backend = "local"
  config  = {{ path = "{state}" }}
}}
resource "shelf_file" "by_schema" {{
  name   = "by_schema"
  secret = "{schema}"
}}
resource "shelf_file" "by_name" {{
  name   = "by_name"
  labels = {{
    api_token = "{token}"
    url       = "postgres://app:{address}@db/shop"
  }}
}}
resource "shelf_file" "unmarked" {{
  name    = "unmarked"
  content = "x ${{nonsensitive(var.marked)}} y"
}}
resource "shelf_file" "remote" {{
  name    = "remote"
  content = data.terraform_remote_state.other.outputs.db_password
}}
resource "terraform_data" "run" {{
  provisioner "local-exec" {{
    command     = "echo $API_TOKEN; test -e {flag}"
    environment = {{ API_TOKEN = "{provisioner}" }}
  }}
}}
output "marked" {{
  value     = var.marked
  sensitive = true
}}
"#,
            marked = word("marked"),
            state = state.display(),
            schema = word("schema"),
            token = word("name"),
            address = word("address"),
            provisioner = word("provisioner"),
            flag = world.shop.path("flag").display(),
        );
        world.module(&module);
        world.edit(
            "main.tf",
            "provider \"shelf\" {}",
            &format!("provider \"shelf\" {{\n  token = \"{}\"\n}}", word("provider")),
        );
        let plan = world.approved();
        let text = world.shop.text(&format!("shop/plans/{plan}/plan.json"));
        assert!(text.matches("hmac-sha256:").count() == 7, "{text}");
        world.run(&["review", &format!("plans/{plan}"), "--full"]).exits(0);
        // What the provisioner printed is quoted by the program.
        let failed = world.apply(&plan, &[]);
        assert!(matches!(failed.code, Some(20 | 21)), "{failed:#?}");
        world.shop.write("flag", "");
        let resumed = world.apply(&plan, &["--resume"]);
        // The provisioner failed after its resource was made: that is no rest of the plan.
        resumed.exits(21);
        world.apply(&plan, &["--abandon", "--reason", "tainted"]);
        world.applied();
        let log = world.run(&["log"]).exits(0);
        assert!(log.stdout.contains("terraform_data.run"), "{log:#?}");
    }
}

#[test]
fn a_password_of_the_backend_is_in_no_plan() {
    let server = crate::support::state_server::StateServer::start();
    let backend = server.backend();
    let secret = format!(
        "    username       = \"shop\"\n    password       = \"{}\"\n    retry_max",
        word("backend")
    );
    let world = World::new("tofu", &backend.replace("    retry_max", &secret));
    world.edit(
        "main.tf",
        "provider \"shelf\" {}",
        "provider \"shelf\" {}\nresource \"shelf_file\" \"a\" {\n  name = \"a\"\n}",
    );
    world.applied();
}

#[test]
fn an_error_of_the_program_quotes_no_secret() {
    for program in programs() {
        let world = World::new(program, "");
        world.module(&format!(
            "variable \"db_password\" {{\n  default = \"{}\"\n  validation {{\n    condition     = length(var.db_password) < 3\n    error_message = \"not good: ${{var.db_password}}\"\n  }}\n}}\n",
            word("error")
        ));
        world.run(&["plan"]).exits(1).says(&["not good"]);
    }
}
