//! Runs git with time and output limits. No child process outlives the call, unless git exited
//! normally and left it running on purpose.

use std::ffi::OsString;
use std::io::{Read, Write as _};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process_group, waitid};

use super::environment::GitEnvironment;
use super::error::GitError;
use super::redact;
use crate::clock::Deadline;

/// How often to check for an interrupt.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How often to poll a process that is about to exit.
const EXIT_POLL_INTERVAL: Duration = Duration::from_millis(1);
/// How long to wait for stderr to close after git exits. A shared ssh connection keeps it open.
const STDERR_TIMEOUT: Duration = Duration::from_millis(200);
/// The time between SIGTERM and SIGKILL, in which git removes its lock files.
const GRACE_PERIOD: Duration = Duration::from_secs(2);
/// How many trailing bytes of stderr to keep.
const MAX_STDERR_BYTES: usize = 64 << 10;
/// The default limit on stdout, in bytes.
const MAX_STDOUT_BYTES: u64 = 64 << 20;

/// A git command to run.
#[derive(Debug)]
pub(super) struct GitCommand {
    /// A short description for messages: `git push to origin`.
    description: String,
    arguments: Vec<OsString>,
    stdin: Vec<u8>,
    max_output: u64,
    /// The index that is used instead of the user's.
    index: Option<PathBuf>,
}

/// The output of a finished git command.
#[derive(Debug)]
pub(super) struct GitOutput {
    pub(super) description: String,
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
            index: None,
        }
    }

    pub(super) fn argument(mut self, argument: impl Into<OsString>) -> Self {
        self.arguments.push(argument.into());
        self
    }

    pub(super) fn stdin(mut self, bytes: Vec<u8>) -> Self {
        self.stdin = bytes;
        self
    }

    pub(super) fn with_index(mut self, index: &Path) -> Self {
        self.index = Some(index.to_owned());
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
        let started = std::time::Instant::now();
        let Self { description: what, arguments, stdin, max_output: most, index } = self;
        let failed = |source| GitError::Program { program: environment.program.clone(), source };
        let deadline = Deadline::after(environment.timeout);
        let mut command = Command::new(environment.resolve_program());
        command.env_clear().envs(environment.child_env());
        command.envs(index.map(|index| ("GIT_INDEX_FILE", index)));
        command.args(GitEnvironment::options()).args(arguments).current_dir(folder);
        // Use a new process group, so that git and its children can be terminated together.
        command.process_group(0).stdout(Stdio::piped()).stderr(Stdio::piped());
        command.stdin(if stdin.is_empty() { Stdio::null() } else { Stdio::piped() });
        let mut child = command.spawn().map_err(failed)?;
        let mut pipes = Pipes::attach(&mut child, stdin, most);
        loop {
            if pipes.is_stdout_closed()
                && let Some(status) = child.try_wait().map_err(failed)?
            {
                pipes.wait_for_stderr(STDERR_TIMEOUT);
                let Pipes { stdout, stderr, .. } = pipes;
                let stdout = stdout.unwrap_or_default();
                if u64::try_from(stdout.len()).unwrap_or(u64::MAX) > most {
                    return Err(GitError::TooLarge { what, most });
                }
                let words = redact::last_lines(&tail(&stderr));
                let milliseconds = started.elapsed().as_millis();
                tracing::debug!(code = status.code(), milliseconds, ?words, "{what}");
                return Ok(GitOutput {
                    description: what,
                    code: status.code(),
                    stdout,
                    stderr_lines: words,
                    status,
                });
            }
            pipes.poll();
            if pipes
                .stdout
                .as_ref()
                .is_some_and(|bytes| u64::try_from(bytes.len()).unwrap_or(u64::MAX) > most)
            {
                terminate_group(&mut child, &mut pipes);
                return Err(GitError::TooLarge { what, most });
            }
            if (environment.interrupted)() {
                terminate_group(&mut child, &mut pipes);
                return Err(GitError::Interrupted(what));
            }
            if deadline.remaining().is_none() {
                terminate_group(&mut child, &mut pipes);
                let said = redact::last_lines(&tail(&pipes.stderr)).join("; ");
                let said = if said.is_empty() { said } else { format!(": {said}") };
                return Err(GitError::Timeout { what, patience: environment.timeout, said });
            }
        }
    }
}

