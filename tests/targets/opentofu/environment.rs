//! The caller's environment cannot make OpenTofu run other code.

use super::harness::{World, programs, usual};

const ONE: &str = "resource \"shelf_file\" \"one\" {\n  name = \"one\"\n}\n";

#[test]
fn the_caller_cannot_make_other_code_run() {
    for program in programs() {
        let world = World::new(program, ONE);
        world.applied();
        world.module(&format!("{ONE}resource \"shelf_file\" \"two\" {{\n  name = \"two\"\n}}\n"));
        let before = world.approved();
        let settings = world.shop.path("evil.rc");
        let overrides = "provider_installation {\n  dev_overrides {\n    \"example.invalid/test/shelf\" = \"/nowhere\"\n  }\n  direct {}\n}\n";
        std::fs::write(&settings, overrides).unwrap();
        for (name, value) in [
            ("TF_CLI_ARGS_plan", "-destroy"),
            ("TF_CLI_ARGS", "-no-such-option"),
            ("TF_REATTACH_PROVIDERS", "{\"example.invalid/test/shelf\":{}}"),
            ("TF_CLI_CONFIG_FILE", settings.to_str().unwrap()),
            ("TF_DATA_DIR", "/nowhere"),
        ] {
            world.shop.exports(name, value);
        }
        world.run(&["plan", "--again", &format!("plans/{before}"), "--locked"]).exits(0);
        world.apply(&before, &[]).exits(0);
        assert!(world.shelf("one").is_some() && world.shelf("two").is_some());
    }
}

#[test]
fn providers_in_the_repository_are_refused() {
    let world = World::new("tofu", ONE);
    world.write("terraform.d/plugins/example.invalid/test/shelf/9.9.9/linux_amd64/x", "");
    world.run(&["plan"]).exits(16).says(&["bundled-provider"]);
}

#[test]
fn a_provider_without_an_entry_in_the_lock_file_is_refused() {
    for program in usual() {
        let world = World::new(program, ONE);
        std::fs::remove_file(world.shop.path("shop/.terraform.lock.hcl")).unwrap();
        world.run(&["plan"]).exits(16).says(&["unlocked-provider", ".terraform.lock.hcl"]);
    }
}

#[test]
fn a_module_error_is_reported_with_its_location() {
    for program in usual() {
        let world = World::new(program, "");
        world.module("variable \"size\" {}\n");
        world.run(&["plan"]).exits(1).says(&["No value for required variable", "`variables`"]);
        world.module("resource \"shelf_file\" \"one\" {\n  name = \"one\"\n  nme = 1\n}\n");
        world.run(&["plan"]).exits(1).says(&["main.tf", "nme"]);
        world.module("resource \"shelf_file\" \"one\" {\n");
        world.run(&["plan"]).exits(1).says(&["main.tf"]);
        std::fs::remove_file(world.shop.path("shop/main.tf")).unwrap();
        world.run(&["plan"]).exits(1).says(&["has no file of a module"]);
    }
}
