//! Terragrunt units, compared with Terragrunt itself.

use serde_json::json;

use super::harness::{CANARY, World, usual};

const ROOT: &str = r#"
locals { shared = read_terragrunt_config(find_in_parent_folders("env.hcl")) }
remote_state {
  backend  = "local"
  generate = { path = "backend.tf", if_exists = "overwrite" }
  config   = { path = "STATES/terraform.tfstate" }
}
generate "region" {
  path      = "region.tf"
  if_exists = "overwrite"
  contents  = "locals { region = \"${get_env("SHOP_REGION", "eu")}\" }"
}
inputs = { size = local.shared.locals.size }
"#;
const UNIT: &str = r#"
include "root" { path = find_in_parent_folders("root.hcl") }
terraform {
  source = "${get_repo_root()}/modules//service"
  # hooks
}
"#;
const DEPENDENCY: &str = r#"
dependency "net" {
  config_path  = "../net"
  mock_outputs = { id = "mock", later = "mock" }
  mock_outputs_merge_strategy_with_state = "shallow"
}
inputs = { from = dependency.net.outputs.id }
"#;
const MODULE: &str = r#"
variable "size" {}
variable "from" { default = "nothing" }
resource "terraform_data" "a" { input = "${var.size} of ${var.from}" }
output "id" { value = "id-${var.size}" }
"#;

fn units(program: &'static str, has_shared_states: bool) -> World {
    let world = World::repository(program);
    let shared = world.absolute("states/${path_relative_to_include()}");
    world.write(
        "root.hcl",
        &ROOT
            .replace("STATES", if has_shared_states { &shared } else { "${get_terragrunt_dir()}" }),
    );
    world.write("prod/env.hcl", "locals { size = \"small\" }\n");
    world.write("prod/net/terragrunt.hcl", UNIT);
    world.write("prod/app/terragrunt.hcl", &[UNIT, DEPENDENCY].concat());
    world.write("modules/service/main.tf", MODULE);
    world.adopt(&["prod"]);
    world
}

fn terragrunt(world: &World, unit: &str, arguments: &[&str]) -> String {
    let line =
        [&["run", "--non-interactive", "--tf-path", world.program, "--"], arguments].concat();
    world.run_tool("terragrunt", &format!("prod/{unit}"), &line)
}

#[test]
fn units_give_terragrunts_result_and_are_never_planned_on_mocks() {
    for program in usual() {
        let world = units(program, true);
        world.run(&["plan"]).exits(16).says(&["waits-for-dependency"]);
        assert_eq!(world.shop.names("shop/plans"), ["prod-net"]);
        world.approve("prod-net");
        world.apply("prod-net", &[]).exits(0);

        let saved = world.absolute("saved");
        terragrunt(&world, "app", &["plan", &format!("-out={saved}")]);
        world.run(&["plan", "--target", "app"]).exits(0);
        world.assert_same_changes(
            "prod-app",
            &terragrunt(&world, "app", &["show", "-json", &saved]),
        );
        world.approve("prod-app");
        world.apply_elsewhere("prod-app", &[]).exits(0);
        terragrunt(&world, "app", &["plan", "-detailed-exitcode"]);

        world.edit("prod/app/terragrunt.hcl", "outputs.id", "outputs.later");
        world.run(&["plan"]).exits(16).says(&["waits-for-dependency"]);
    }
}

#[test]
fn includes_generated_files_and_hooks_are_bound() {
    let world = units("tofu", false);
    let hook = "after_hook \"tell\" {\n commands = [\"apply\", \"show\"]\n execute = [\"sh\", \"${get_repo_root()}/scripts/tell.sh\", run_cmd(\"echo\", \"told\")]\n}";
    world.edit("prod/net/terragrunt.hcl", "# hooks", hook);
    world.write(
        "scripts/tell.sh",
        &format!(
            "echo $1; [ $TG_CTX_COMMAND = show ] || echo $1 > {}",
            world.absolute("shelf/hook")
        ),
    );
    world.commit();
    world.run(&["plan", "--target", "net", "--sandbox"]).exits(0);
    for address in ["terragrunt.after_hook.tell", "terragrunt.run_cmd"] {
        assert_eq!(world.change("prod-net", address)["flags"], json!(["runs-commands"]));
    }
    let files = world.effect("prod-net")["module"]["files"].take();
    let files: Vec<_> = files.as_object().unwrap().keys().collect();
    assert_eq!(
        files,
        [
            "modules/service/main.tf",
            "prod/env.hcl",
            "prod/net/terragrunt.hcl",
            "root.hcl",
            "scripts/tell.sh"
        ]
    );
    world.approve("prod-net");
    world.shop.exports("SHOP_REGION", "us");
    world.apply("prod-net", &[]).exits(13).says(&["region.tf"]);
    world.shop.exports("SHOP_REGION", "eu");
    world.apply("prod-net", &[]).exits(0);
    assert_eq!(world.shelf("hook").as_deref(), Some("told\n"));
    terragrunt(&world, "net", &["plan", "-detailed-exitcode"]);
}

#[test]
fn a_sensitive_output_of_a_dependency_stays_hidden() {
    let world = units("tofu", false);
    world.write(
        "prod/net/word.tf",
        &format!("output \"word\" {{\n value = \"{CANARY}\"\n sensitive = true\n}}\n"),
    );
    terragrunt(&world, "net", &["apply", "-auto-approve"]);
    world.commit();
    world.edit("prod/app/terragrunt.hcl", "outputs.id", "outputs.word");
    let input = world.change(&world.planned(), "terraform_data.a")["after"]["input"].take();
    assert!(input.to_string().contains("hmac-sha256:"), "{input}");
    assert_eq!(world.shop.names("shop/plans"), ["prod-app"]);
}

#[test]
fn what_would_mislead_or_lose_the_state_is_refused() {
    let world = units("tofu", false);
    let extra =
        "extra_arguments \"fast\" {\n commands = [\"plan\"]\n arguments = [\"-refresh=false\"]\n}";
    for (path, from, to, says) in [
        ("prod/net/terragrunt.hcl", "# hooks", extra, "-refresh=false"),
        ("root.hcl", "${get_terragrunt_dir()}/", "", "Terragrunt's cache"),
        ("countersign.toml", "terragrunt = true", "", "`terragrunt = true`"),
    ] {
        world.edit(path, from, to);
        world.run(&["plan", "--target", "net", "--trusted", "."]).exits(16).says(&[says]);
    }
}
