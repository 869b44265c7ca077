//! Runs the program, streams its output, and forwards at most one interrupt.

use std::ffi::OsString;
use std::fs::File;
use std::path::PathBuf;
use std::process::{Child, ExitStatus, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use countersign_project::sandbox::Sandbox;
use countersign_project::subprocess::{self, Output};
use rustix::process::{Pid, Signal, kill_process};

use super::terragrunt::{MARKER, Terragrunt};
use super::watchdog::Watchdog;

/// What every run has in common.
#[derive(Clone, Debug)]
pub(super) struct Runner {
    pub(super) path: PathBuf,
    pub(super) environment: Vec<(OsString, OsString)>,
    pub(super) folder: PathBuf,
    pub(super) interrupted: Arc<AtomicBool>,
    /// The sandbox to run in, if any.
    pub(super) sandbox: Option<Sandbox>,
    pub(super) terragrunt: Option<Terragrunt>,
    /// The empty file that locks the working directory.
    pub(super) lock: Arc<File>,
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
        let is_apply = arguments.first().is_some_and(|command| command == "apply");
        let (path, arguments) = match &self.terragrunt {
            Some(terragrunt) => {
                let _absent = std::fs::remove_file(terragrunt.pid_file());
                (&terragrunt.path, terragrunt.arguments(arguments))
            }
            None => (&self.path, arguments.to_vec()),
        };
        // Ctrl-C reaches the program only once, through us. A second interrupt would make it exit
        // without saving the state.
        let mut command = match &self.sandbox {
            Some(sandbox) => sandbox.command(path, &self.folder),
            None => subprocess::command(path, &[]),
        };
        command.args(arguments).current_dir(&self.folder);
        command.envs(self.environment.iter().map(|(name, value)| (name, value)));
        // An apply inherits the lock, so that no other run clears its folder if it outlives us.
        command.stdin(if is_apply { self.lock.try_clone()?.into() } else { Stdio::null() });
        let child = command.spawn()?;
        // The apply has begun, so it must go on even without a watchdog.
        let watchdog =
            is_apply.then(|| Watchdog::start(&child, self.pid_file().as_deref()).ok()).flatten();
        let mut has_begun = self.terragrunt.is_none();
        let mut stopped = false;
        let Output { status, stderr, .. } = subprocess::follow(child, &mut |child, bytes| {
            match bytes {
                Some(bytes) if !has_begun => has_begun = bytes.trim_ascii() == MARKER.as_bytes(),
                bytes => line(bytes),
            }
            self.forward_interrupt(child, watchdog.as_ref(), &mut stopped);
        })?;
        if status.success() && !has_begun {
            return Err(std::io::Error::other(
                "Terragrunt skipped the unit; see its `exclude` block",
            ));
        }
        Ok(ProgramExit { status, stderr: String::from_utf8_lossy(&stderr).into_owned(), stopped })
    }

    /// The file with the program's process id, unless untrusted code can write it.
    fn pid_file(&self) -> Option<PathBuf> {
        self.terragrunt.as_ref().filter(|_| self.sandbox.is_none()).map(Terragrunt::pid_file)
    }

    /// Sends SIGINT once, so that the program finishes running operations and saves the state.
    fn forward_interrupt(&self, child: &Child, watchdog: Option<&Watchdog>, stopped: &mut bool) {
        if !*stopped && self.interrupted.load(Ordering::SeqCst) {
            *stopped = true;
            watchdog.into_iter().for_each(Watchdog::note_interrupt);
            let recorded = self.pid_file().and_then(|file| std::fs::read_to_string(file).ok());
            let program = recorded
                .and_then(|text| Pid::from_raw(text.trim().parse().ok().filter(|id| *id > 1)?));
            if program.is_none_or(|program| kill_process(program, Signal::INT).is_err()) {
                let _gone = kill_process(Pid::from_child(child), Signal::INT);
            }
        }
    }
}
