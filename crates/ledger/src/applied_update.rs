//! Stores the record of what was applied to a target. The ledger does not look inside. It is written
//! along with a receipt; a reader catches up from the receipts if one of the two was lost.

use crate::error::LedgerError;
use crate::record::{self, TargetKey};
use crate::store::{Put, StoredRecord, Version};
use crate::{Ledger, Lock};

impl Ledger {
    /// The stored record of a target, if it has one. Its signature has not been verified here.
    ///
    /// # Errors
    /// [`LedgerError::Unusable`].
    pub fn applied(&self, target: &TargetKey) -> Result<Option<StoredRecord>, LedgerError> {
        self.backend.read(&record::applied(target)).map_err(|error| self.store_error(error))
    }
}

/// The next record of a target.
#[derive(Debug)]
pub struct AppliedUpdate {
    /// Its bytes.
    pub bytes: Vec<u8>,
    /// The version that it replaces.
    pub replaces: Option<Version>,
}

impl Lock {
    /// Has the record written when this lock's attempt ends.
    pub fn set_applied(&mut self, AppliedUpdate { bytes, replaces }: AppliedUpdate) {
        self.applied = Some(Put { name: record::applied(&self.target), bytes, expected: replaces });
    }
}

impl crate::Spent {
    /// See [`Lock::set_applied`].
    pub fn set_applied(&mut self, update: AppliedUpdate) {
        self.lock.set_applied(update);
    }
}
