//! Runs other programs: in a given environment and a process group of their own, with limits on
//! time and output. A program that exceeds one is ended together with its children.

mod conversation;

use std::ffi::{OsStr, OsString};
use std::io::{self, ErrorKind, Write as _};
use std::os::fd::AsFd;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::{Child, ChildStderr, ChildStdin, ChildStdout, Command, ExitStatus, Stdio};
use std::time::Duration;

use rustix::buffer::spare_capacity;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use rustix::process::{
    Pid, Signal, WaitId, WaitIdOptions, getpgrp, kill_process, kill_process_group, waitid,
};
use zeroize::Zeroizing;

use crate::clock::Deadline;
pub(crate) use conversation::Conversation;

/// How often to check for an interrupt.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How often to poll a process that is about to exit.
const EXIT_POLL_INTERVAL: Duration = Duration::from_millis(1);
/// How long to wait for stderr to close after the exit. A shared ssh connection keeps it open.
const STDERR_TIMEOUT: Duration = Duration::from_millis(200);
/// The time between SIGTERM and SIGKILL, in which git removes its lock files.
const GRACE_PERIOD: Duration = Duration::from_secs(2);
/// How many trailing bytes of stderr are kept.
const MAX_STDERR_BYTES: usize = 256 << 10;
/// What a pipe usually holds.
const PIPE_BYTES: usize = 64 << 10;
/// Output with a limit below this is never moved in memory, which would leave copies of a secret.
const MAX_RESERVED_BYTES: u64 = 2 << 20;

/// When a program is ended.
#[derive(Clone, Copy)]
pub struct Limits<'a> {
    /// How long it may run.
    pub timeout: Duration,
    /// The most bytes of output that are read.
    pub max_output: u64,
    /// Whether the user wants it to end.
    pub interrupted: &'a dyn Fn() -> bool,
}

/// What a program left behind.
pub struct Output {
    /// How it ended.
    pub status: ExitStatus,
    /// All of its standard output.
    pub stdout: Vec<u8>,
    /// The end of its stderr.
    pub stderr: Vec<u8>,
}

/// Why a program has no [`Output`].
pub enum RunError {
    /// It cannot be started.
    Start(io::Error),
    /// Its input or output failed.
    Pipe(io::Error),
    /// Its output exceeds the limit.
    TooLarge,
    /// It ran for too long, and was ended.
    Timeout {
        /// What it wrote on standard error until then.
        stderr: Vec<u8>,
    },
    /// The user interrupted it.
    Interrupted,
}

/// Looks up a program in the `PATH` of `environment`.
pub fn find_in_path(name: &str, environment: &[(OsString, OsString)]) -> Option<PathBuf> {
    let path = environment.iter().find(|(name, _)| name == "PATH");
    let path = path.map_or(OsStr::new(""), |(_, value)| value);
    let folders = std::env::split_paths(path).filter(|folder| folder.is_absolute());
    folders.map(|folder| folder.join(name)).find(|file| file.is_file())
}

