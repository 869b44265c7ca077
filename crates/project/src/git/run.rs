//! Runs git with time and output limits. No child process outlives the call, unless git exited
//! normally and left it running on purpose, or the caller keeps it for further questions.

use std::ffi::OsString;
use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;
use std::process::{Command, ExitStatus};

use rustix::process::Signal;

use super::environment::GitEnvironment;
use super::error::GitError;
use super::name::check_path;
use super::redact;
use crate::subprocess::{self, Conversation, Limits, Output, RunError};

/// The default limit on stdout, in bytes.
const MAX_STDOUT_BYTES: u64 = 64 << 20;

/// A git command to run.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct GitCommand {
    /// A short description for messages: `git push to origin`.
    description: String,
    arguments: Vec<OsString>,
    stdin: Vec<u8>,
    max_output: u64,
    /// Variables that the user's environment cannot set, such as that for another index.
    variables: Vec<(&'static str, OsString)>,
    /// Whether it may need a password, a passphrase or a PIN.
    needs_login: bool,
}

/// The output of a finished git command.
#[derive(Clone, Debug)]
pub(super) struct GitOutput {
    description: String,
    /// `None` if a signal ended it.
    pub(super) code: Option<i32>,
    pub(super) stdout: Vec<u8>,
    /// The last lines of stderr, sanitized for display.
    pub(super) stderr_lines: Vec<String>,
    status: ExitStatus,
}

impl GitCommand {
    pub(super) fn new(what: impl Into<String>, arguments: &[&str]) -> Self {
        let arguments = arguments.iter().map(OsString::from).collect();
        Self {
            description: what.into(),
            arguments,
            stdin: Vec::new(),
            max_output: MAX_STDOUT_BYTES,
            variables: Vec::new(),
            needs_login: false,
        }
    }

    pub(super) fn argument(mut self, argument: impl Into<OsString>) -> Self {
        self.arguments.push(argument.into());
        self
    }

    /// Adds a path of the repository, if there is one.
    pub(super) fn beneath(self, path: Option<&str>) -> Result<Self, GitError> {
        let Some(path) = path else { return Ok(self) };
        check_path(path)?;
        Ok(self.argument(path))
    }

    pub(super) fn stdin(mut self, bytes: Vec<u8>) -> Self {
        self.stdin = bytes;
        self
    }

    pub(super) fn with_index(mut self, index: &Path) -> Self {
        self.variables.push(("GIT_INDEX_FILE", index.into()));
        self
    }

    /// Lets the command prompt, if a person is at the terminal.
    pub(super) fn with_login(mut self) -> Self {
        self.needs_login = true;
        self
    }

    /// Like [`Self::with_login`], for a command that may sign with `ssh-keygen`.
    pub(super) fn with_signing(mut self, git: &GitEnvironment) -> Self {
        if git.may_prompt {
            self.variables.extend(subprocess::ssh_prompt_variable(&git.environment));
        }
        self.with_login()
    }

    /// Sets the address of a new commit's author and committer.
    pub(super) fn with_address(mut self, address: &str) -> Self {
        for name in ["GIT_AUTHOR_EMAIL", "GIT_COMMITTER_EMAIL"] {
            self.variables.push((name, address.into()));
        }
        self
    }

    /// Sets the date of a new commit, in seconds since 1970.
    pub(super) fn with_date(mut self, date: i64) -> Self {
        for name in ["GIT_AUTHOR_DATE", "GIT_COMMITTER_DATE"] {
            self.variables.push((name, format!("@{date} +0000").into()));
        }
        self
    }

    /// Writes objects to the folder `new`, and reads those in `existing` too.
    pub(super) fn with_objects(mut self, new: &Path, existing: &Path) -> Self {
        // The variable is a list, in which a path with a colon must be quoted.
        let escaped = existing.to_string_lossy().replace('\\', "\\\\").replace('"', "\\\"");
        self.variables.push(("GIT_ALTERNATE_OBJECT_DIRECTORIES", format!("\"{escaped}\"").into()));
        self.variables.push(("GIT_OBJECT_DIRECTORY", new.into()));
        self
    }

    /// Sets the limit on stdout, in bytes.
    pub(super) fn max_output(mut self, limit: u64) -> Self {
        self.max_output = limit;
        self
    }

    /// Runs the command in a folder. A non-zero exit status is not an error here.
    pub(super) fn run(
        self,
        folder: &Path,
        environment: &GitEnvironment,
    ) -> Result<GitOutput, GitError> {
        let mut output = self.run_once(folder, environment)?;
        // Ctrl-C also ends a git that has the terminal, even if it records work that must be recorded.
        if self.has_terminal(environment) && output.status.signal() == Some(Signal::INT.as_raw()) {
            if (environment.interrupted)() {
                return Err(GitError::Interrupted(output.description));
            }
            output = self.run_once(folder, environment)?;
        }
        // These are Git's codes for an option or a value that it does not know. Asking for the version
        // only now saves a process in every other run.
        if matches!(output.code, Some(128 | 129)) {
            output.stderr_lines.extend(environment.outdated_version());
        }
        Ok(output)
    }

