//! Runs each demo command in its own process and shows the main lines of its output.

use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use countersign_core::document::exit_code::Code;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::sanitize;
use countersign_terminal::session::Session;

/// The expected result of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Expectation {
    /// It succeeds.
    Succeeds,
    /// It applies the plan.
    Applies,
    /// It refuses with this code.
    Refused(Code),
}

pub(super) struct DemoRunner<'a, 's, 'w> {
    program: PathBuf,
    root: PathBuf,
    session: &'a mut Session<'s, 'w>,
    search_path: String,
    /// The number of expected refusals that happened.
    pub(super) refused: u32,
    /// The number of expected applies that happened.
    pub(super) applied: u32,
    /// Descriptions of unexpected results.
    pub(super) failures: Vec<String>,
}

impl<'a, 's, 'w> DemoRunner<'a, 's, 'w> {
    pub(super) fn new(program: &Path, root: &Path, session: &'a mut Session<'s, 'w>) -> Self {
        Self {
            program: program.to_owned(),
            root: root.to_owned(),
            search_path: session.variable("PATH").unwrap_or_else(|| "/usr/bin:/bin".to_owned()),
            session,
            refused: 0,
            applied: 0,
            failures: Vec::new(),
        }
    }

    /// Prints a line of narration.
    pub(super) fn narrate(&mut self, text: &str) {
        self.session.print(&format!("{text}\n"));
    }

    /// Runs this program, and shows the lines of its output that start with one of `shown`.
    pub(super) fn run(
        &mut self,
        arguments: &[&str],
        step: Expectation,
        shown: &[&str],
    ) -> Result<(), WorkflowError> {
        self.narrate(&format!("   $ countersign {}", arguments.join(" ")));
        let output = self.execute(&self.program, arguments)?;
        let text =
            String::from_utf8_lossy(&[&output.stderr[..], &output.stdout].concat()).into_owned();
        let mut is_shown = false;
        // A slow machine also reports its progress.
        for line in text.lines().filter(|line| !line.ends_with(" ...")) {
            // A sentence that is too long for one line goes on after two spaces.
            let continues = line.strip_prefix("  ").is_some_and(|rest| !rest.starts_with(' '));
            is_shown = (is_shown && continues && step != Expectation::Applies)
                || shown.iter().any(|start| line.starts_with(start));
            if is_shown {
                self.quote(line);
            }
        }
        if let Expectation::Refused(code) = step {
            let number = output.status.code().unwrap_or(i32::from(code.number()));
            self.narrate(&format!("   exit {number}"));
        }
        self.check_exit_code(arguments, &output, step);
        Ok(())
    }

    /// Runs a command that only prepares the next step.
    pub(super) fn run_unseen(&mut self, arguments: &[&str]) -> Result<(), WorkflowError> {
        let output = self.execute(&self.program, arguments)?;
        self.check_exit_code(arguments, &output, Expectation::Succeeds);
        Ok(())
    }

    /// Runs Git in the shop as Carol, whatever this computer's configuration of Git says.
    pub(super) fn git(&mut self, arguments: &[&str]) -> Result<(), WorkflowError> {
        if !self.is_installed("git") {
            return Err(WorkflowError::new(Code::Error, "the demo needs Git")
                .hint("install `git`, and run `countersign demo` again"));
        }
        let identity = ["-c", "user.name=carol", "-c", "user.email=carol@shop.example"];
        let output = self.execute(Path::new("git"), &[&identity[..], arguments].concat())?;
        if !output.status.success() {
            let message = format!("`git {}` failed in the demo", arguments.join(" "));
            return Err(WorkflowError::new(Code::Error, message)
                .because(String::from_utf8_lossy(&output.stderr).trim().to_owned()));
        }
        Ok(())
    }

    pub(super) fn quote(&mut self, line: &str) {
        let line = sanitize::sanitize(line, sanitize::TextKind::Source, usize::MAX);
        self.narrate(format!("   | {line}").trim_end());
    }

    fn check_exit_code(&mut self, arguments: &[&str], output: &Output, step: Expectation) {
        let wanted = match step {
            Expectation::Succeeds | Expectation::Applies => Code::Ok,
            Expectation::Refused(code) => code,
        };
        if output.status.code() != Some(i32::from(wanted.number())) {
            String::from_utf8_lossy(&output.stderr).lines().for_each(|line| self.quote(line));
            let (line, status, wanted) = (arguments.join(" "), output.status, wanted.number());
            self.failures.push(format!("`countersign {line}` ended with {status}, not {wanted}"));
            return;
        }
        match step {
            Expectation::Succeeds => {}
            Expectation::Applies => self.applied += 1,
            Expectation::Refused(_) => self.refused += 1,
        }
    }

    fn execute(&self, program: &Path, arguments: &[&str]) -> Result<Output, WorkflowError> {
        let output = Command::new(program)
            .args(arguments)
            .current_dir(self.root.join("shop"))
            .env_clear()
            .env("COUNTERSIGN_STATE", self.root.join("state"))
            .env("GIT_CONFIG_NOSYSTEM", "1")
            .env("HOME", &self.root)
            .env("PATH", &self.search_path)
            .stdin(Stdio::null())
            .output();
        output.map_err(|error| {
            WorkflowError::from_error(Code::Error, &error)
                .because(format!("starting {}", program.display()))
        })
    }

    /// Whether a program of this name can be started.
    pub(super) fn is_installed(&self, name: &str) -> bool {
        self.search_path.split(':').any(|folder| Path::new(folder).join(name).is_file())
    }

    /// Signs the prepared statement whose name begins with `start`.
    pub(super) fn sign_with_ssh_keygen(
        &mut self,
        folder: &str,
        start: &str,
        key: &str,
    ) -> Result<(), WorkflowError> {
        let names =
            countersign_project::files::list_entry_names(&self.root.join("shop").join(folder))
                .map_err(WorkflowError::general)?;
        let Some(name) = names.iter().find(|name| name.starts_with(start)) else {
            self.failures.push(format!("no prepared statement of {start} in {folder}"));
            return Ok(());
        };
        let path = format!("{folder}/{name}");
        let arguments =
            ["-Y", "sign", "-n", countersign_core::trust::sshsig::NAMESPACE, "-f", key, &path];
        let output = self.execute(Path::new("ssh-keygen"), &arguments)?;
        if !output.status.success() {
            String::from_utf8_lossy(&output.stderr).lines().for_each(|line| self.quote(line));
            self.failures.push("ssh-keygen did not sign".to_owned());
        }
        Ok(())
    }
}
