//! Any change between approval and apply makes the plan stale.

use super::harness::{CANARY, World, usual};
use crate::support::git::git;

#[track_caller]
fn stale(world: &World, plan: &str, says: &str) {
    world.apply(plan, &[]).exits(13).says(&[says]);
}

const ONE: &str =
    "resource \"shelf_file\" \"one\" {\n  name    = \"one\"\n  content = \"first\"\n}\n";

#[test]
fn what_was_edited_by_hand_is_not_overwritten() {
    for program in usual() {
        let world = World::new(program, ONE);
        world.applied();
        world.edit("main.tf", "first", "second");
        let plan = world.approved();
        world.shop.write("shelf/one", "by hand");
        stale(&world, &plan, "by hand");
        assert_eq!(world.shelf("one").as_deref(), Some("by hand"));
        std::fs::remove_file(world.shop.path("shelf/one")).unwrap();
        stale(&world, &plan, "shelf_file.one");
        assert_eq!(world.shelf("one"), None);
    }
}

#[test]
fn a_plan_on_no_state_holds_for_no_other_state_and_for_one_apply() {
    for program in usual() {
        let world = World::new(program, ONE);
        let plan = world.approved();
        // Somebody else was faster.
        world.own(&["apply", "-auto-approve", "-no-color"]);
        stale(&world, &plan, "has a state now");
        let world = World::new(program, ONE);
        let plan = world.approved();
        world.apply(&plan, &[]).exits(0);
        assert_ne!(world.apply(&plan, &[]).code, Some(0));
    }
}

#[test]
fn a_workspace_that_was_chosen_meanwhile_has_no_effect() {
    let world = World::new("tofu", ONE);
    let plan = world.approved();
    world.own(&["workspace", "new", "blue"]);
    world.apply(&plan, &[]).exits(0);
    assert!(world.shop.path("shop/terraform.tfstate").is_file());
    assert!(!world.shop.path("shop/terraform.tfstate.d/blue/terraform.tfstate").exists());
}

#[test]
fn code_and_files_that_are_read_later_are_bound() {
    for program in usual() {
        let world = World::new(program, "");
        world.write("payload.txt", "one");
        world.write("more.auto.tfvars", "size = 1\n");
        world.module(
            r#"
variable "size" {}
resource "shelf_file" "one" {
  name   = "one"
  source = "${path.module}/payload.txt"
  labels = { size = var.size }
}
resource "terraform_data" "run" {
  provisioner "local-exec" {
    command = "true"
  }
}
"#,
        );
        let plan = world.approved();
        let flags = world.change(&plan, "terraform_data.run")["flags"].clone();
        assert_eq!(flags, serde_json::json!(["runs-commands"]));
        for (path, from, to) in [
            ("payload.txt", "one", "two"),
            ("more.auto.tfvars", "1", "2"),
            ("main.tf", "\"true\"", "\"touch /tmp/countersign-never\""),
        ] {
            world.edit(path, from, to);
            stale(&world, &plan, path);
            world.edit(path, to, from);
        }
        world.apply(&plan, &[]).exits(0);
        assert_eq!(world.shelf("one").as_deref(), Some("one"));
    }
}

#[test]
fn a_moved_module_tag_makes_the_plan_stale() {
    let world = World::new("tofu", "");
    let module = world.shop.path("module");
    std::fs::create_dir(&module).unwrap();
    let commit = |text: &str| {
        std::fs::write(module.join("main.tf"), text).unwrap();
        git(&module, &["add", "--all"]);
        git(
            &module,
            &["-c", "user.name=a", "-c", "user.email=a@example.org", "commit", "-q", "-m", "x"],
        );
        git(&module, &["tag", "--force", "v1"]);
    };
    git(&module, &["init", "-q"]);
    commit("output \"a\" {\n  value = 1\n}\n");
    world.module(&format!(
        "module \"far\" {{\n  source = \"git::file://{}?ref=v1\"\n}}\n{ONE}",
        module.display()
    ));
    let plan = world.approved();
    commit("output \"a\" {\n  value = 1\n}\n# another text\n");
    stale(&world, &plan, "module far");
}

/// A module whose variable `word`, with these `settings`, comes from `[secrets]`.
fn with_secret_word(settings: &str) -> World {
    let world = World::new("tofu", "");
    let file = ONE.replace("first", "x ${var.word}");
    world.module(&format!("variable \"word\" {{\n{settings}}}\n{file}"));
    world.shop.exports("WORD", &format!("{CANARY}-one"));
    world.edit(
        "countersign.toml",
        "kind = \"opentofu\"\n",
        "kind = \"opentofu\"\nvariables = { word = { \"$secret\" = \"word\" } }\n",
    );
    world.edit(
        "countersign.toml",
        "[policy]",
        "[secrets.word]\nenv = \"WORD\"\ntargets = [\"main\"]\npointers = [\"Module#/variables/word\"]\n\n[policy]",
    );
    world
}

#[test]
fn a_rotated_secret_stays_out_of_the_plan_without_a_mark() {
    let world = with_secret_word("");
    world.applied();
    world.shop.exports("WORD", "another-word-2");
    let plan = world.approved();
    let stored = world.shop.text(&format!("shop/plans/{plan}/plan.json"));
    assert!(stored.contains("shelf_file") && !stored.contains(CANARY), "{stored}");
    world.apply(&plan, &[]).exits(0);
}

#[test]
fn an_edit_around_a_secret_shows_the_old_text() {
    let world = with_secret_word("");
    world.edit("main.tf", "x ${", "firewall-enabled ${");
    world.applied();
    world.edit("main.tf", "firewall-enabled ${", "x ${");
    let place = format!("plans/{}", world.planned());
    world.run(&["review", &place]).exits(0).prints("firewall-enabled (masked");
}

#[test]
fn another_secret_value_is_another_plan() {
    let world = with_secret_word("  sensitive = true\n");
    let plan = world.approved();
    world.shop.exports("WORD", &format!("{CANARY}-two"));
    stale(&world, &plan, "another secret value");
    world.shop.exports("WORD", &format!("{CANARY}-one"));
    world.apply(&plan, &[]).exits(0);
}
