//! How a review shows the changes of a root module.

use super::harness::World;

fn file(label: &str, name: &str, content: &str) -> String {
    format!(
        "resource \"shelf_file\" \"{label}\" {{\n  name = \"{name}\"\n  content = {content}\n}}\n"
    )
}

fn policy(actions: &str) -> String {
    format!(
        "jsonencode({{Statement = [{{Effect = \"Allow\", Action = [{actions}], Resource = \"*\"}}]}})"
    )
}

#[test]
fn a_review_tells_imports_moves_outside_changes_and_unknown_values_by_address() {
    let same = [file("edited", "edited", "\"a\""), file("lost", "lost", "\"a\"")].concat();
    let before = [
        file("old", "moved", "\"a\""),
        file("policy", "policy", &policy("\"s3:GetObject\"")),
        file("gone", "gone", "\"a\""),
    ];
    let world = World::new("tofu", &(before.concat() + &same));
    world.applied();
    world.write("policies/settings.json", "{}");
    world.shop.write("shelf/edited", "by hand");
    world.shop.write("shelf/found", "there");
    std::fs::remove_file(world.shop.path("shelf/lost")).unwrap();
    let after = [
        file("new", "moved", "\"a\""),
        "moved {\n  from = shelf_file.old\n  to = shelf_file.new\n}\n".to_owned(),
        file("found", "found", "\"there\""),
        "import {\n  to = shelf_file.found\n  id = \"found\"\n}\n".to_owned(),
        file("policy", "policy", &policy("\"s3:DeleteObject\", \"s3:GetObject\"")),
        same,
    ];
    world.module(&after.concat());
    let plan = world.planned();
    let place = format!("plans/{plan}");
    let review = |more: &[&str]| world.run(&[&["review", &place], more].concat()).exits(0).stdout;
    let text = review(&[]).replace("> ", " ").split_whitespace().collect::<Vec<_>>().join(" ");
    for part in [
        "- shelf_file.gone UNEXAMINED",
        "\"destroy_allowed\": [\"shelf_file.gone\"]",
        "~ shelf_file.new",
        "Moved from shelf_file.old.",
        "~ shelf_file.found",
        "Imported: it exists already, as found.",
        "changed outside of this module: content",
        "it was deleted outside of this module",
        "+ content.Statement[0:Allow].Action s3:DeleteObject",
        "(known after apply)",
    ] {
        assert!(text.contains(part), "{part:?} is not in {text}");
    }
    for more in [&[][..], &["--full"], &["-o", "markdown"], &["-o", "html"]] {
        let text = review(more);
        assert!(!text.contains("opentofu/"), "{text}");
    }
    // The address that the denial names lifts it, and a pattern does not stand for addresses.
    let allow = |name: &str| {
        world.write(
            "policies/settings.json",
            &format!("{{\"settings\": {{\"destroy_allowed\": [\"{name}\"]}}}}"),
        );
        world.run(&["policy", "check", &place])
    };
    allow("*").exits(10);
    allow("shelf_file.gone").exits(0);
    world.approve(&plan);
    world.apply(&plan, &[]).exits(0);
    assert_eq!(world.shelf("edited").as_deref(), Some("a"));
}
