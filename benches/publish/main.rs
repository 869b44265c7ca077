//! Rounds of `publish` on a branch with 5,000 merged plans, which all stay in its tree.
//! `cargo bench --bench publish [-- PLANS]` measures the release build. Nothing is asserted about time.
#![expect(clippy::expect_used, reason = "a measurement stops at the first surprise")]

#[path = "../audit/history.rs"]
mod history;
#[path = "../folders/process.rs"]
#[expect(dead_code, reason = "another measurement uses the rest")]
mod process;
#[path = "../audit/setup.rs"]
mod setup;

use std::fs;
use std::path::Path;
use std::process::Command;

use countersign_core::document::ids::Digest;

use history::History;
use process::{Stage, Used};
use setup::git;

/// How many rounds get one new merge each.
const ROUNDS: usize = 3;
const PUBLISH: [&str; 5] = ["publish", "--from", "../forge", "--to", "../published"];

fn main() {
    // `cargo test` only tries it.
    let usual = if std::env::args().any(|word| word == "--bench") { 5_000 } else { 20 };
    let plans: usize = std::env::args().find_map(|word| word.parse().ok()).unwrap_or(usual);
    let root = std::env::temp_dir().join(format!("countersign-publish-{}", std::process::id()));
    let stage = Stage { root: &root, program: Path::new(env!("CARGO_BIN_EXE_countersign")) };
    let project = setup::create_project(&stage);
    let mut history = History::new(&root);
    (0..plans + ROUNDS).for_each(|number| history.merge_and_apply(number));
    git(&project, &["fast-import", "--quiet"], &history.into_stream());
    // As a forge keeps it.
    git(&project, &["repack", "-adfq"], &[]);
    for name in ["forge", "published"] {
        git(&root, &["init", "--quiet", "--bare", name], &[]);
    }
    let merge = |left: usize| {
        git(
            &project,
            &["push", "--quiet", "../forge", &format!("main~{left}:refs/heads/main")],
            &[],
        );
    };
    let round = |code| {
        let mut command = Command::new(stage.program);
        command.args(PUBLISH).current_dir(&project).env("COUNTERSIGN_STATE", root.join("state"));
        process::ends(command, &root, code)
    };

    println!("{plans} merged plans, with two approvals each:");
    merge(ROUNDS);
    let first = fs::read_to_string(root.join("forge/refs/heads/main")).expect("it was pushed");
    let keys =
        Digest::of(&fs::read(project.join("trust.json")).expect("it was written")).to_string();
    let start = ["--start", first.trim_end(), "--trust-digest", &keys];
    report("start", stage.measure(&[&PUBLISH[..], &start].concat()));
    report("up to date", round(0));
    for left in (0..ROUNDS).rev() {
        merge(left);
        report("one merge", round(2));
    }
    fs::remove_dir_all(&root).expect("the temporary directory goes");
}

fn report(what: &str, used: Used) {
    let (wall, cpu) = (used.wall.as_secs_f64(), used.cpu.as_secs_f64());
    let (own, child) = (used.peak >> 20, used.child_peak >> 20);
    println!("{what:<12}{wall:>8.2} s{cpu:>8.2} s of processor time{own:>6} MiB, Git {child} MiB");
}
