//! Keeps the commit at which the gate began to apply, as the record `start`. Git cannot tell which
//! commits came with the first push, and whoever can push could claim anything there.

use serde::{Deserialize, Serialize};

use crate::Ledger;
use crate::error::LedgerError;
use crate::store::{Change, Name, StoreError};

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct StartRecord {
    commit: String,
}

fn name() -> Name {
    Name::from_segments(&[&"start"])
}

impl Ledger {
    /// The commit of the protected branch whose rules are the starting point, if one is recorded.
    ///
    /// # Errors
    /// [`LedgerError::Damaged`], [`LedgerError::Unusable`].
    pub fn start(&self) -> Result<Option<String>, LedgerError> {
        Ok(self.get::<StartRecord>(&name())?.map(|(record, _)| record.commit))
    }

    /// Records the starting point, unless there is one. Returns the one that counts.
    ///
    /// # Errors
    /// [`LedgerError::Contended`], [`LedgerError::Damaged`], [`LedgerError::Unusable`].
    pub fn record_start(&self, commit: &str) -> Result<String, LedgerError> {
        if let Some(recorded) = self.start()? {
            return Ok(recorded);
        }
        let record = StartRecord { commit: commit.to_owned() };
        let put = self.prepare_put(name(), &record, None)?;
        match self.backend.store.write(&Change::single(format!("Start at commit {commit}"), put)) {
            Ok(_) => Ok(record.commit),
            Err(StoreError::Conflict(name)) => Err(LedgerError::Contended(name)),
            Err(error) => Err(self.store_error(error)),
        }
    }
}
