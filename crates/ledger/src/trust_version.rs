//! Tracks the highest trust root version that an apply has used. It is recorded with each spend and
//! never decreases, and each version has only one digest.

use countersign_core::document::ids::Digest;

use crate::Ledger;
use crate::error::LedgerError;
use crate::lock::Lock;
use crate::record::{self, TrustRecord};
use crate::store::{StoredRecord, Version};

impl Ledger {
    /// Version and digest of the newest trust root that an apply has used.
    ///
    /// # Errors
    /// [`LedgerError::Damaged`], [`LedgerError::Unusable`].
    pub fn latest_trust(&self) -> Result<Option<(u64, Digest)>, LedgerError> {
        Ok(self.trust_record()?.map(|(TrustRecord { version, digest }, _)| (version, digest)))
    }

    /// The record of the trust root.
    pub(super) fn trust_record(&self) -> Result<Option<(TrustRecord, Version)>, LedgerError> {
        self.decode_trust_record(
            self.backend.read(&record::trust()).map_err(|error| self.store_error(error))?,
        )
    }

    /// Decodes the trust record and checks it against the rollback guard.
    pub(super) fn decode_trust_record(
        &self,
        found: Option<StoredRecord>,
    ) -> Result<Option<(TrustRecord, Version)>, LedgerError> {
        let found = self.decode_record::<TrustRecord>(&record::trust(), found)?;
        if let Some(memory) = &self.backend.rollback_guard {
            memory.check_trust(found.as_ref().map(|(found, _)| found))?;
        }
        Ok(found)
    }
}

impl Lock {
    /// Checks that an apply may use this trust root. Records nothing.
    ///
    /// # Errors
    /// [`LedgerError::TrustRolledBack`] if a newer one was seen, [`LedgerError::TrustDiffers`] if
    /// a different one with the same version was.
    pub fn check_trust(&self, version: u64, digest: Digest) -> Result<(), LedgerError> {
        let seen = self.records.trust.as_ref().map(|(seen, _)| seen);
        check(seen, &TrustRecord { version, digest })
    }
}

pub(super) fn check(seen: Option<&TrustRecord>, offered: &TrustRecord) -> Result<(), LedgerError> {
    let Some(seen) = seen else {
        return Ok(());
    };
    if offered.version < seen.version {
        return Err(LedgerError::TrustRolledBack { seen: seen.version, offered: offered.version });
    }
    if offered.version == seen.version && offered.digest != seen.digest {
        return Err(LedgerError::TrustDiffers {
            version: seen.version,
            seen: seen.digest,
            offered: offered.digest,
        });
    }
    Ok(())
}
