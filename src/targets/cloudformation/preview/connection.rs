//! Connects lazily to a target's pinned account, and holds the change set that an apply will
//! execute.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use super::change_set::Made;
use super::error::{ObserveError, OtherAccount};
use crate::clock::Instant;
use crate::config::CloudformationTarget;
use crate::custody::vault::Vault;
use crate::document::ids::Label;
use crate::targets::cloudformation::client::{Access, Failure, Identity, Service, StackNow};

/// The age at which one of Countersign's change sets can no longer be in use.
const LEFT_OVER: Duration = Duration::from_secs(15 * 60);

/// A lazy connection to a target's stacks, with the vault that redacts their secrets.
#[derive(Debug)]
pub struct Reach {
    access: Access,
    target: Label,
    vault: Arc<Vault>,
    interrupted: Arc<AtomicBool>,
    left_over: Duration,
    now: Option<Instant>,
    keeps: bool,
    here: OnceLock<Here>,
    kept: Mutex<Option<Made>>,
    seen: Mutex<String>,
}

/// A connection verified to belong to the pinned account.
#[derive(Debug)]
pub struct Here {
    /// The connection.
    pub service: Service,
    /// `aws`, `aws-cn` ...
    pub partition: String,
}

impl Reach {
    /// Creates the connector for `target` without sending anything. Setting `interrupted` cancels
    /// any wait.
    pub fn new(access: Access, target: Label, vault: Vault, interrupted: Arc<AtomicBool>) -> Self {
        Self {
            access,
            target,
            vault: Arc::new(vault),
            interrupted,
            left_over: LEFT_OVER,
            now: None,
            keeps: false,
            here: OnceLock::new(),
            kept: Mutex::default(),
            seen: Mutex::default(),
        }
    }

    /// Sets the age at which Countersign's leftover change sets are deleted (default: 15 minutes).
    #[must_use]
    pub fn cleaning_after(self, left_over: Duration) -> Self {
        Self { left_over, ..self }
    }

    /// Sets the current time. A preview that creates no change set needs it to recognize leftover
    /// ones, and otherwise deletes none.
    #[must_use]
    pub fn at(self, now: Instant) -> Self {
        Self { now: Some(now), ..self }
    }

    /// Keeps each observation's change set for execution. An unused one is deleted on drop.
    #[must_use]
    pub fn keeping(self) -> Self {
        Self { keeps: true, ..self }
    }

    /// Name of the target.
    pub fn target(&self) -> &Label {
        &self.target
    }

    /// The secrets that the plan refers to.
    pub fn vault(&self) -> &Arc<Vault> {
        &self.vault
    }

    /// Returns the connection to the target's account, connecting on first use.
    ///
    /// # Errors
    /// [`ObserveError`].
    pub fn here(&self, target: &CloudformationTarget) -> Result<&Here, ObserveError> {
        match self.here.get() {
            Some(here) => Ok(here),
            None => self.asked(self.connected()?, target),
        }
    }

    /// Connects and looks up a stack; `None` if it does not exist. STS is called only if the
    /// stack's ARN does not already confirm the account.
    pub(super) fn stack(
        &self,
        target: &CloudformationTarget,
        name: &str,
    ) -> Result<(&Here, Option<StackNow>), ObserveError> {
        let failed = |failure| self.failed(failure);
        if let Some(here) = self.here.get() {
            return Ok((here, here.service.stack(name).map_err(failed)?));
        }
        let service = self.connected()?;
        let found = service.stack(name);
        let arn = found.as_ref().ok().and_then(Option::as_ref).map(|now| now.id.split(':'));
        let here = match arn.map(|mut arn| (arn.nth(1), arn.nth(2))) {
            Some((Some(partition), Some(account))) if account == target.account => {
                let partition = partition.to_owned();
                self.here.get_or_init(|| Here { service, partition })
            }
            _ => self.asked(service, target)?,
        };
        Ok((here, found.map_err(failed)?))
    }

    fn connected(&self) -> Result<Service, ObserveError> {
        let service = Service::connect(&self.access);
        service.map_err(|error| ObserveError::Connect(Box::new(error)))
    }

    /// Checks through STS that the credentials belong to the pinned account.
    fn asked(
        &self,
        service: Service,
        target: &CloudformationTarget,
    ) -> Result<&Here, ObserveError> {
        let Identity { partition, account, arn } =
            service.identity().map_err(|failure| self.failed(failure))?;
        if account != target.account {
            return Err(ObserveError::OtherAccount(Box::new(OtherAccount {
                profile: self.access.profile.clone(),
                found: account,
                arn,
                target: self.target.clone(),
                pinned: target.account.clone(),
            })));
        }
        Ok(self.here.get_or_init(|| Here { service, partition }))
    }

    /// Takes the last observation's change set for execution; `None` if none was kept.
    pub fn take(&self) -> Option<Made> {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    /// The stack's update time at the last observation; empty if there was no stack.
    pub fn seen(&self) -> String {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Records the stack's update time.
    pub(super) fn saw(&self, changed: &str) {
        changed.clone_into(&mut self.seen.lock().unwrap_or_else(PoisonError::into_inner));
    }

    /// Keeps a change set in place of the previous one, or deletes it if it will not be executed.
    pub(super) fn keep(&self, made: Made) -> Result<(), ObserveError> {
        if !self.keeps {
            return made.delete().map_err(|failure| self.failed(failure));
        }
        drop(self.kept.lock().unwrap_or_else(PoisonError::into_inner).replace(made));
        Ok(())
    }

    /// The age at which leftover change sets are deleted; `None` disables cleanup.
    pub(super) fn left_over(&self) -> Option<Duration> {
        // Planning has already cleaned up, so do not slow down the apply.
        (!self.keeps).then_some(self.left_over)
    }

    /// The current time, if set.
    pub(super) fn now(&self) -> Option<Instant> {
        self.now
    }

    pub(super) fn is_interrupted(&self) -> bool {
        self.interrupted.load(Ordering::SeqCst)
    }

    /// Wraps a request error, redacting secrets.
    pub(super) fn failed(&self, failure: Failure) -> ObserveError {
        ObserveError::Failure(Box::new(self.filtered(failure)))
    }

    /// Redacts secrets from a request error.
    pub fn filtered(&self, failure: Failure) -> Failure {
        let message = self.vault.filter(&failure.message);
        Failure { message, ..failure }
    }
}