/// A command that gets only this environment and no input, and whose output is captured. In its
/// own process group, Ctrl-C reaches it only through us.
pub fn command(program: impl AsRef<OsStr>, environment: &[(OsString, OsString)]) -> Command {
    let mut command = Command::new(program);
    command.env_clear().envs(environment.iter().map(|(name, value)| (name, value)));
    command.process_group(0).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// Lets a [`command`] prompt. Only our own process group may read the terminal, so Ctrl-C reaches the
/// program directly, and a limit ends only the program, without its children.
pub fn share_terminal(command: &mut Command) {
    command.process_group(getpgrp().as_raw_nonzero().get());
}

/// The variable that makes `ssh-keygen` ask at the terminal, unless the user has chosen how it asks. If
/// its input is a pipe and there is a display, it would start a dialog that may not be installed.
pub(crate) fn ssh_prompt_variable(
    environment: &[(OsString, OsString)],
) -> Option<(&'static str, OsString)> {
    const REQUIRE: &str = "SSH_ASKPASS_REQUIRE";
    let has_chosen = environment.iter().any(|(name, _)| name == "SSH_ASKPASS" || name == REQUIRE);
    (!has_chosen).then(|| (REQUIRE, "never".into()))
}

/// Runs a [`command`] with these parts as its input. An exit status other than 0 is no error here.
pub fn run(command: &mut Command, input: &[&[u8]], limits: Limits<'_>) -> Result<Output, RunError> {
    if input.iter().any(|part| !part.is_empty()) {
        command.stdin(Stdio::piped());
    }
    let mut child = command.spawn().map_err(RunError::Start)?;
    let mut pipes = Pipes::new(&mut child, input, limits.max_output);
    pipes.wait_for(&mut child, limits, &mut |_| false)?;
    pipes.finish(&mut child).map_err(RunError::Pipe)
}

/// Follows a started [`command`] that must not be ended, and so has no limits. Calls `see` for each
/// line of output, or with `None` while there is none. A slow `see` does not block the program.
pub fn follow(
    mut child: Child,
    see: &mut dyn FnMut(&Child, Option<Vec<u8>>),
) -> io::Result<Output> {
    use std::sync::mpsc::{RecvTimeoutError, channel};

    let mut pipes = Pipes::new(&mut child, &[], u64::MAX);
    let (lines, received) = channel();
    let reader = std::thread::spawn(move || {
        while pipes.stdout.is_some() {
            let seen = pipes.output.len();
            pipes.transfer(POLL_INTERVAL)?;
            let last = pipes.output.iter().skip(seen).rposition(|byte| *byte == b'\n');
            let whole = last.map_or(0, |at| seen + at + 1);
            let whole = if pipes.stdout.is_some() { whole } else { pipes.output.len() };
            let text: Vec<u8> = pipes.output.drain(..whole).collect();
            for line in text.split_inclusive(|byte| *byte == b'\n') {
                let _nobody_listens = lines.send(line.to_vec());
            }
        }
        io::Result::Ok(pipes)
    });
    loop {
        match received.recv_timeout(POLL_INTERVAL) {
            Ok(line) => see(&child, Some(line)),
            Err(RecvTimeoutError::Timeout) => see(&child, None),
            Err(RecvTimeoutError::Disconnected) => break,
        }
    }
    let mut pipes = reader.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
    while !has_exited(&child) {
        see(&child, None);
        pipes.transfer(EXIT_POLL_INTERVAL)?;
    }
    let group = Pid::from_child(&child);
    let output = pipes.finish(&mut child)?;
    if output.status.code().is_none() {
        // A killed program leaves its children running. The group may already be gone.
        let _gone = kill_process_group(group, Signal::KILL);
    }
    Ok(output)
}

/// Does not reap the child, so its id cannot be reused before its group is signalled.
fn has_exited(child: &Child) -> bool {
    let options = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
    !matches!(waitid(WaitId::Pid(Pid::from_child(child)), options), Ok(None))
}

fn signal_group(child: &Child, signal: Signal) {
    let id = Pid::from_child(child);
    // A program that shares the terminal has no group of its own.
    let _gone = kill_process_group(id, signal).or_else(|_| kill_process(id, signal));
}

/// The pipes of a child, each `None` once it is closed, and what went through them.
struct Pipes<'i> {
    stdin: Option<ChildStdin>,
    stdout: Option<ChildStdout>,
    stderr: Option<ChildStderr>,
    /// What is left to write, last part first.
    input: Vec<&'i [u8]>,
    output: Zeroizing<Vec<u8>>,
    errors: Vec<u8>,
}

