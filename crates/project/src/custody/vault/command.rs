//! Runs a command that prints a secret, without a shell or stdin, and discards its stderr. Output
//! size and run time are limited; on timeout, the whole process group is killed.

use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use thiserror::Error;
use zeroize::Zeroizing;

use super::source::SecretSourceContext;
use crate::subprocess::{self, Limits, RunError};

/// An error running a secret command. Never includes its output, which may contain the secret.
#[derive(Debug, Error)]
pub enum CommandError {
    /// The command cannot be spawned or waited for.
    #[error("it cannot be run")]
    Start(#[source] std::io::Error),
    /// The command exited unsuccessfully.
    #[error("it ended with {0}; its output is not shown, so run it by hand")]
    Failed(ExitStatus),
    /// The output cannot be read.
    #[error("its output cannot be read")]
    Read(#[source] std::io::Error),
    /// The output exceeds the size limit.
    #[error("it prints more than {0} bytes, the most that is read")]
    TooLarge(u64),
    /// The command timed out.
    #[error("it did not end within {} s; it cannot prompt for input", .0.as_secs_f32())]
    Timeout(Duration),
    /// The user interrupted the run.
    #[error("interrupted")]
    Interrupted,
}

/// Runs a command and returns its output, limited to `limit` bytes.
pub(super) fn run(
    command: &[String],
    limit: u64,
    context: SecretSourceContext<'_>,
) -> Result<Zeroizing<Vec<u8>>, CommandError> {
    let SecretSourceContext { environment, folder, timeout, interrupted } = context;
    let [program, arguments @ ..] = command else {
        return Err(CommandError::Start(std::io::ErrorKind::InvalidInput.into()));
    };
    let folder = std::path::absolute(folder).map_err(CommandError::Start)?;
    // Paths are relative to the configuration's folder; bare names are looked up in `PATH`.
    let program = if program.contains('/') { folder.join(program) } else { program.into() };
    let mut command = subprocess::command(program, environment);
    command.args(arguments).current_dir(&folder).stderr(Stdio::null());
    let limits = Limits { timeout, max_output: limit, interrupted };
    let output = subprocess::run(&mut command, &[], limits).map_err(|error| match error {
        RunError::Start(error) => CommandError::Start(error),
        RunError::Pipe(error) => CommandError::Read(error),
        RunError::TooLarge => CommandError::TooLarge(limit),
        RunError::Timeout { .. } => CommandError::Timeout(timeout),
        RunError::Interrupted => CommandError::Interrupted,
    })?;
    let secret = Zeroizing::new(output.stdout);
    if output.status.success() { Ok(secret) } else { Err(CommandError::Failed(output.status)) }
}