impl GitOutput {
    /// Returns stdout if git succeeded, and an error otherwise.
    pub(super) fn into_stdout(self) -> Result<Vec<u8>, GitError> {
        if self.code == Some(0) { Ok(self.stdout) } else { Err(self.into_error()) }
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

/// A child's pipes, each served by its own thread.
struct Pipes {
    events: Receiver<PipeEvent>,
    /// All of stdout, once it has ended.
    stdout: Option<Vec<u8>>,
    stderr: Arc<Mutex<Vec<u8>>>,
    stderr_ended: bool,
}

enum PipeEvent {
    Stdout(Vec<u8>),
    StderrEnded,
}

impl Pipes {
    fn attach(child: &mut Child, stdin: Vec<u8>, limit: u64) -> Self {
        let (say, heard) = channel();
        if let Some(mut pipe) = child.stdin.take() {
            // If git stops reading early, its exit status reports why.
            std::thread::spawn(move || drop(pipe.write_all(&stdin)));
        }
        if let Some(pipe) = child.stdout.take() {
            let say = say.clone();
            std::thread::spawn(move || {
                let mut bytes = Vec::new();
                // A read error truncates the output, which is detectable because every format has a
                // known terminator.
                let _cut = pipe.take(limit.saturating_add(1)).read_to_end(&mut bytes);
                say.send(PipeEvent::Stdout(bytes))
            });
        }
        let stderr = Arc::new(Mutex::new(Vec::new()));
        if let Some(mut pipe) = child.stderr.take() {
            let kept = Arc::clone(&stderr);
            std::thread::spawn(move || {
                let mut buffer = [0; 4096];
                while let Ok(count @ 1..) = pipe.read(&mut buffer) {
                    let mut kept = kept.lock().unwrap_or_else(PoisonError::into_inner);
                    kept.extend_from_slice(buffer.get(..count).unwrap_or_default());
                    let over = kept.len().saturating_sub(MAX_STDERR_BYTES);
                    kept.drain(..over);
                }
                say.send(PipeEvent::StderrEnded)
            });
        }
        Self { events: heard, stdout: None, stderr, stderr_ended: false }
    }

    fn is_stdout_closed(&self) -> bool {
        self.stdout.is_some()
    }

    /// Waits briefly for a pipe event.
    fn poll(&mut self) {
        self.poll_for(if self.is_stdout_closed() { EXIT_POLL_INTERVAL } else { POLL_INTERVAL });
    }

    fn poll_for(&mut self, time: Duration) {
        match self.events.recv_timeout(time) {
            Ok(PipeEvent::Stdout(bytes)) => self.stdout = Some(bytes),
            Ok(PipeEvent::StderrEnded) => self.stderr_ended = true,
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => std::thread::sleep(time),
        }
    }

    /// Waits up to `most` for stderr to close.
    fn wait_for_stderr(&mut self, most: Duration) {
        let deadline = Deadline::after(most);
        while !self.stderr_ended && deadline.remaining().is_some() {
            self.poll_for(EXIT_POLL_INTERVAL);
        }
    }
}

fn tail(bytes: &Mutex<Vec<u8>>) -> Vec<u8> {
    bytes.lock().unwrap_or_else(PoisonError::into_inner).clone()
}

/// Sends SIGTERM, then SIGKILL, to the child's process group. Its PID cannot be reused until the
/// child is reaped.
fn terminate_group(child: &mut Child, pipes: &mut Pipes) {
    let group = Pid::from_child(child);
    // Signalling fails only if the group has already exited.
    let send = |signal| {
        let _gone = kill_process_group(group, signal);
    };
    send(Signal::TERM);
    send(Signal::CONT);
    let deadline = Deadline::after(GRACE_PERIOD);
    let options = WaitIdOptions::EXITED | WaitIdOptions::NOWAIT | WaitIdOptions::NOHANG;
    while deadline.remaining().is_some() {
        let ended = matches!(waitid(WaitId::Pid(group), options), Ok(Some(_)));
        // Git's children inherit its stderr, so it closes when they have all exited.
        if ended && pipes.stderr_ended {
            break;
        }
        pipes.poll_for(POLL_INTERVAL);
    }
    send(Signal::KILL);
    let _it_was_killed = child.wait();
    // The rest of the group may take a moment longer to exit.
    pipes.wait_for_stderr(GRACE_PERIOD);
}
