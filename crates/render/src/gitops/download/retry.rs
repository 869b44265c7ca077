//! Tries again what a busy server refuses. One that stays busy fails the command: an unknown effect would
//! make people approve, blindly, what the next run can build.

use std::time::Duration;

use countersign_project::clock::Deadline;

use super::Fetched;
use crate::gitops::RenderError;
use crate::gitops::engine::Engine;

/// As in Helm, which uses the defaults of `oras-go`.
const MAX_RETRIES: u32 = 5;
const FIRST_WAIT: Duration = Duration::from_millis(250);
const MAX_BACKOFF: Duration = Duration::from_secs(3);
/// The most that `Retry-After` can ask for.
const MAX_WAIT: Duration = Duration::from_secs(30);
/// How often a wait looks for an interrupt.
const WAIT_STEP: Duration = Duration::from_millis(100);

/// How one try ended.
pub(super) enum Attempt<T> {
    Final(Fetched<T>),
    /// The server answered with this status, and perhaps said how long to wait.
    Busy(u16, Option<Duration>),
}

pub(super) fn is_busy(status: u16) -> bool {
    matches!(status, 408 | 429 | 500..=599)
}

impl Engine {
    pub(super) fn with_retries<T>(
        &self,
        server: &str,
        mut attempt: impl FnMut() -> Attempt<T>,
    ) -> Fetched<T> {
        let deadline =
            Deadline::after(Duration::from_secs(self.setup.settings.max_download_seconds));
        let mut retries = 0;
        loop {
            self.ensure_running()?;
            let (status, asked) = match attempt() {
                Attempt::Final(result) => return result,
                Attempt::Busy(status, asked) => (status, asked),
            };
            let backoff = (FIRST_WAIT * 2_u32.pow(retries)).min(MAX_BACKOFF);
            let wait = asked.map_or(backoff, |asked| asked.clamp(FIRST_WAIT, MAX_WAIT));
            if retries == MAX_RETRIES || deadline.remaining().is_none_or(|left| left < wait) {
                let server = server.to_owned();
                return Err(self.abort(RenderError::Busy { server, status }).reason);
            }
            self.progress(&format!("waiting for {server}, which answers {status}"));
            let until = Deadline::after(wait);
            while let Some(left) = until.remaining() {
                self.ensure_running()?;
                std::thread::sleep(left.min(WAIT_STEP));
            }
            retries += 1;
        }
    }

    /// After an interrupt, or once one server has failed the command, no other is asked.
    fn ensure_running(&self) -> Fetched<()> {
        self.conclude(Ok(())).map_err(|error| error.to_string())
    }
}
