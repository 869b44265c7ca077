//! Runs each demo command in its own process and shows its output and exit code.

use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::sanitize;

use crate::cli::session::Session;

/// The expected result of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Expectation {
    /// It succeeds without changing a manifest.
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

    /// Prints a shell command without running it.
    pub(super) fn print_command(&mut self, command: &str) {
        self.session.print(&format!("   $ {command}\n"));
    }

    /// Prints text under a heading.
    pub(super) fn print_section(&mut self, heading: &str, text: &str) {
        self.narrate(&format!("   {heading}"));
        self.quote(text);
    }

    fn quote(&mut self, text: &str) {
        let mut out = String::new();
        for line in text.lines() {
            let line = sanitize::sanitize(line, sanitize::TextKind::Source, usize::MAX);
            out.push_str(&format!("   | {line}\n"));
        }
        self.session.print(&out);
    }

    /// Runs this program with these arguments, and shows everything.
    pub(super) fn run(
        &mut self,
        arguments: &[&str],
        step: Expectation,
    ) -> Result<(), WorkflowError> {
        self.print_command(&format!("countersign {}", arguments.join(" ")));
        let output = self.execute(&self.program, arguments)?;
        self.quote(&String::from_utf8_lossy(&output.stdout));
        self.quote(&String::from_utf8_lossy(&output.stderr));
        self.check_exit_code(arguments, &output, step);
        Ok(())
    }

    /// Runs this program and shows only the end of its output, as the plan was already shown.
    pub(super) fn run_abbreviated(&mut self, arguments: &[&str]) -> Result<(), WorkflowError> {
        self.print_command(&format!("countersign {}", arguments.join(" ")));
        let output = self.execute(&self.program, arguments)?;
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        let lines: Vec<&str> = text.lines().collect();
        let end = lines.len().saturating_sub(2);
        let shown = lines.get(end..).unwrap_or_default().join("\n");
        if end > 0 {
            self.narrate("   | (the page above, and then)");
        }
        self.quote(&shown);
        self.quote(&String::from_utf8_lossy(&output.stderr));
        self.check_exit_code(arguments, &output, Expectation::Succeeds);
        Ok(())
    }

    fn check_exit_code(&mut self, arguments: &[&str], output: &Output, step: Expectation) {
        let found = output.status.code();
        let shown = found.map_or_else(|| "none".to_owned(), |code| code.to_string());
        let wanted = match step {
            Expectation::Succeeds | Expectation::Applies => Code::Ok,
            Expectation::Refused(code) => code,
        };
        self.narrate(&format!("   exit {shown}"));
        if found != Some(i32::from(wanted.number())) {
            let line = arguments.join(" ");
            let wanted = wanted.number();
            self.failures.push(format!("`countersign {line}` exited with {shown}, not {wanted}"));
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

    /// Compares `digest` with the output of `sha256sum`, if it is installed.
    pub(super) fn sha256sum(&mut self, path: &str, digest: &str) -> Result<(), WorkflowError> {
        if !self.is_installed("sha256sum") {
            self.narrate("   (sha256sum is not installed here)");
            return Ok(());
        }
        self.print_command(&format!("sha256sum {path}"));
        let output = self.execute(Path::new("sha256sum"), &[path])?;
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        self.quote(&text);
        if !text.starts_with(digest) {
            self.failures.push(format!("sha256sum {path} does not give the digest of the plan"));
        }
        Ok(())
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
        self.print_command(&format!("ssh-keygen {}", arguments.join(" ")));
        let output = self.execute(Path::new("ssh-keygen"), &arguments)?;
        self.quote(&String::from_utf8_lossy(&output.stderr));
        if !output.status.success() {
            self.failures.push("ssh-keygen did not sign".to_owned());
        }
        Ok(())
    }

    /// Prints the digest if it is unchanged, and records a failure otherwise.
    pub(super) fn expect_unchanged(&mut self, what: &str, before: Digest, after: Digest) {
        if before == after {
            self.narrate(&format!("   {what}, before and after: {before}"));
        } else {
            self.failures.push(format!("{what} changed: {before}, then {after}"));
        }
    }
}
