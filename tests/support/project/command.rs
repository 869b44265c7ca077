//! Runs a command in this process, with a clock that the test controls.

use std::ffi::OsString;
use std::path::PathBuf;
use std::sync::Arc;

use countersign::cli;
use countersign_core::document::exit_code::Code;
use countersign_terminal::process::ProcessContext;

use crate::support::in_process::{Clock, Streams, context};

/// A command's exit code and output.
#[derive(Debug)]
pub(crate) struct CommandOutput {
    pub(crate) code: Code,
    pub(crate) out: String,
    pub(crate) err: String,
}

impl CommandOutput {
    /// Asserts the exit code and returns stderr.
    #[track_caller]
    pub(crate) fn assert_code(&self, code: Code) -> &str {
        assert_eq!(self.code, code, "{}\n{}", self.out, self.err);
        &self.err
    }

    /// Asserts the exit code and that the message contains `what`.
    #[track_caller]
    pub(crate) fn assert_message(&self, code: Code, what: &str) {
        self.assert_code(code);
        assert!(self.err.contains(what), "{what:?} is not in\n{}", self.err);
    }
}

/// The environment of an in-process command.
pub(crate) struct CommandEnv {
    pub(crate) directory: PathBuf,
    pub(crate) home: PathBuf,
    pub(crate) state: PathBuf,
    pub(crate) environment: Vec<(OsString, OsString)>,
}

impl CommandEnv {
    /// Runs one command line with this clock.
    pub(crate) fn run(self, clock: &Clock, arguments: &[&str]) -> CommandOutput {
        self.run_with(clock, None, arguments)
    }

    /// Like [`Self::run`], optionally on a terminal that gives this answer to every prompt.
    pub(crate) fn run_with(
        self,
        clock: &Clock,
        answer: Option<&str>,
        arguments: &[&str],
    ) -> CommandOutput {
        let mut typed = answer.unwrap_or_default().as_bytes();
        let (mut out, mut err) = (Vec::new(), Vec::new());
        let variables = [("HOME", self.home), ("COUNTERSIGN_STATE", self.state)];
        let text = |(name, path): (&str, PathBuf)| (name.to_owned(), path.display().to_string());
        let streams = Streams { stdin: &mut typed, stdout: &mut out, stderr: &mut err };
        let mut world = ProcessContext {
            variables: variables.map(text).into(),
            interactive: answer.is_some(),
            ..context(self.directory, self.environment, Arc::clone(clock), streams)
        };
        let line = ["countersign"].iter().chain(arguments).map(OsString::from);
        let code = cli::run(line, &mut world);
        let text = |bytes| String::from_utf8(bytes).unwrap();
        CommandOutput { code, out: text(out), err: text(err) }
    }
}
