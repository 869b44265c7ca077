//! Connects lazily to a target's pinned account, and holds the change set that an apply will
//! execute.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use countersign_core::document::ids::Label;
use countersign_core::instant::Instant;
use countersign_project::config::CloudformationTarget;
use countersign_project::custody::vault::Vault;

use super::change_set::ChangeSetGuard;
use super::error::{AccountMismatch, ObserveError};
use crate::client::{AwsClient, AwsConfig, AwsError, CallerIdentity, LiveStack};

/// The age at which one of Countersign's change sets can no longer be in use.
const CLEANUP_AGE: Duration = Duration::from_secs(15 * 60);

/// A lazy connection to a target's stacks, with the vault that redacts their secrets.
#[derive(Debug)]
pub struct AwsConnector {
    config: AwsConfig,
    target: Label,
    vault: Arc<Vault>,
    interrupted: Arc<AtomicBool>,
    cleanup_age: Duration,
    now: Option<Instant>,
    keeps_change_set: bool,
    connection: OnceLock<AccountConnection>,
    change_set: Mutex<Option<ChangeSetGuard>>,
    last_updated: Mutex<String>,
}

/// A connection verified to belong to the pinned account.
#[derive(Debug)]
pub struct AccountConnection {
    /// The connection.
    pub service: AwsClient,
    /// `aws`, `aws-cn` ...
    pub partition: String,
}

impl AwsConnector {
    /// Creates the connector for `target` without sending anything. Setting `interrupted` cancels
    /// any wait.
    pub fn new(
        access: AwsConfig,
        target: Label,
        vault: Vault,
        interrupted: Arc<AtomicBool>,
    ) -> Self {
        Self {
            config: access,
            target,
            vault: Arc::new(vault),
            interrupted,
            cleanup_age: CLEANUP_AGE,
            now: None,
            keeps_change_set: false,
            connection: OnceLock::new(),
            change_set: Mutex::default(),
            last_updated: Mutex::default(),
        }
    }

    /// Sets the age at which Countersign's leftover change sets are deleted (default: 15 minutes).
    #[must_use]
    pub fn with_cleanup_age(self, left_over: Duration) -> Self {
        Self { cleanup_age: left_over, ..self }
    }

    /// Sets the current time. A preview that creates no change set needs it to recognize leftover
    /// ones, and otherwise deletes none.
    #[must_use]
    pub fn with_time(self, now: Instant) -> Self {
        Self { now: Some(now), ..self }
    }

    /// Keeps each observation's change set for execution. An unused one is deleted on drop.
    #[must_use]
    pub fn for_apply(self) -> Self {
        Self { keeps_change_set: true, ..self }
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
    pub fn connection(
        &self,
        target: &CloudformationTarget,
    ) -> Result<&AccountConnection, ObserveError> {
        match self.connection.get() {
            Some(here) => Ok(here),
            None => self.verify_account(self.connect()?, target),
        }
    }

    /// Connects and looks up a stack; `None` if it does not exist. STS is called only if the
    /// stack's ARN does not already confirm the account.
    pub(super) fn stack(
        &self,
        target: &CloudformationTarget,
        name: &str,
    ) -> Result<(&AccountConnection, Option<LiveStack>), ObserveError> {
        let failed = |failure| self.request_error(failure);
        if let Some(here) = self.connection.get() {
            return Ok((here, here.service.stack(name).map_err(failed)?));
        }
        let service = self.connect()?;
        let found = service.stack(name);
        let arn = found.as_ref().ok().and_then(Option::as_ref).map(|now| now.id.split(':'));
        let here = match arn.map(|mut arn| (arn.nth(1), arn.nth(2))) {
            Some((Some(partition), Some(account))) if account == target.account => {
                let partition = partition.to_owned();
                self.connection.get_or_init(|| AccountConnection { service, partition })
            }
            _ => self.verify_account(service, target)?,
        };
        Ok((here, found.map_err(failed)?))
    }

    fn connect(&self) -> Result<AwsClient, ObserveError> {
        let service = AwsClient::connect(&self.config);
        service.map_err(|error| ObserveError::Connect(Box::new(error)))
    }

    /// Checks through STS that the credentials belong to the pinned account.
    fn verify_account(
        &self,
        service: AwsClient,
        target: &CloudformationTarget,
    ) -> Result<&AccountConnection, ObserveError> {
        let CallerIdentity { partition, account, arn } =
            service.identity().map_err(|failure| self.request_error(failure))?;
        if account != target.account {
            return Err(ObserveError::OtherAccount(Box::new(AccountMismatch {
                profile: self.config.profile.clone(),
                found: account,
                arn,
                target: self.target.clone(),
                pinned: target.account.clone(),
            })));
        }
        Ok(self.connection.get_or_init(|| AccountConnection { service, partition }))
    }

    /// Takes the last observation's change set for execution; `None` if none was kept.
    pub fn take_change_set(&self) -> Option<ChangeSetGuard> {
        self.change_set.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    /// The stack's update time at the last observation; empty if there was no stack.
    pub fn last_updated(&self) -> String {
        self.last_updated.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Records the stack's update time.
    pub(super) fn set_last_updated(&self, changed: &str) {
        changed.clone_into(&mut self.last_updated.lock().unwrap_or_else(PoisonError::into_inner));
    }

    /// Keeps a change set in place of the previous one, or deletes it if it will not be executed.
    pub(super) fn keep_or_delete(&self, made: ChangeSetGuard) -> Result<(), ObserveError> {
        if !self.keeps_change_set {
            return made.delete().map_err(|failure| self.request_error(failure));
        }
        drop(self.change_set.lock().unwrap_or_else(PoisonError::into_inner).replace(made));
        Ok(())
    }

    /// The age at which leftover change sets are deleted; `None` disables cleanup.
    pub(super) fn cleanup_age(&self) -> Option<Duration> {
        // Planning has already cleaned up, so do not slow down the apply.
        (!self.keeps_change_set).then_some(self.cleanup_age)
    }

    /// The current time, if set.
    pub(super) fn now(&self) -> Option<Instant> {
        self.now
    }

    pub(super) fn is_interrupted(&self) -> bool {
        self.interrupted.load(Ordering::SeqCst)
    }

    /// Wraps a request error, redacting secrets.
    pub(super) fn request_error(&self, failure: AwsError) -> ObserveError {
        ObserveError::Failure(Box::new(self.redact(failure)))
    }

    /// Redacts secrets from a request error.
    pub fn redact(&self, failure: AwsError) -> AwsError {
        let message = self.vault.redact(&failure.message);
        AwsError { message, ..failure }
    }
}
