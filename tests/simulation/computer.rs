//! The laptops and runners of a story. Each has a home and a clone of its own, and all share one clock.

use std::cell::Cell;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::rc::Rc;

use countersign_core::instant::Instant;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use crate::support::git;
use crate::support::in_process::{Invocation, Streams};

/// How many seconds the story is ahead of the system's clock.
#[derive(Clone, Default)]
pub(crate) struct Clock(Rc<Cell<i64>>);

impl Clock {
    pub(crate) fn elapsed(&self) -> i64 {
        self.0.get()
    }

    pub(crate) fn advance(&self, seconds: i64) {
        self.0.set(self.elapsed() + seconds);
    }

    pub(crate) fn now(&self) -> Instant {
        countersign_project::clock::now().plus_seconds(self.elapsed())
    }
}

/// What a command has printed.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Output {
    pub(crate) code: u8,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl Output {
    pub(crate) fn text(&self) -> String {
        format!("{}{}", self.stdout, self.stderr)
    }

    #[track_caller]
    pub(crate) fn json(&self) -> Value {
        serde_json::from_str(&self.stdout).unwrap_or_else(|_| panic!("no JSON: {}", self.text()))
    }
}

#[derive(Clone)]
pub(crate) struct Computer {
    pub(crate) home: PathBuf,
    user: String,
    environment: Vec<(OsString, OsString)>,
    clock: Clock,
}

impl Computer {
    /// The computer of `user`, beside the repository `origin.git` in `root`. Its first use clones that.
    pub(crate) fn open(root: &Path, user: &str, clock: &Clock) -> Self {
        let home = root.join(user);
        let computer = Self {
            environment: git::environment(&home),
            home,
            user: user.to_owned(),
            clock: clock.clone(),
        }
        .with("PATH", root.join("bin"));
        if !computer.home.exists() {
            std::fs::create_dir_all(computer.path("")).unwrap();
            let config = format!(
                "[user]\nname = {user}\nemail = {user}@example.com\n[maintenance]\nauto = false\n"
            );
            std::fs::write(computer.home.join("gitconfig"), config).unwrap();
            computer.git("clone --template= ../../origin.git .");
        }
        computer
    }

    pub(crate) fn with(mut self, name: &str, value: impl Into<OsString>) -> Self {
        self.environment.retain(|(other, _)| other != name);
        self.environment.push((name.into(), value.into()));
        self
    }

    /// A path in the clone.
    pub(crate) fn path(&self, path: &str) -> PathBuf {
        self.home.join("shop").join(path)
    }

    pub(crate) fn read(&self, path: &str) -> String {
        std::fs::read_to_string(self.path(path)).unwrap()
    }

    pub(crate) fn sha256(&self, path: &str) -> String {
        Sha256::digest(self.read(path)).iter().map(|byte| format!("{byte:02x}")).collect()
    }

    pub(crate) fn write(&self, path: &str, text: &str) {
        std::fs::create_dir_all(self.path(path).parent().unwrap()).unwrap();
        std::fs::write(self.path(path), text).unwrap();
    }

    /// Runs another program, with the words of `line` as its arguments. Returns its output or its error.
    pub(crate) fn run_program(&self, program: &Path, line: &str) -> Result<String, String> {
        let date = format!("@{} +0000", self.clock.now().unix_seconds());
        let output = Command::new(program)
            .args(line.split_whitespace())
            .current_dir(self.path(""))
            .env_clear()
            .envs(self.environment.clone())
            .envs([("GIT_AUTHOR_DATE", &date), ("GIT_COMMITTER_DATE", &date)])
            .output()
            .unwrap();
        if output.status.success() {
            Ok(String::from_utf8_lossy(&output.stdout).trim_end().to_owned())
        } else {
            Err(format!(
                "{} {line}: {}",
                program.display(),
                String::from_utf8_lossy(&output.stderr)
            ))
        }
    }

    /// For what may fail, such as a merge.
    pub(crate) fn try_git(&self, line: &str) -> Option<String> {
        self.run_program(git::program(), line).ok()
    }

    #[track_caller]
    pub(crate) fn git(&self, line: &str) -> String {
        self.run_program(git::program(), line).unwrap()
    }

    /// Checks the newest commit of a branch out, and drops whatever else the work tree has.
    pub(crate) fn check_out(&self, branch: &str) {
        self.git("fetch --prune");
        self.git(&format!("checkout --force -B {branch} origin/{branch}"));
        self.git("clean --force -d");
    }

    /// Commits all files. `None` if none has changed.
    pub(crate) fn commit(&self) -> Option<()> {
        self.git("add --all");
        self.try_git("commit --message Change").map(drop)
    }

    pub(crate) fn invocation(&self, line: &str) -> Invocation {
        Invocation {
            directory: self.home.join("shop"),
            environment: self.environment.clone(),
            arguments: line.split_whitespace().map(OsString::from).collect(),
            seconds_ahead: self.clock.elapsed(),
        }
    }

    pub(crate) fn countersign(&self, line: &str) -> Output {
        let started = std::time::Instant::now();
        let output = run(self.invocation(line));
        let Self { user, .. } = self;
        crate::trace(&format!(
            "{user}$ countersign {line}\n{}[exit {} after {:.1?}]",
            output.text(),
            output.code,
            started.elapsed()
        ));
        output
    }

    /// For a command that cannot fail in any story.
    #[track_caller]
    pub(crate) fn must(&self, line: &str) -> Output {
        let output = self.countersign(line);
        assert_eq!(output.code, 0, "countersign {line}\n{}", output.text());
        output
    }
}

pub(crate) fn run(invocation: Invocation) -> Output {
    let mut stdout = Vec::new();
    let mut stderr = Vec::new();
    let streams =
        Streams { stdin: &mut std::io::empty(), stdout: &mut stdout, stderr: &mut stderr };
    Output {
        code: invocation.run(streams).number(),
        stdout: String::from_utf8(stdout).unwrap(),
        stderr: String::from_utf8(stderr).unwrap(),
    }
}