    fn has_terminal(&self, environment: &GitEnvironment) -> bool {
        self.needs_login && environment.may_prompt
    }

    /// Runs the command without looking for the cause of a failure.
    pub(super) fn run_once(
        &self,
        folder: &Path,
        environment: &GitEnvironment,
    ) -> Result<GitOutput, GitError> {
        self.within_limits(environment, |limits| {
            subprocess::run(&mut self.command(folder, environment), &[&self.stdin], limits)
        })
    }

    /// Gives the input to a process of this command that goes on running, and starts one if there is none.
    pub(super) fn ask(
        &self,
        running: &mut Option<Conversation>,
        folder: &Path,
        environment: &GitEnvironment,
        is_complete: &mut dyn FnMut(&[u8]) -> bool,
    ) -> Result<GitOutput, GitError> {
        self.within_limits(environment, |limits| {
            let kept = running.take().map(|kept| kept.ask(&self.stdin, limits, is_complete));
            // A signal to all processes of a job also ends one that waits, and a receipt must still be stored.
            let answered = kept.transpose()?.filter(|(output, _)| !output.stdout.is_empty());
            let (output, goes_on) = match answered {
                Some(answered) => answered,
                None => Conversation::start(&mut self.command(folder, environment))?.ask(
                    &self.stdin,
                    limits,
                    is_complete,
                )?,
            };
            *running = goes_on;
            Ok(output)
        })
    }

    fn command(&self, folder: &Path, environment: &GitEnvironment) -> Command {
        let has_terminal = self.has_terminal(environment);
        let mut command = subprocess::command(environment.resolve_program(), &[]);
        if has_terminal {
            subprocess::share_terminal(&mut command);
        }
        command.envs(environment.child_env(has_terminal)).envs(self.variables.iter().cloned());
        command.args(GitEnvironment::options()).args(&self.arguments).current_dir(folder);
        command
    }

    /// Calls `run` with the limits of this command, and puts its result into Git's terms.
    fn within_limits(
        &self,
        environment: &GitEnvironment,
        run: impl FnOnce(Limits<'_>) -> Result<Output, RunError>,
    ) -> Result<GitOutput, GitError> {
        let started = std::time::Instant::now();
        let (what, most) = (self.description.clone(), self.max_output);
        let (timeout, interrupted) = (environment.timeout, &|| (environment.interrupted)());
        match run(Limits { timeout, max_output: most, interrupted }) {
            Ok(Output { status, stdout, stderr }) => {
                let (code, words) = (status.code(), redact::last_lines(&stderr));
                let milliseconds = started.elapsed().as_millis();
                tracing::debug!(code, milliseconds, ?words, "{what}");
                Ok(GitOutput { description: what, code, stdout, stderr_lines: words, status })
            }
            Err(RunError::Start(source) | RunError::Pipe(source)) => {
                Err(GitError::Program { program: environment.program.clone(), source })
            }
            Err(RunError::TooLarge) => Err(GitError::TooLarge { what, most }),
            Err(RunError::Interrupted) => Err(GitError::Interrupted(what)),
            Err(RunError::Timeout { stderr }) => {
                let said = redact::last_lines(&stderr).join("; ");
                let said = if said.is_empty() { said } else { format!(": {said}") };
                Err(GitError::Timeout { what, patience: timeout, said })
            }
        }
    }
}

impl GitOutput {
    /// Returns stdout if git succeeded, and an error otherwise.
    pub(super) fn into_stdout(self) -> Result<Vec<u8>, GitError> {
        if self.code == Some(0) { Ok(self.stdout) } else { Err(self.into_error()) }
    }

    /// Like [`Self::into_stdout`], as text. Bytes that are not UTF-8 are replaced.
    pub(super) fn into_text(self) -> Result<String, GitError> {
        Ok(String::from_utf8_lossy(&self.into_stdout()?).into_owned())
    }

    /// Parses stdout if git succeeded. `parse` returns `None` for unexpected output.
    pub(super) fn parse<T>(self, parse: impl FnOnce(&[u8]) -> Option<T>) -> Result<T, GitError> {
        let unexpected = GitError::UnexpectedOutput(self.description.clone());
        parse(&self.into_stdout()?).ok_or(unexpected)
    }

    /// Converts the output to an error, regardless of the exit status.
    pub(super) fn into_error(self) -> GitError {
        let words = if self.stderr_lines.is_empty() {
            "it says nothing".into()
        } else {
            self.stderr_lines.join("; ")
        };
        GitError::Failed { what: self.description, status: self.status.to_string(), words }
    }

    /// The error for output that cannot be parsed.
    pub(super) fn into_parse_error(self) -> GitError {
        GitError::UnexpectedOutput(self.description)
    }
}
