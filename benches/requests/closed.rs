//! The job `merged` in a new clone, with and without the refs of closed pull requests on the remote.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use super::RUNS;
use super::process::ends;

const CLOSED: usize = 1_000;

/// Prints the least processor time of each case.
pub(super) fn measure(root: &Path) {
    for merge in ["signed", "readme"] {
        for closed in [0, CLOSED] {
            let home = root.join(format!("{merge}-{closed}"));
            fs::create_dir_all(&home).expect("a directory for the case");
            ends(step(&home, &format!("set_up {merge} {closed}")), &home, 0);
            let cpu = (0..RUNS).map(|_| run_job(&home)).min().unwrap_or_default().as_secs_f64();
            println!("ci merged, {merge}, {closed:>4} old refs{cpu:>8.2} s of processor time");
        }
    }
}

fn run_job(home: &Path) -> Duration {
    ends(step(home, "new_clone"), home, 0);
    ends(step(home, "job"), home, 0).cpu
}

/// Calls a function of `closed.sh`.
fn step(home: &Path, call: &str) -> Command {
    let mut command = Command::new("bash");
    command
        .args(["-ec", &format!("{}\n{call}", include_str!("closed.sh"))])
        .current_dir(home)
        .env_clear()
        .env("PATH", std::env::var_os("PATH").unwrap_or_default())
        .env("HOME", home)
        .env("PROGRAM", env!("CARGO_BIN_EXE_countersign"));
    command
}
