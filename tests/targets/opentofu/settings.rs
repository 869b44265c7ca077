//! Settings reach the program, or are named.

use super::harness::{CANARY, World, usual};
use crate::support::state_server::StateServer;

const MODULE: &str = "variable \"stage\" { default = \"none\" }\nresource \"terraform_data\" \"a\" { input = \"web-${var.stage}\" }\n";

fn encryption(passphrase: &str) -> String {
    format!(
        "key_provider \"pbkdf2\" \"k\" {{\n passphrase = {passphrase}\n iterations = 200000\n}}\nmethod \"aes_gcm\" \"m\" {{ keys = key_provider.pbkdf2.k }}\nstate {{ method = method.aes_gcm.m }}\n"
    )
}

#[test]
fn encryption_from_the_environment_is_used_and_cannot_be_forgotten() {
    let world = World::repository("tofu");
    world.write("main.tf", MODULE);
    let settings = encryption(&format!("\"{CANARY}-passphrase\""));
    world.shop.exports("TF_ENCRYPTION", &settings);
    world.adopt(&["."]);
    let plan = world.approved();
    world.shop.exports("TF_ENCRYPTION", "");
    world.apply(&plan, &[]).exits(16).says(&["TF_ENCRYPTION"]);
    world.shop.exports("TF_ENCRYPTION", &settings);
    world.apply(&plan, &[]).exits(0);
    assert!(!world.shop.text("shop/terraform.tfstate").contains("web-none"));
    world.own(&["plan", "-detailed-exitcode"]);
}

#[test]
fn a_variable_file_can_hold_the_passphrase_of_the_state() {
    let world = World::repository("tofu");
    let block = encryption("var.passphrase");
    world.write("main.tf", &format!("{MODULE}variable \"passphrase\" {{ sensitive = true }}\nterraform {{\nencryption {{\n{block}}}\n}}\n"));
    world.write("prod.tfvars", &format!("passphrase = \"{CANARY}-passphrase\""));
    world.adopt(&["."]);
    world.applied();
    assert!(!world.shop.text("shop/terraform.tfstate").contains("web-none"));
    world.own(&["plan", "-detailed-exitcode", "-var-file=prod.tfvars"]);
}

#[test]
fn the_environment_can_set_variables_and_the_address_of_the_state() {
    for program in usual() {
        let (world, server) = (World::repository(program), StateServer::start());
        // Two of these cannot run at once.
        let alone = "resource \"terraform_data\" \"alone\" {\n count = 2\n provisioner \"local-exec\" { command = \"mkdir busy && sleep 0.3 && rmdir busy\" }\n}\n";
        world.write(
            "main.tf",
            &format!("{MODULE}{alone}terraform {{\n backend \"http\" {{}}\n}}\n"),
        );
        world.shop.exports("TF_HTTP_ADDRESS", server.backend().split('"').nth(3).unwrap());
        world.shop.exports("TF_VAR_stage", "live");
        world.adopt(&["."]);
        world.set("parallelism = 1");
        world.apply_elsewhere(&world.approved(), &[]).exits(0);
        world.own(&["init"]);
        world.own(&["plan", "-detailed-exitcode"]);
        world.edit("countersign.toml", "\"TF_HTTP_*\",", "");
        world.run(&["plan", "--trusted", "."]).exits(16).says(&["TF_HTTP_ADDRESS"]);
    }
}

#[test]
fn an_ignored_setting_is_named_and_stops_the_run_if_it_concerns_the_state() {
    let world = World::repository("tofu");
    let backend = "variable \"place\" { default = \"a\" }\nlocals { at = var.place }\nterraform {\n backend \"local\" { path = \"${local.at}.tfstate\" }\n}\n";
    world.write("main.tf", &[MODULE, backend, "output \"aws_region\" { value = 1 }"].concat());
    world.adopt(&["."]);
    world.applied();
    for (name, value, code) in [
        ("TF_ENCRYPTION", "state {}", 16),
        ("TF_WORKSPACE", "blue", 16),
        ("TF_CLI_ARGS_init", "-backend-config=path=b", 16),
        ("TF_VAR_place", "b", 16),
        ("TF_VAR_stage", "live", 0),
        ("AWS_PROFILE", "dev", 0),
        ("TF_CLI_ARGS_plan", "-destroy", 0),
    ] {
        world.shop.exports(name, value);
        world.run(&["plan"]).exits(code).says(&[name]);
        world.shop.exports(name, "");
    }
}

#[test]
fn init_finds_a_target_for_each_workspace_backend_file_or_variable_file() {
    let both = usual().into_iter().flat_map(|one| [(one, "workspace"), (one, "backend file")]);
    for (program, by) in both.chain([("tofu", "variable")]) {
        let world = World::repository(program);
        let path = if by == "variable" { "path = \"${var.stage}.tfstate\"" } else { "" };
        world.write(
            "main.tf",
            &format!("{MODULE}terraform {{\n backend \"local\" {{ {path} }}\n}}\n"),
        );
        for stage in ["dev", "prod"] {
            world.write(&format!("env/{stage}.tfvars"), &format!("stage = \"{stage}\""));
            let variables = format!("-var-file=env/{stage}.tfvars");
            if by == "backend file" {
                world.write(&format!("{stage}.tfbackend"), &format!("path = \"{stage}.tfstate\""));
                world.own(&["init", "-reconfigure", &format!("-backend-config={stage}.tfbackend")]);
            } else if by == "variable" || stage == "dev" {
                world.own(&["init", "-reconfigure", &variables]);
            }
            if by == "workspace" {
                world.own(&["workspace", "new", stage]);
            }
            world.own(&["apply", "-auto-approve", &variables]);
        }
        world.adopt(&["."]);
        world.has_no_change();
        world.write("env/prod.tfvars", "stage = \"prod\"\nsize = 2");
        world.write(
            "more.tf",
            "variable \"size\" { default = 1 }\noutput \"size\" { value = var.size }",
        );
        world.run(&["plan"]).exits(0);
        assert_eq!(world.shop.names("shop/plans"), ["dev", "prod"], "{by}");
        world.approve("prod");
        world.apply("prod", &[]).exits(0);
        world.own(&["plan", "-detailed-exitcode", "-var-file=env/prod.tfvars"]);
    }
}

#[test]
fn init_reports_an_ignored_lock_file() {
    let world = World::repository("tofu");
    world.write(".gitignore", ".terraform*\n");
    world.write("main.tf", "resource \"null_resource\" \"a\" {}\n");
    world.own(&["init"]);
    world.adopt(&["."]).says(&["Git ignores", ".terraform.lock.hcl"]);
}
