//! Runs the program, streams its output, and forwards at most one interrupt.

use std::ffi::OsString;
use std::io::{BufRead as _, BufReader, Read};
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process, kill_process_group};

use super::sandbox::Sandbox;

/// How often to check for an interrupt.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How much of standard error is kept.
const MAX_STDERR_BYTES: u64 = 256 << 10;

/// What every run has in common.
#[derive(Clone, Debug)]
pub(super) struct Runner {
    pub(super) path: PathBuf,
    pub(super) environment: Vec<(OsString, OsString)>,
    pub(super) folder: PathBuf,
    pub(super) interrupted: Arc<AtomicBool>,
    /// The sandbox to run in, if any.
    pub(super) sandbox: Option<Sandbox>,
}

/// How a run ended.
#[derive(Debug)]
pub(super) struct ProgramExit {
    pub(super) status: ExitStatus,
    /// What it wrote to its standard error.
    pub(super) stderr: String,
    /// Whether it was asked to stop.
    pub(super) stopped: bool,
}

impl Runner {
    /// Runs the program and calls `line` for each output line, or with `None` while it is idle.
    /// A slow callback does not block the program.
    pub(super) fn run(
        &self,
        arguments: &[OsString],
        line: &mut dyn FnMut(Option<Vec<u8>>),
    ) -> std::io::Result<ProgramExit> {
        let mut command = match &self.sandbox {
            Some(sandbox) => sandbox.command(&self.path, &self.folder),
            None => Command::new(&self.path),
        };
        command.args(arguments).current_dir(&self.folder).env_clear();
        command.envs(self.environment.iter().map(|(name, value)| (name, value)));
        // Use a separate process group, so that Ctrl-C reaches the program only once, through us.
        // A second interrupt would make it exit without saving the state.
        command.process_group(0);
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn()?;
        let (say, heard) = channel();
        let output = child.stdout.take();
        thread::spawn(move || {
            let Some(output) = output else { return };
            let mut reader = BufReader::with_capacity(256 << 10, output);
            loop {
                let mut line = Vec::new();
                match reader.read_until(b'\n', &mut line) {
                    Ok(1..) if say.send(line).is_ok() => {}
                    Ok(_) | Err(_) => return,
                }
            }
        });
        let words = child.stderr.take();
        let words = thread::spawn(move || {
            let Some(mut from) = words else { return String::new() };
            let mut said = Vec::new();
            let _as_far_as_it_came = from.by_ref().take(MAX_STDERR_BYTES).read_to_end(&mut said);
            // Drain the rest, or the program would block on a full pipe.
            let _dropped = std::io::copy(&mut from, &mut std::io::sink());
            String::from_utf8_lossy(&said).into_owned()
        });
        let mut stopped = false;
        loop {
            match heard.recv_timeout(POLL_INTERVAL) {
                Ok(bytes) => line(Some(bytes)),
                Err(RecvTimeoutError::Timeout) => line(None),
                Err(RecvTimeoutError::Disconnected) => break,
            }
            self.forward_interrupt(&child, &mut stopped);
        }
        let status = loop {
            if let Some(status) = child.try_wait()? {
                break status;
            }
            self.forward_interrupt(&child, &mut stopped);
            thread::sleep(Duration::from_millis(2));
        };
        if status.code().is_none() {
            // A killed program leaves its providers running. The group may already be gone.
            let _gone = kill_process_group(Pid::from_child(&child), Signal::KILL);
        }
        Ok(ProgramExit { status, stderr: words.join().unwrap_or_default(), stopped })
    }

    /// Sends SIGINT once, so that the program finishes running operations and saves the state.
    fn forward_interrupt(&self, child: &Child, stopped: &mut bool) {
        if !*stopped && self.interrupted.load(Ordering::SeqCst) {
            *stopped = true;
            let _gone = kill_process(Pid::from_child(child), Signal::INT);
        }
    }
}
