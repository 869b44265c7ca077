//! Kills a child process with SIGKILL at a chosen durable step. The child is this test binary,
//! running one ignored test.

use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};

use countersign_project::files::failpoints;

use super::random::{Random, seed};

const FOLDER: &str = "COUNTERSIGN_TEST_FOLDER";
const DIES_AT: &str = "COUNTERSIGN_TEST_DIES_AT";
const STEPS: &str = "steps.txt";

/// A child that runs one ignored test in `folder`.
pub(crate) fn child(test: &str, folder: &Path) -> Command {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(["--exact", test, "--ignored", "--nocapture", "--test-threads=1"]);
    command.env(FOLDER, folder).stdout(Stdio::null());
    command
}

/// In a child: the folder that it works in.
pub(crate) fn folder() -> std::path::PathBuf {
    std::env::var_os(FOLDER).expect("started by its parent only").into()
}

/// In a child: records every step, and kills the process at the chosen one.
pub(crate) fn watch_steps() {
    let dies_at: usize = std::env::var(DIES_AT).unwrap().parse().unwrap();
    let path = folder().join(STEPS);
    let seen = AtomicUsize::new(0);
    failpoints::set_observer(Box::new(move |step| {
        use std::io::Write as _;
        let mut file = std::fs::File::options().append(true).create(true).open(&path).unwrap();
        writeln!(file, "{step}").unwrap();
        if seen.fetch_add(1, Ordering::SeqCst) + 1 == dies_at {
            let own = rustix::process::getpid();
            rustix::process::kill_process(own, rustix::process::Signal::KILL).unwrap();
        }
    }));
}

/// Runs the child to completion and returns its steps.
pub(crate) fn run_to_completion(mut child: Command, folder: &Path) -> Vec<String> {
    let status = child.env(DIES_AT, "0").status().unwrap();
    assert!(status.success(), "{status}");
    let steps = std::fs::read_to_string(folder.join(STEPS)).unwrap();
    steps.lines().map(str::to_owned).collect()
}

/// Runs the child and kills it at step `at` (1-based).
pub(crate) fn kill_at_step(mut child: Command, at: usize) {
    let status = child.env(DIES_AT, at.to_string()).status().unwrap();
    assert!(was_killed(status), "{status}");
}

/// Returns true if the child was killed at step `at`, false if it succeeded before that.
pub(crate) fn kill_at_step_if_reached(mut child: Command, at: usize) -> bool {
    let status = child.env(DIES_AT, at.to_string()).status().unwrap();
    assert!(was_killed(status) || status.success(), "{status}");
    was_killed(status)
}

/// One of each three neighbouring points of a crash, chosen by the seed, and the first and the last.
/// `COUNTERSIGN_TEST_EVERY_CRASH` asks for all.
pub(crate) fn sample<T: Copy>(points: impl IntoIterator<Item = T>) -> Vec<T> {
    let points = Vec::from_iter(points);
    let wants_all = std::env::var_os("COUNTERSIGN_TEST_EVERY_CRASH").is_some();
    match points.as_slice() {
        [first, between @ .., last] if !wants_all => {
            let mut random = Random(seed());
            let chosen = between.chunks(3).map(|neighbours| random.pick(neighbours));
            [*first].into_iter().chain(chosen).chain([*last]).collect()
        }
        _ => points,
    }
}

/// Runs a few cases at a time, since each mostly waits for the disk.
pub(crate) fn run_parallel<T: Send>(
    cases: impl IntoIterator<Item = T>,
    run: impl Fn(T) + Send + Sync,
) {
    run_parallel_with(6, cases, run);
}

/// Like [`run_parallel`], with `count` threads.
pub(crate) fn run_parallel_with<T: Send>(
    count: usize,
    cases: impl IntoIterator<Item = T>,
    run: impl Fn(T) + Send + Sync,
) {
    let cases = std::sync::Mutex::new(cases.into_iter().collect::<Vec<_>>().into_iter());
    std::thread::scope(|scope| {
        for _ in 0..count {
            scope.spawn(|| {
                loop {
                    let next = cases.lock().unwrap().next();
                    match next {
                        Some(case) => run(case),
                        None => return,
                    }
                }
            });
        }
    });
}

/// A child that is subject to file permissions even if the tests run as root.
pub(crate) fn unprivileged(test: &str, folder: &Path) -> Command {
    use std::os::unix::process::CommandExt as _;
    let mut command = child(test, folder);
    if rustix::process::geteuid().is_root() {
        // Copy the binary so that user `nobody` can run it, wherever it was built.
        let program = folder.join("program");
        chown_recursive(folder, 65534);
        // Not in this process: a child of another test would inherit the open file, and keep it busy.
        let copy = Command::new("cp").arg(std::env::current_exe().unwrap()).arg(&program).status();
        assert!(copy.unwrap().success());
        let mut copied = Command::new(program);
        copied.args(command.get_args()).env(FOLDER, folder).stdout(Stdio::null());
        copied.current_dir(folder).uid(65534).gid(65534);
        command = copied;
    }
    command
}

/// Changes the owner of a folder and its contents, so that ownership checks pass.
fn chown_recursive(path: &Path, user: u32) {
    std::os::unix::fs::lchown(path, Some(user), Some(user)).unwrap();
    if path.is_dir() && !path.is_symlink() {
        for entry in std::fs::read_dir(path).unwrap() {
            chown_recursive(&entry.unwrap().path(), user);
        }
    }
}

fn was_killed(status: ExitStatus) -> bool {
    use std::os::unix::process::ExitStatusExt as _;
    status.signal() == Some(9)
}
