//! A full audit of a branch with 5,000 merged and applied plans, which all stay in the work tree, and a
//! Git ledger. `cargo bench --bench audit [-- PLANS]` prints the fastest of some runs of the release
//! build. Nothing is asserted about time.
#![expect(clippy::expect_used, reason = "a measurement stops at the first surprise")]

mod history;
#[path = "../folders/process.rs"]
#[expect(dead_code, reason = "another measurement uses the rest")]
mod process;
mod setup;

use std::fs;
use std::path::Path;

use history::History;
use process::Stage;
use setup::git;

const RUNS: usize = 2;

fn main() {
    // `cargo test` only tries it.
    let usual = if std::env::args().any(|word| word == "--bench") { 5_000 } else { 20 };
    let plans: usize = std::env::args().find_map(|word| word.parse().ok()).unwrap_or(usual);
    let root = std::env::temp_dir().join(format!("countersign-audit-{}", std::process::id()));
    let stage = Stage { root: &root, program: Path::new(env!("CARGO_BIN_EXE_countersign")) };
    let project = setup::create_project(&stage);

    let mut history = History::new(&root);
    (0..plans).for_each(|number| history.merge_and_apply(number));
    git(&project, &["fast-import", "--quiet"], &history.into_stream());
    // As a clone gets it.
    git(&project, &["repack", "-adfq"], &[]);
    git(&project, &["reset", "--quiet", "--hard"], &[]);
    git(&root, &["clone", "--quiet", "--bare", "project", "remote"], &[]);
    git(&project, &["remote", "add", "origin", "../remote"], &[]);
    git(&project, &["fetch", "--quiet"], &[]);

    let report: serde_json::Value =
        serde_json::from_str(&stage.run(&["audit", "-o", "json"])).expect("JSON");
    let applied =
        report.get("rows").and_then(|rows| rows.as_array()).expect("rows").iter().filter(|row| {
            (&row["kind"], &row["result"], &row["approvers"])
                == (&"approved".into(), &"applied".into(), &serde_json::json!(["alice", "bob"]))
        });
    assert_eq!(applied.count(), plans);
    println!("{plans} merged and applied plans, with two approvals each:");
    let report = |command: &str, used: process::Used| {
        let (wall, cpu, peak) = (used.wall.as_secs_f64(), used.cpu.as_secs_f64(), used.peak >> 20);
        println!("{command:<12}{wall:>8.2} s{cpu:>8.2} s of processor time{peak:>6} MiB");
    };
    for command in ["audit", "log", "status"] {
        report(command, stage.fastest(RUNS, &[command]));
    }
    assert!(stage.run(&["status"]).contains(&format!("{plans} plans are applied")) || plans <= 10);

    git(&project, &["switch", "--quiet", "--create", "more"], &[]);
    let manifest = project.join("manifests/app-0.yaml");
    let text = fs::read_to_string(&manifest).expect("it was written");
    fs::write(&manifest, text.replace("replicas: 2", "replicas: 3")).expect("it is written");
    git(&project, &["commit", "--quiet", "--all", "--message", "More"], &[]);
    git(&project, &["push", "--quiet", "origin", "more"], &[]);
    // The first run plans the edit and pushes the plan. The second finds it.
    let check = ["ci", "request", "--base", "origin/main", "--report-only"];
    report("ci request", stage.measure(&check));
    assert!(project.join("plans/more/plan.json").exists());
    report("  again", stage.measure(&check));
    fs::remove_dir_all(&root).expect("the temporary directory goes");
}
