//! `countersign drift` for a root module.

use super::harness::World;
use crate::targets::applied::{differences, drift, restore};

const FILES: &str = r#"
resource "shelf_file" "one" {
  name    = "one"
  content = "first"
}
resource "shelf_file" "two" {
  name    = "two"
  content = "first"
}
resource "shelf_file" "theirs" {
  name    = "theirs"
  content = "first"
  lifecycle { ignore_changes = [content] }
}
"#;

#[test]
fn resources_and_code_that_changed_since_the_apply_are_drift() {
    let world = World::new("tofu", FILES);
    let shop = &world.shop;
    world.applied();
    shop.write("shelf/theirs", "by hand");
    assert_eq!(drift(shop, 0)["compared"], 3);

    shop.write("shelf/one", "by hand");
    std::fs::remove_file(shop.path("shelf/two")).unwrap();
    let state = shop.text("shop/terraform.tfstate");
    assert_eq!(differences(&drift(shop, 2)), ["shelf_file.one .content", "shelf_file.two missing"]);
    assert_eq!(shop.text("shop/terraform.tfstate"), state);
    world.run(&["drift"]).exits(2).prints(r#".content: is "by hand", and by the code "first""#);
    restore(shop);
    let texts = ["one", "two", "theirs"].map(|name| world.shelf(name).unwrap());
    assert_eq!(texts, ["first", "first", "by hand"]);

    // Code that nobody approved must not become the measure.
    world.edit("main.tf", "first", "second");
    world.own(&["apply", "-auto-approve", "-no-color"]);
    assert_eq!(drift(shop, 2)["items"][0]["name"], "input main.tf");
}
