//! A module from its files to the receipt.

use serde_json::{Value, json};

use super::harness::{World, programs, usual};

const TWO: &str = r#"
resource "shelf_file" "one" {
  name    = "one"
  content = "first"
}
resource "shelf_file" "two" {
  name    = "two"
  content = shelf_file.one.digest
}
output "one" {
  value = shelf_file.one.id
}
"#;

#[test]
fn a_module_is_made_changed_and_destroyed_as_planned_and_approved() {
    for program in programs() {
        let world = World::new(program, TWO);
        let toml = world.shop.text("shop/countersign.toml");
        assert!(toml.contains(&format!("program = \"{program}\"")), "{toml}");
        let shown = world.run(&["plan"]).exits(0);
        assert!(shown.stdout.contains("shelf_file.one"), "{shown:#?}");
        assert_eq!(world.shelf("one"), None, "planning changes nothing");
        let plan = "prod";
        let two = world.change(plan, "shelf_file.two");
        assert_eq!((&two["actions"], &two["class"]), (&json!(["create"]), &json!("additive")));
        assert!(two["unknown"].as_array().unwrap().contains(&json!("/content")), "{two}");
        world.approve(plan);
        let applied = world.apply(plan, &[]).exits(0);
        assert!(applied.stdout.contains("output  one = one"), "{applied:#?}");
        assert_eq!(world.shelf("one").as_deref(), Some("first"));
        assert!(
            world.shop.path("shop/terraform.tfstate").is_file(),
            "the state stays where it was"
        );
        world.run(&["plan"]).exits(0);
        let same = world.run(&["plan"]).exits(0);
        assert!(same.stdout.contains("No change"), "{same:#?}");

        world.edit("main.tf", "first", "second");
        let plan = world.approved();
        let one = world.change(&plan, "shelf_file.one");
        assert_eq!((&one["actions"], &one["class"]), (&json!(["update"]), &json!("mutating")));
        assert_eq!(one["before"]["content"], "first");
        world.apply(&plan, &[]).exits(0);
        assert_eq!(world.shelf("one").as_deref(), Some("second"));

        world.module("");
        let plan = world.approved();
        let one = world.change(&plan, "shelf_file.one");
        let said = (&one["actions"], &one["class"], &one["certainty"], &one["after"]);
        assert_eq!(
            said,
            (&json!(["delete"]), &json!("data-loss"), &json!("unknown"), &Value::Null)
        );
        world.apply(&plan, &[]).exits(0);
        assert_eq!((world.shelf("one"), world.shelf("two")), (None, None));
        let left = world.shop.names("state/opentofu");
        assert!(left.iter().all(|name| name.ends_with(".lock") || name == "providers"), "{left:?}");
    }
}

#[test]
fn the_same_module_gives_the_same_bytes_in_another_folder() {
    for program in usual() {
        let world = World::new(program, TWO);
        let plan = world.planned();
        let copy = world.shop.path("elsewhere/deep");
        std::fs::remove_dir_all(world.shop.path("shop/.terraform")).unwrap();
        crate::cli::shop::copy(&world.shop.path("shop"), &copy);
        let line = ["-C", copy.to_str().unwrap(), "plan", "--locked"];
        world.run(&line).exits(0).says(&["plan.json is up to date"]);
        world.run(&["plan", "--again", &format!("plans/{plan}"), "--locked"]).exits(0);
    }
}

#[test]
fn a_plan_can_be_verified_where_neither_program_nor_state_is() {
    let world = World::new("tofu", TWO);
    let plan = world.approved();
    std::fs::remove_dir_all(world.shop.path("bin")).unwrap();
    std::fs::remove_file(world.shop.path("shop/main.tf")).unwrap();
    world.run(&["verify", &format!("plans/{plan}"), "--trusted", "."]).exits(0);
    world.run(&["review", &format!("plans/{plan}")]).exits(0);
}
