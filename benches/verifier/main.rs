//! How long `countersign-verify` takes for a long history, and how much memory it needs together with
//! its Git processes. `cargo bench -p countersign-verify` prints medians of the release build, on Linux.
//! Nothing is asserted about time.
#![allow(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    reason = "a measurement stops at the first surprise"
)]

#[path = "../../crates/verify/tests/support/mod.rs"]
#[allow(dead_code, reason = "the tests need the rest")]
mod support;

use std::collections::BTreeMap;
use std::process::Stdio;
use std::time::{Duration, Instant};

use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike as _;
use support::git::TestRepository;
use support::history::{History, MANIFEST};
use support::people::OPERATORS;

const MERGES: [usize; 3] = [1_250, 2_500, 5_000];
const SERVICES: usize = 200;
const RUNS: usize = 3;

/// Where the records of earlier merges are.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Kept {
    Beside,
    LastHundred,
    All,
}

fn main() {
    println!("records kept  merges  seconds  CPU seconds  MB");
    for kept in [Kept::Beside, Kept::LastHundred, Kept::All] {
        let history = make_history(kept);
        for merges in MERGES {
            let mut beside = history.beside.clone();
            beside.records.truncate(merges);
            let repository = TestRepository::of(&history.commits[..=merges]).with(&beside);
            // As in a clone, the objects are stored as differences from newer ones.
            repository.git(&["repack", "-adfq"]);
            let mut runs: Vec<Run> = (0..RUNS).map(|_| measure(&repository)).collect();
            runs.sort_by_key(|run| run.time);
            let Run { time, cpu_seconds, kilobytes } = runs[RUNS / 2];
            let kept = format!("{kept:?}");
            let seconds = time.as_secs_f64();
            let megabytes = kilobytes * 1_024 / 1_000_000;
            println!(
                "{kept:>12}  {merges:>6}  {seconds:>7.2}  {cpu_seconds:>11.2}  {megabytes:>2}"
            );
        }
    }
}

/// Each merge edits one of the services, and has a change, a plan and two approvals.
fn make_history(kept: Kept) -> History {
    let mut history = History::beginning("2025-01-01T00:00:00Z".parse().unwrap(), "");
    let path = |merge: usize| format!("prod/service-{}/deployment.yaml", merge % SERVICES);
    for service in 0..SERVICES {
        history.write(&path(service), MANIFEST);
    }
    history.enrol_applier();
    let mut recorded = Vec::new();
    for merge in 0..MERGES[2] {
        let edit = history.write(&path(merge), &MANIFEST.replace("1.0", &format!("2.{merge}")));
        let [change, _] = history.propose_with_plan(&format!("pr{merge}"), &[edit]);
        history.approve(&change, OPERATORS);
        if kept == Kept::Beside {
            recorded.push(history.take_records());
        } else if kept == Kept::LastHundred
            && let Some(old) = merge.checked_sub(100)
        {
            history.remove_all(&format!("plans/pr{old}/"));
            history.remove_all(&format!("plans/pr{old}-change/"));
        }
        history.commit();
    }
    history.beside.ids = TestRepository::of(&history.commits).ids;
    for (base, records) in recorded.iter().enumerate() {
        let time = history.commits[base + 1].time;
        history.add_entry("applier", [base, base + 1], records, |entry| entry.time = time);
    }
    history
}

#[derive(Clone, Copy)]
struct Run {
    time: Duration,
    cpu_seconds: f64,
    /// The peaks of the program and of the two Git processes that run beside it, added up.
    kilobytes: u64,
}

fn measure(repository: &TestRepository) -> Run {
    let cpu_before = cpu_seconds_of_children();
    let start = Instant::now();
    let mut command = repository.verifier();
    command.args(["--from", &repository.ids[0]]).stdout(Stdio::null());
    let mut verifier = command.spawn().unwrap();
    let id = verifier.id().to_string();
    let mut peaks = BTreeMap::new();
    while verifier.try_wait().unwrap().is_none() {
        let children = read_process_file(&id, &format!("task/{id}/children"));
        for process in children.split_whitespace().take(2).chain([id.as_str()]) {
            peaks.extend(peak_kilobytes(process).map(|peak| (process.to_owned(), peak)));
        }
        std::thread::sleep(Duration::from_millis(10));
    }
    assert!(verifier.wait().unwrap().success());
    Run {
        time: start.elapsed(),
        cpu_seconds: cpu_seconds_of_children() - cpu_before,
        kilobytes: peaks.values().sum(),
    }
}

/// Empty if the process has ended.
fn read_process_file(process: &str, name: &str) -> String {
    std::fs::read_to_string(format!("/proc/{process}/{name}")).unwrap_or_default()
}

fn peak_kilobytes(process: &str) -> Option<u64> {
    let status = read_process_file(process, "status");
    status.split_once("VmHWM:")?.1.split_whitespace().next()?.parse().ok()
}

fn cpu_seconds_of_children() -> f64 {
    let usage = getrusage(UsageWho::RUSAGE_CHILDREN).unwrap();
    (usage.user_time() + usage.system_time()).num_milliseconds() as f64 / 1e3
}
