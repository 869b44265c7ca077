//! A realistic repository: environments with shared modules, `for_each` and remote state.

use super::harness::{HEAD, World, programs};
use crate::support::git::git;

fn laid_out(program: &'static str) -> World {
    let world = World::bare(program);
    // Texts that could be paths, and that no file can have.
    let notes = format!(
        "source_note = \"{}\"\n  path_note = \"main.tf/no\"\n  output_path = \"${{path.module}}/app.zip\"",
        "a / b ".repeat(60)
    );
    world.write("modules/app/app.zip", "written by an earlier run");
    world.write(
        "modules/app/variables.tf",
        &format!("variable \"names\" {{\n  type = set(string)\n}}\nvariable \"from\" {{}}\nlocals {{\n  {notes}\n}}\n"),
    );
    world.write(
        "modules/app/main.tf",
        "terraform {\n  required_providers {\n    shelf = { source = \"example.invalid/test/shelf\" }\n  }\n}\nmodule \"name\" {\n  source   = \"../name\"\n  for_each = var.names\n  name     = each.key\n}\nresource \"shelf_file\" \"app\" {\n  for_each = var.names\n  name     = module.name[each.key].full\n  content  = templatefile(\"${path.module}/templates/app.tpl\", { from = var.from })\n}\n",
    );
    world.write("modules/app/templates/app.tpl", "from ${from}");
    world.write("modules/app/README.md", "# App\n");
    world.write(
        "modules/name/main.tf",
        "variable \"name\" {}\noutput \"full\" {\n  value = \"${terraform.workspace}-${replace(var.name, \"/\", \"_\")}\"\n}\n",
    );
    for environment in ["dev", "prod"] {
        let network = world.shop.path("shop/network/terraform.tfstate");
        world.write(
            &format!("environments/{environment}/main.tf"),
            &format!(
                "{HEAD}data \"terraform_remote_state\" \"network\" {{\n  backend = \"local\"\n  config  = {{ path = \"{}\" }}\n}}\nmodule \"app\" {{\n  source = \"../../modules/app\"\n  names  = [\"{environment}/a\", \"{environment}-b\"]\n  from   = data.terraform_remote_state.network.outputs.id\n}}\n",
                network.display()
            ),
        );
    }
    world.write("network/main.tf", &format!("{HEAD}resource \"shelf_file\" \"net\" {{\n  name = \"net\"\n}}\noutput \"id\" {{\n  value = shelf_file.net.id\n}}\n"));
    for folder in ["network", "environments/dev", "environments/prod"] {
        world.own_in(folder, &["init", "-no-color"]);
    }
    world.own_in("network", &["apply", "-auto-approve", "-no-color"]);
    world
}

#[test]
fn environments_that_share_modules_are_a_target_each() {
    for program in programs() {
        let world = laid_out(program);
        let root = world.shop.path("shop");
        world.write(".gitignore", ".terraform/\n*.tfstate*\n");
        git(&root, &["init", "-q", "-b", "main"]);
        world.run(&["init", "--opentofu", "environments/dev", "environments/prod"]).exits(0);
        let commit = |text: &str| {
            git(&root, &["add", "--all"]);
            git(
                &root,
                &[
                    "-c",
                    "user.name=a",
                    "-c",
                    "user.email=a@example.org",
                    "commit",
                    "-q",
                    "-m",
                    text,
                ],
            );
        };
        commit("all");
        world.run(&["plan"]).exits(0);
        assert_eq!(world.shop.names("shop/plans"), ["dev", "prod"]);
        let change = world.change("dev", "module.app.shelf_file.app[\"dev%2Fa\"]");
        assert_eq!(change["after"]["content"], "from net");
        for plan in ["dev", "prod"] {
            world.approve(plan);
            world.apply(plan, &[]).exits(0);
        }
        commit("plans");
        // A text that nothing reads changes no plan; one that a module reads changes both environments.
        world.write("modules/app/README.md", "# The app\n");
        world.edit("environments/dev/main.tf", "dev-b", "dev-c");
        world.run(&["plan"]).exits(0);
        assert_eq!(world.shop.names("shop/plans"), ["dev", "dev-2", "prod"]);
        let files = world.effect("dev-2")["module"]["files"].clone();
        let files: Vec<&String> = files.as_object().unwrap().keys().collect();
        let others = |path: &&String| path.ends_with(".md") || path.ends_with(".zip");
        assert!(!files.iter().any(others), "{files:?}");
        assert!(files.iter().any(|path| path.ends_with("app.tpl")), "{files:?}");
        world.edit("modules/app/templates/app.tpl", "from $", "of $");
        world.run(&["plan", "--env", "prod"]).exits(0);
        assert_eq!(world.shop.names("shop/plans"), ["dev", "dev-2", "prod", "prod-2"]);
    }
}

#[test]
fn ignored_variable_files_count_and_outputs_can_be_partly_unknown() {
    let module = r#"
variable "text" { default = "default" }
resource "terraform_data" "one" { input = var.text }
output "both" { value = [var.text, terraform_data.one.id] }
"#;
    let world = World::new("tofu", module);
    let root = world.shop.path("shop");
    world.write(".gitignore", ".terraform/\n*.tfvars\n");
    world.write("terraform.tfvars", "text = \"local\"\n");
    git(&root, &["init", "-q", "-b", "main"]);
    git(&root, &["add", "--all"]);
    git(&root, &["-c", "user.name=a", "-c", "user.email=a@example.org", "commit", "-qm", "all"]);
    let plan = world.approved();
    let output = world.change(&plan, "output.both");
    assert_eq!(output["after"]["value"][0], "local");
    assert_eq!(output["unknown"], serde_json::json!(["/value/1"]));
    world.write("terraform.tfvars", "text = \"other\"\n");
    world.apply(&plan, &[]).exits(13);
}