impl<'i> Pipes<'i> {
    fn new(child: &mut Child, input: &[&'i [u8]], max_output: u64) -> Self {
        let room = if max_output < MAX_RESERVED_BYTES { max_output as usize + 1 } else { 0 };
        Self {
            // The other pipes keep blocking, because a watchdog may share them.
            stdin: child.stdin.take().inspect(|pipe| _ = rustix::io::ioctl_fionbio(pipe, true)),
            stdout: child.stdout.take(),
            stderr: child.stderr.take(),
            input: input.iter().rev().copied().collect(),
            output: Zeroizing::new(Vec::with_capacity(room)),
            errors: Vec::new(),
        }
    }

    /// Transfers until the child has exited, or its output is complete. At a limit, it ends the child.
    fn wait_for(
        &mut self,
        child: &mut Child,
        limits: Limits<'_>,
        is_complete: &mut dyn FnMut(&[u8]) -> bool,
    ) -> Result<(), RunError> {
        let deadline = Deadline::after(limits.timeout);
        let error = loop {
            let interval = if self.stdout.is_some() { POLL_INTERVAL } else { EXIT_POLL_INTERVAL };
            if let Err(error) = self.transfer(interval) {
                break RunError::Pipe(error);
            } else if self.output.len() as u64 > limits.max_output {
                break RunError::TooLarge;
            } else if is_complete(&self.output) || (self.stdout.is_none() && has_exited(child)) {
                return Ok(());
            } else if (limits.interrupted)() {
                break RunError::Interrupted;
            } else if deadline.remaining().is_none() {
                break RunError::Timeout { stderr: self.errors.clone() };
            }
        };
        (self.stdin, self.stdout) = (None, None);
        signal_group(child, Signal::TERM);
        signal_group(child, Signal::CONT);
        // Its children inherit its stderr, which closes when they have all exited.
        self.transfer_until(GRACE_PERIOD, |pipes| pipes.stderr.is_none() && has_exited(child));
        signal_group(child, Signal::KILL);
        let _it_was_killed = child.wait();
        self.transfer_until(GRACE_PERIOD, |pipes| pipes.stderr.is_none());
        Err(error)
    }

    /// Waits up to `time` for a pipe to be ready, then writes and reads what it can.
    fn transfer(&mut self, time: Duration) -> io::Result<()> {
        let open = [
            self.stdin.as_ref().map(|pipe| PollFd::new(pipe, PollFlags::OUT)),
            self.stdout.as_ref().map(|pipe| PollFd::new(pipe, PollFlags::IN)),
            self.stderr.as_ref().map(|pipe| PollFd::new(pipe, PollFlags::IN)),
        ];
        let is_open = open.each_ref().map(Option::is_some);
        let mut open: Vec<PollFd<'_>> = open.into_iter().flatten().collect();
        // A signal only shortens the wait.
        let _ready = poll(&mut open, Timespec::try_from(time).ok().as_ref());
        let mut ready = open.iter().map(|pipe| !pipe.revents().is_empty());
        let [_, has_output, has_errors] =
            is_open.map(|is_open| is_open && ready.next() == Some(true));
        while let Some(pipe) = &mut self.stdin {
            match self.input.last_mut().map(|part| (pipe.write(part), part)) {
                Some((Ok(count), part)) if count < part.len() => *part = part.split_at(count).1,
                Some((Ok(_), _)) => _ = self.input.pop(),
                Some((Err(error), _)) if error.kind() == ErrorKind::WouldBlock => break,
                // If the program stops reading early, its exit status tells why.
                Some((Err(_), _)) | None => self.stdin = None,
            }
        }
        if has_output {
            read_once(&mut self.stdout, &mut self.output)?;
        }
        if has_errors {
            read_once(&mut self.stderr, &mut self.errors)?;
        }
        self.errors.drain(..self.errors.len().saturating_sub(MAX_STDERR_BYTES));
        Ok(())
    }

    fn transfer_until(&mut self, most: Duration, is_done: impl Fn(&Self) -> bool) {
        let deadline = Deadline::after(most);
        while !is_done(self) && deadline.remaining().is_some() {
            let _only_stderr_is_left = self.transfer(EXIT_POLL_INTERVAL);
        }
    }

    /// Reaps a child that has exited.
    fn finish(mut self, child: &mut Child) -> io::Result<Output> {
        self.transfer_until(STDERR_TIMEOUT, |pipes| pipes.stderr.is_none());
        let stdout = std::mem::take(&mut *self.output);
        Ok(Output { status: child.wait()?, stdout, stderr: self.errors })
    }
}

/// Reads what a ready pipe has, and closes it at its end.
fn read_once(pipe: &mut Option<impl AsFd>, into: &mut Vec<u8>) -> io::Result<()> {
    if into.len() == into.capacity() {
        into.reserve(PIPE_BYTES);
    }
    match pipe.as_ref().map(|open| rustix::io::read(open, spare_capacity(into))) {
        Some(Ok(0)) => *pipe = None,
        Some(Err(error)) if error != Errno::INTR => return Err(error.into()),
        Some(_) | None => {}
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell(script: &str, input: &[&[u8]], seconds: f32) -> Result<Output, RunError> {
        let timeout = Duration::from_secs_f32(seconds);
        let limits = Limits { timeout, max_output: 8 << 20, interrupted: &|| false };
        run(command("/bin/sh", &[]).args(["-c", script]), input, limits)
    }

    #[test]
    fn input_and_both_outputs_larger_than_a_pipe_do_not_block_each_other() {
        let part = vec![b'x'; 3 << 20];
        let script = "head -c 1000000 /dev/zero >&2; printf end >&2; cat; exit 3";
        let Ok(output) = shell(script, &[b"a", b"", &part], 60.0) else { panic!() };
        assert_eq!((output.status.code(), output.stdout.len()), (Some(3), part.len() + 1));
        assert!(output.stderr.len() == MAX_STDERR_BYTES && output.stderr.ends_with(b"end"));
    }

    #[test]
    fn endless_output_ends_the_program() {
        assert!(matches!(shell("yes", &[], 60.0), Err(RunError::TooLarge)));
    }

    #[test]
    fn a_timeout_ends_children_that_ignore_sigterm() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("alive");
        let script = format!("trap '' TERM; while :; do : >{file:?}; sleep 0.05; done & wait");
        assert!(matches!(shell(&script, &[], 0.5), Err(RunError::Timeout { .. })));
        std::fs::remove_file(&file).unwrap();
        std::thread::sleep(Duration::from_millis(300));
        assert!(!file.exists());
    }

    #[test]
    fn followed_lines_are_whole() {
        let script = "printf 'a\\nb'; sleep 0.1; printf 'c\\nd'; echo oops >&2";
        let child = command("/bin/sh", &[]).args(["-c", script]).spawn().unwrap();
        let mut lines = Vec::new();
        let output = follow(child, &mut |_, line| lines.extend(line)).unwrap();
        assert_eq!(lines, [&b"a\n"[..], b"bc\n", b"d"]);
        assert_eq!(output.stderr, b"oops\n");
    }
}
