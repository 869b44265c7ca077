//! Keeps a program running, so that many small questions need only one process.

use std::io;
use std::os::fd::OwnedFd;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};

use super::{Limits, Output, Pipes, RunError};

/// Each has three file descriptors, of which macOS allows 256. Further programs end after one answer.
const MAX_KEPT: usize = 16;
static RUNNING: AtomicUsize = AtomicUsize::new(0);

/// A program that answers on its output what it is asked on its input. It ends when this is dropped.
#[derive(Debug)]
pub(crate) struct Conversation {
    child: Child,
    /// Each question is written to a copy of this, so that the input stays open.
    input: OwnedFd,
    is_kept: bool,
}

impl Conversation {
    /// Starts a [`super::command`].
    pub(crate) fn start(command: &mut Command) -> Result<Self, RunError> {
        let mut child = command.stdin(Stdio::piped()).spawn().map_err(RunError::Start)?;
        let input = child.stdin.take().ok_or(RunError::Pipe(io::ErrorKind::BrokenPipe.into()))?;
        let is_kept = RUNNING.fetch_add(1, Ordering::Relaxed) < MAX_KEPT;
        Ok(Self { child, input: input.into(), is_kept })
    }

    /// Sends a question, and reads until `is_complete` accepts all output so far. A complete answer
    /// has the status of success, as if the program had ended. Also returns the conversation, if it goes on.
    pub(crate) fn ask(
        mut self,
        question: &[u8],
        limits: Limits<'_>,
        is_complete: &mut dyn FnMut(&[u8]) -> bool,
    ) -> Result<(Output, Option<Self>), RunError> {
        self.child.stdin = Some(self.input.try_clone().map_err(RunError::Pipe)?.into());
        let mut pipes = Pipes::new(&mut self.child, &[question], limits.max_output);
        pipes.wait_for(&mut self.child, limits, is_complete)?;
        if pipes.stdout.is_none() {
            return Ok((pipes.finish(&mut self.child).map_err(RunError::Pipe)?, None));
        }
        (self.child.stdout, self.child.stderr) = (pipes.stdout, pipes.stderr);
        let stdout = std::mem::take(&mut *pipes.output);
        let output = Output { status: ExitStatus::default(), stdout, stderr: pipes.errors };
        Ok((output, self.is_kept.then_some(self)))
    }
}

impl Drop for Conversation {
    fn drop(&mut self) {
        let _it_may_have_ended = self.child.kill();
        let _it_was_killed = self.child.wait();
        RUNNING.fetch_sub(1, Ordering::Relaxed);
    }
}
