//! Ensures that every change set Countersign creates is either executed or deleted.

use std::time::{Duration, Instant};

use crate::client::{AwsClient, AwsError};

/// How long to wait for nested change sets to be deleted.
const DELETE_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Deletes a change set on drop, along with the empty stack that it created.
#[derive(Debug)]
pub struct ChangeSetGuard {
    service: AwsClient,
    id: String,
    stack_id: String,
    /// Whether there was no stack before.
    new: bool,
    /// Whether it has nested change sets, which CloudFormation deletes asynchronously.
    has_nested: bool,
    armed: bool,
}

impl ChangeSetGuard {
    pub(super) fn new(
        client: &AwsClient,
        (id, stack_id): (String, String),
        new: bool,
        nests: bool,
    ) -> Self {
        Self { service: client.clone(), id, stack_id, new, has_nested: nests, armed: true }
    }

    /// ARN of the change set.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// ARN of the stack.
    pub fn stack_id(&self) -> &str {
        &self.stack_id
    }

    /// Whether the change set creates the stack.
    pub fn creates_stack(&self) -> bool {
        self.new
    }

    /// Leaves the change set in place, because it was or may have been executed.
    pub fn disarm(mut self) {
        self.armed = false;
    }

    /// Deletes the change set.
    ///
    /// # Errors
    /// [`AwsError`]. The change set may still exist.
    pub fn delete(mut self) -> Result<(), AwsError> {
        self.armed = false;
        self.clean_up()
    }

    fn clean_up(&self) -> Result<(), AwsError> {
        self.service.preview().delete(&self.id)?;
        let since = Instant::now();
        while self.new
            && !self.service.preview().delete_empty_stack(&self.stack_id)?
            && self.has_nested
            && since.elapsed() < DELETE_TIMEOUT
        {
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }
}

impl Drop for ChangeSetGuard {
    fn drop(&mut self) {
        if self.armed {
            // An error is already being returned, and the stack's next plan cleans up leftovers.
            let _left = self.clean_up();
        }
    }
}
