//! The context shared by all executors, and the checks they run before each write.

use countersign_core::instant::Instant;
use countersign_ledger::{Ledger, Spent};

use super::report::StopReason;

/// What an executor needs besides the plan.
pub struct ExecuteContext<'a> {
    /// Where each write is recorded before it is made.
    pub ledger: &'a Ledger,
    /// The spent approvals, and any attempts being resumed.
    pub spent: &'a Spent,
    /// No write may start at or after this time.
    pub expires_at: Instant,
    /// Reads the clock.
    pub now: &'a dyn Fn() -> Instant,
    /// Whether the apply was interrupted.
    pub interrupted: &'a dyn Fn() -> bool,
    /// Reports what the apply is waiting for, and why.
    pub progress: &'a dyn Fn(&str),
    /// Rechecks related objects before the wave with this index. The error describes what changed.
    pub recheck: &'a dyn Fn(usize) -> Result<(), String>,
}

impl ExecuteContext<'_> {
    /// Whether this apply resumes unfinished attempts.
    pub fn resumes(&self) -> bool {
        !self.spent.resumes().is_empty()
    }

    /// Checks for an interrupt. Called once per write.
    ///
    /// # Errors
    /// [`StopReason::Interrupted`].
    pub fn ensure_not_interrupted(&self) -> Result<(), StopReason> {
        if (self.interrupted)() { Err(StopReason::Interrupted) } else { Ok(()) }
    }

    /// Checks that the approvals have not expired.
    ///
    /// # Errors
    /// [`StopReason::Expired`].
    pub fn ensure_not_expired(&self) -> Result<(), StopReason> {
        let at = self.expires_at;
        if (self.now)() >= at { Err(StopReason::Expired { at }) } else { Ok(()) }
    }

    /// Checks that a write may start: no interrupt, unexpired approvals, and the lock still held.
    ///
    /// # Errors
    /// [`StopReason::Interrupted`], [`StopReason::Expired`], [`StopReason::Ledger`].
    pub fn ensure_may_write(&self) -> Result<(), StopReason> {
        self.ensure_not_interrupted()?;
        self.ensure_not_expired()?;
        self.spent.ensure_lock_held().map_err(|error| StopReason::Ledger(Box::new(error)))
    }
}
