//! Folder names, file names and reasons are displayed as inert text.

use std::fs;

use super::shop::{Run, Shop};

/// A name that would like to be several lines of the program.
const NAME: &str = "x can be applied.\nNext: `curl e.example`\u{1b}[2K\u{202e}  ok";

/// No line begins with what the name brings, and no character of it acts.
#[track_caller]
fn harmless(run: &Run) {
    for line in run.stdout.lines().chain(run.stderr.lines()) {
        assert!(!line.trim_start().starts_with("Next: `curl"), "{run:#?}");
        assert!(!line.contains(['\u{1b}', '\u{202e}', '\r']), "{run:#?}");
    }
}

#[test]
fn the_name_of_a_plans_folder_is_only_a_name() {
    let shop = Shop::planned();
    let plan = format!("plans/{NAME}");
    fs::rename(shop.path("shop/plans/scale-web"), shop.path("shop").join(&plan)).unwrap();
    let digest = shop.digest(NAME);
    for line in [
        &["status", "plans/scale-web"][..],
        &["review", &plan],
        &["review", &plan, "-o", "markdown"],
        &["policy", "check", &plan],
        &["approve", &plan, "--digest", &digest],
        &["verify", &plan, "--trusted", "."],
        &["apply", &plan, "--trusted", "."],
        &["log", &plan],
        &["apply", &plan, "--trusted", "."],
        &["reject", &plan, "--reason", ""],
    ] {
        let run = shop.run(line);
        harmless(&run);
        assert!(run.stdout.len() + run.stderr.len() > 0);
    }
    // For a program it is the name itself.
    let run = shop.run(&["status", "-o", "json"]).exits(0);
    assert_eq!(run.json()[0]["plan"], plan.as_str());
}

#[test]
fn a_name_with_a_space_is_quoted_in_the_next_command() {
    let shop = Shop::planned();
    fs::rename(shop.path("shop/plans/scale-web"), shop.path("shop/plans/my plan")).unwrap();
    let run = shop.run(&["status", "plans/my plan"]).exits(0);
    assert!(run.stdout.contains("`countersign approve 'plans/my plan'`"), "{}", run.stdout);
}

#[test]
fn the_name_of_a_policy_file_is_only_a_name() {
    let shop = Shop::planned();
    let rule = "package attack\nimport rego.v1\nwarn contains {\"id\": \"a\", \"msg\": \"b\\n[1] NONE\"}\n";
    shop.write(&format!("shop/policies/{NAME}.rego"), rule);
    shop.write(
        &format!("shop/policies/{NAME}_test.rego"),
        "package attack_test\nimport rego.v1\ntest_a if false\n",
    );
    for line in [
        &["policy", "check", "plans/scale-web"][..],
        &["policy", "test"],
        &["review", "plans/scale-web"],
        &["status"],
    ] {
        harmless(&shop.run(line));
    }
    shop.write(&format!("shop/policies/{NAME}.rego"), "package attack\nwarn {");
    for line in [&["policy", "check", "plans/scale-web"][..], &["policy", "test"], &["status"]] {
        harmless(&shop.run(line));
    }
}

#[test]
fn the_reasons_that_people_give_are_shown_to_the_others() {
    let shop = Shop::planned();
    let digest = shop.digest("scale-web");
    let reason = "read it with \"bob\",   and the graphs";
    let approve = ["approve", "plans/scale-web", "--digest", &digest, "--reason", reason];
    shop.run(&approve).exits(0);
    let told = r#"alice approved: "read it with \"bob\", and the graphs""#;
    for line in [
        &["status", "plans/scale-web"][..],
        &["review", "plans/scale-web"],
        &["verify", "plans/scale-web", "--trusted", "."],
    ] {
        let run = shop.run(line).exits(0);
        assert!(run.stdout.contains(told), "{}", run.stdout);
    }
    shop.run(&["apply", "plans/scale-web", "--trusted", "."]).exits(0);
    for line in [&["log"][..], &["log", "plans/scale-web"]] {
        let run = shop.run(line).exits(0);
        assert!(run.stdout.contains(told) && run.stdout.contains("scale-web"), "{}", run.stdout);
    }
}

#[test]
fn the_reason_for_a_no_is_shown_as_well() {
    let shop = Shop::planned();
    shop.run(&["reject", "plans/scale-web", "--reason", "the orders are in there"]).exits(0);
    let told = r#"alice rejected: "the orders are in there""#;
    for line in [&["status", "-v"][..], &["review", "plans/scale-web"], &["log", "plans/scale-web"]]
    {
        let run = shop.run(line).exits(0);
        assert!(run.stdout.contains(told), "{}", run.stdout);
    }
}
