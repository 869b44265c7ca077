//! Ensures that every change set Countersign creates is either executed or deleted.

use std::time::{Duration, Instant};

use crate::targets::cloudformation::client::{Failure, Service};

/// How long to wait for nested change sets to be deleted.
const SLOW: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_secs(1);

/// Deletes a change set on drop, along with the empty stack that it created.
#[derive(Debug)]
pub struct Made {
    service: Service,
    id: String,
    stack_id: String,
    /// Whether there was no stack before.
    new: bool,
    /// Whether it has nested change sets, which CloudFormation deletes asynchronously.
    nests: bool,
    open: bool,
}

impl Made {
    pub(super) fn new(
        service: &Service,
        (id, stack_id): (String, String),
        new: bool,
        nests: bool,
    ) -> Self {
        Self { service: service.clone(), id, stack_id, new, nests, open: true }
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
    pub fn is_new(&self) -> bool {
        self.new
    }

    /// Leaves the change set in place, because it was or may have been executed.
    pub fn spent(mut self) {
        self.open = false;
    }

    /// Deletes the change set.
    ///
    /// # Errors
    /// [`AwsError`]. The change set may still exist.
    pub fn delete(mut self) -> Result<(), Failure> {
        self.open = false;
        self.clear()
    }

    fn clear(&self) -> Result<(), Failure> {
        self.service.preview().delete(&self.id)?;
        let since = Instant::now();
        while self.new
            && !self.service.preview().delete_empty(&self.stack_id)?
            && self.nests
            && since.elapsed() < SLOW
        {
            std::thread::sleep(PAUSE);
        }
        Ok(())
    }
}

impl Drop for Made {
    fn drop(&mut self) {
        if self.open {
            // An error is already being returned, and the stack's next plan cleans up leftovers.
            let _left = self.clear();
        }
    }
}
