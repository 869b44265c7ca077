//! The flags that reviewers see next to a change's class.

use serde_json::{Value, json};

use super::harness::{World, programs, usual};

fn one(name: &str) -> String {
    format!("resource \"shelf_file\" \"{name}\" {{\n  name = \"{name}\"\n}}\n")
}

fn flags(world: &World, plan: &str, address: &str) -> Value {
    world.change(plan, address)["flags"].clone()
}

#[test]
fn moves_imports_and_forgets_are_not_deletions() {
    for program in programs() {
        let world = World::new(program, &[one("a"), one("b")].concat());
        world.applied();
        world.shop.write("shelf/c", "there");
        let module = [
            "resource \"shelf_file\" \"z\" {\n  name = \"a\"\n}\n",
            "moved {\n  from = shelf_file.a\n  to   = shelf_file.z\n}\n",
            "removed {\n  from = shelf_file.b\n  lifecycle {\n    destroy = false\n  }\n}\n",
            "import {\n  to = shelf_file.c\n  id = \"c\"\n}\n",
            "resource \"shelf_file\" \"c\" {\n  name    = \"c\"\n  content = \"there\"\n}\n",
        ];
        world.module(&module.concat());
        let plan = world.approved();
        assert_eq!(flags(&world, &plan, "shelf_file.z"), json!(["moves"]));
        assert_eq!(flags(&world, &plan, "shelf_file.b"), json!(["forgets"]));
        assert_eq!(flags(&world, &plan, "shelf_file.c"), json!(["adopts"]));
        assert_eq!(world.change(&plan, "shelf_file.b")["class"], "none");
        world.apply(&plan, &[]).exits(0);
        assert!(["a", "b", "c"].iter().all(|name| world.shelf(name).is_some()));
        assert!(world.run(&["plan"]).exits(0).stdout.contains("No change"));
    }
}

#[test]
fn a_rename_without_a_moved_block_is_flagged() {
    let world = World::new("tofu", &one("a"));
    world.applied();
    world.module("resource \"shelf_file\" \"z\" {\n  name = \"a\"\n}\n");
    let plan = world.planned();
    for address in ["shelf_file.a", "shelf_file.z"] {
        let change = world.change(&plan, address);
        assert_eq!(
            (&change["flags"], &change["class"]),
            (&json!(["renamed"]), &json!("data-loss"))
        );
    }
}

#[test]
fn override_and_shadowing_files_are_flagged() {
    let world = World::new("tofu", &one("a"));
    world.write("main_override.tf", "resource \"shelf_file\" \"a\" {\n  content = \"other\"\n}\n");
    let plan = world.planned();
    assert_eq!(flags(&world, &plan, "shelf_file.a"), json!(["overridden"]));
    std::fs::remove_file(world.shop.path("shop/main_override.tf")).unwrap();
    let head = super::harness::HEAD;
    world.write("main.tofu", &format!("{head}{}", one("b")));
    let plan = world.planned();
    assert_eq!(flags(&world, &plan, "shelf_file.b"), json!(["overridden"]));
}

#[test]
fn an_unmarked_secret_is_flagged() {
    let module = |mark: &str| {
        format!(
            "variable \"a\" {{\n  default   = \"plain\"\n  sensitive = {mark}\n}}\nresource \"shelf_file\" \"a\" {{\n  name    = \"a\"\n  content = var.a\n}}\n"
        )
    };
    for program in usual() {
        let world = World::new(program, &module("true"));
        world.applied();
        world.module(&module("false"));
        let plan = world.planned();
        let change = world.change(&plan, "shelf_file.a");
        assert_eq!(change["flags"], json!(["unmarks-secret"]));
        assert_eq!(change["before"], change["after"]);
    }
}

#[test]
fn a_check_that_fails_is_told_and_stops_nothing() {
    for program in usual() {
        let check = "variable \"size\" {\n  default = 1\n}\ncheck \"size\" {\n  assert {\n    condition     = var.size > 1\n    error_message = \"too small\"\n  }\n}\n";
        let world = World::new(program, &[&one("a"), check].concat());
        let plan = world.approved();
        let change = world.change(&plan, "check.size");
        assert_eq!(change["after"], json!({"status": "fail", "problems": ["too small"]}));
        world.apply(&plan, &[]).exits(0);
    }
}

#[test]
fn a_module_that_plans_something_else_each_time_is_refused() {
    for program in usual() {
        let module =
            "resource \"shelf_file\" \"a\" {\n  name    = \"a\"\n  content = plantimestamp()\n}\n";
        let world = World::new(program, module);
        world.run(&["plan"]).exits(16).says(&["unstable", "shelf_file.a", "/content"]);
    }
}

#[test]
fn what_the_module_protects_is_refused() {
    for program in programs() {
        let guarded = |name: &str| {
            format!(
                "resource \"shelf_file\" \"a\" {{\n  name = \"{name}\"\n  lifecycle {{\n    prevent_destroy = true\n  }}\n}}\n"
            )
        };
        let world = World::new(program, &guarded("a"));
        world.applied();
        world.module(&guarded("b"));
        let advice = "remove `prevent_destroy`";
        world.run(&["plan"]).exits(16).says(&["blocked", "nstance cannot be destroyed", advice]);
        world.module(&one("a"));
        world.run(&["plan"]).exits(0);
        world.module(&one("a").replace("name = \"a\"", "name = \"b\""));
        world.applied();
        assert!(world.shelf("a").is_none() && world.shelf("b").is_some());
    }
}

#[test]
fn dependents_of_a_deleted_resource_are_in_the_blast_radius() {
    let module = |name: &str| {
        format!(
            "resource \"shelf_file\" \"db\" {{\n  name = \"{name}\"\n}}\nlocals {{\n  url = shelf_file.db.name\n}}\nresource \"shelf_file\" \"app\" {{\n  name   = \"app\"\n  labels = {{ a = \"b\" }}\n  depends_on = [shelf_file.db]\n}}\nresource \"shelf_file\" \"far\" {{\n  name = \"far\"\n  kind = shelf_file.app.name\n}}\n"
        )
    };
    let world = World::new("tofu", &module("one"));
    world.applied();
    world.module(&module("two"));
    let plan = world.planned();
    let effect = world.effect(&plan);
    let reached =
        json!(["opentofu/shelf_file//shelf_file.app", "opentofu/shelf_file//shelf_file.far"]);
    assert_eq!(effect["impact"]["dependents"], reached);
    assert_eq!(world.change(&plan, "shelf_file.db")["replacePaths"], json!(["/name"]));
}
