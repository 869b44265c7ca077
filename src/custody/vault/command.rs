//! Runs a command that prints a secret, without a shell or stdin, and discards its stderr. Output
//! size and run time are limited; on timeout, the whole process group is killed.

use std::io::Read as _;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group};
use thiserror::Error;
use zeroize::Zeroizing;

use super::source::SecretSourceContext;
use crate::clock::Deadline;

/// How often to check for an interrupt.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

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
    let SecretSourceContext { environment, folder, timeout: patience, interrupted } = context;
    let [program, arguments @ ..] = command else {
        return Err(CommandError::Start(std::io::ErrorKind::InvalidInput.into()));
    };
    let deadline = Deadline::after(patience);
    let folder = std::path::absolute(folder).map_err(CommandError::Start)?;
    // Paths are relative to the configuration's folder; bare names are looked up in `PATH`.
    let mut started = match program.contains('/') {
        true => Command::new(folder.join(program)),
        false => Command::new(program),
    };
    started.args(arguments).current_dir(&folder);
    started.env_clear().envs(environment.iter().map(|(name, value)| (name, value)));
    // Use a new process group, so that the command and its children can be killed together.
    started.process_group(0);
    started.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut child = started.spawn().map_err(CommandError::Start)?;
    let result = read_output(&mut child, limit, deadline, patience, interrupted);
    match &result {
        // The child has already been reaped.
        Ok(_) | Err(CommandError::Failed(_)) => {}
        Err(
            CommandError::Start(_)
            | CommandError::Read(_)
            | CommandError::TooLarge(_)
            | CommandError::Timeout(_)
            | CommandError::Interrupted,
        ) => kill_group(&mut child),
    }
    result
}

fn read_output(
    child: &mut Child,
    limit: u64,
    deadline: Deadline,
    timeout: Duration,
    interrupted: &dyn Fn() -> bool,
) -> Result<Zeroizing<Vec<u8>>, CommandError> {
    let (say, heard) = channel();
    let pipe = child.stdout.take();
    std::thread::spawn(move || {
        // Allocate once: growing the vector would leave copies of the secret in memory.
        let room = usize::try_from(limit.saturating_add(1)).unwrap_or_default();
        let mut bytes = Zeroizing::new(Vec::with_capacity(room));
        let read = match pipe {
            Some(pipe) => pipe.take(limit.saturating_add(1)).read_to_end(&mut bytes),
            None => Ok(0),
        };
        // Sending fails only if the receiver has stopped waiting.
        say.send(read.map(|_| bytes))
    });
    let mut said = None;
    loop {
        if said.is_none() {
            match heard.recv_timeout(POLL_INTERVAL) {
                Ok(read) => said = Some(read.map_err(CommandError::Read)?),
                Err(RecvTimeoutError::Timeout | RecvTimeoutError::Disconnected) => {}
            }
        }
        if let Some(bytes) = &said {
            if u64::try_from(bytes.len()).unwrap_or(u64::MAX) > limit {
                return Err(CommandError::TooLarge(limit));
            }
            if let Some(status) = child.try_wait().map_err(CommandError::Start)? {
                return match (status.success(), said) {
                    (true, Some(bytes)) => Ok(bytes),
                    (true | false, _) => Err(CommandError::Failed(status)),
                };
            }
            std::thread::sleep(Duration::from_millis(1));
        }
        if interrupted() {
            return Err(CommandError::Interrupted);
        }
        if deadline.remaining().is_none() {
            return Err(CommandError::Timeout(timeout));
        }
    }
}

/// Kills the command's process group. Its PID cannot be reused until the child is reaped.
fn kill_group(child: &mut Child) {
    // The group may have exited already.
    let _gone = kill_process_group(Pid::from_child(child), Signal::KILL);
    let _it_was_killed = child.wait();
}
