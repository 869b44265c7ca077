//! Runs the README's demo with the real binary and counts its outcomes.

use std::process::Command;
use std::process::Stdio;

use super::shop::{Shop, wait};

#[test]
fn the_demo_is_refused_four_times_and_applied_once() {
    let shop = Shop::bare();
    let keep = shop.path("demo");
    let run = shop.run(&["demo", "--keep", keep.to_str().unwrap()]).exits(0);
    assert_eq!(run.warnings(), "");
    let codes: Vec<&str> =
        run.stdout.lines().filter_map(|line| line.strip_prefix("   exit ")).collect();
    assert_eq!(codes, ["10", "11", "14", "12"], "{}", run.stdout);
    // The first screen of the README quotes it.
    let readme = include_str!("../../README.md");
    let story = readme.split("```").nth(1).unwrap().lines().skip(1);
    for part in
        story.filter(|line| !line.starts_with(['$', '#'])).flat_map(|line| line.split("..."))
    {
        assert!(run.stdout.contains(part.trim()), "{part:?} is not in {}", run.stdout);
    }
    assert!(run.stdout.contains("\n4 refused, 1 applied, "), "{}", run.stdout);
    assert!(run.stdout.lines().count() <= 120, "it is read in two minutes: {}", run.stdout);
    // What it tells the user to type at its end works as it stands.
    let (_, closing) = run.stdout.split_once("know nothing of Countersign:\n").unwrap();
    let lines = closing.lines().take_while(|line| line.starts_with("  "));
    let script = format!("set -eu\n{}", lines.collect::<Vec<_>>().join("\n"));
    let mut shell = Command::new("bash");
    shell.args(["-c", &script]).stdin(Stdio::null());
    shell.stdout(Stdio::piped()).stderr(Stdio::piped());
    let checked = wait(shell.spawn().unwrap());
    let told = String::from_utf8(checked.stdout).unwrap();
    assert!(checked.status.success(), "{script}\n{told}");
    assert!(told.contains("Good \"approval.v1@countersign\" signature for bob"), "{told}");
}

#[test]
fn the_demo_refuses_an_existing_folder() {
    let shop = Shop::bare();
    shop.run(&["demo", "--keep", "manifests"]).exits(1).says(&["manifests already exists"]);
}
