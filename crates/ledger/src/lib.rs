//! Ensures that each approval is used once. Records locks, spent approvals, apply attempts, trust
//! root versions and receipts, on top of a [`store::Store`] with per-record compare-and-swap.
//! [`applied`] is the record of what was applied to each target.
//!
//! # Atomic spending
//!
//! An apply spends all of its approvals in **one** write, which adds an attempt with their ids to
//! the plan's record (`plan/<digest>`). Before that write nothing is spent; after it everything is,
//! and the attempt can be resumed. A crash at any point leaves one of these two states.
//!
//! An approval is signed for one plan, so that plan's record shows whether it is spent. An
//! immutable claim (`approval/<id>`), written before the plan's record, keeps any other plan from
//! spending it too. A claim alone spends nothing, so one left by a crash only blocks other plans.
//!
//! # Partial applies
//!
//! Before each write to a target, [`Ledger::begin`] durably appends to the attempt's journal. An
//! unfinished attempt is either resumed by a new one, which inherits its approvals, or abandoned by
//! a person. Until then the target stays locked, unless nothing was written.
//!
//! # Liveness
//!
//! A lock is a record. In a local store, its holder also has an OS lock that is released on exit
//! ([`store::ProcessLocks`]); in a shared store it renews the record ([`Lease`]). The lock of a
//! running process is never taken over or removed.
//!
//! # Consistency
//!
//! Reads are at least as fresh as the last open, [`Ledger::refresh`], lock or write. Writes are
//! conditional on the versions that were read, so a decision based on stale data causes a conflict
//! and is made again.
//!
//! An internal crate of the `countersign` program: any release may change its interface.

pub mod applied;
mod hints;
mod write_ahead;
mod receipt_chain;
mod conclude;
mod stored_plan;
mod summary;
mod error;
pub mod git;
mod backend;
mod journal;
mod lease;
pub mod local;
mod lock;
mod rollback_guard;
mod receipt;
mod record;
mod attempts;
mod spend;
mod start;
pub mod store;
mod trust_version;
mod unlock;
mod applied_update;

use countersign_core::document::canonical;
use countersign_core::document::ids::Label;
use countersign_core::document::statement::ApprovalId;
use countersign_core::instant::Instant;
use serde::Serialize;
use serde::de::DeserializeOwned;

use record::{FORMAT, Head};
use rollback_guard::GuardUpdate;
use store::{Change, Name, Put, StoreError, StoredRecord, Version};

pub use applied_update::AppliedUpdate;
pub use attempts::ApprovalUse;
pub use backend::{LedgerBackend, WaitCallback};
pub use error::{Damage, HeldLock, HolderStatus, LedgerError};
pub use lease::Lease;
pub use lock::{Holder, Lock, LockView};
pub use receipt_chain::{EarlyApply, StoredReceipt, parse_receipt, receipt_outcome};
pub use record::{
    ApplyAttempt, AttemptState, JournalLine, LockRecord, PlanRecord, TargetKey, TrustRecord,
};
pub use rollback_guard::RollbackGuard;
pub use spend::{SpendRequest, Spent};
pub use stored_plan::{MAX_STORED_BYTES, StoredPlan};
pub use summary::{ChainSummary, LedgerSummary, TargetLock};
pub use write_ahead::{Recorded, Written};

/// Maximum number of tries for a write that keeps conflicting with other writers.
const MAX_TRIES: u32 = 64;

/// The ledger of one project.
#[derive(Debug)]
pub struct Ledger {
    backend: LedgerBackend,
    head: Head,
}

impl Ledger {
    /// Creates an empty ledger for a project. `id` is 128 random bits.
    ///
    /// # Errors
    /// [`LedgerError::Exists`] if there is one; [`LedgerError::Unusable`].
    pub fn create(
        home: LedgerBackend,
        project: &Label,
        id: ApprovalId,
        now: Instant,
    ) -> Result<Self, LedgerError> {
        if let Some(memory) = &home.rollback_guard {
            let there = home.read(&record::head());
            if there
                .map_err(|error| LedgerError::from_store(error, &home.store.location()))?
                .is_none()
            {
                memory.check_missing()?;
            }
        }
        let head = Head { format: FORMAT, project: project.clone(), id, created_at: now };
        let ledger = Self { backend: home, head };
        let why = format!("Make the ledger of project {project}");
        let change = Change::single(why, ledger.prepare_put(record::head(), &ledger.head, None)?);
        match ledger.backend.store.write(&change) {
            Ok(_) => ledger.update_rollback_guard(&GuardUpdate::default()).map(|()| ledger),
            Err(StoreError::Conflict(_)) => Err(LedgerError::Exists(ledger.location())),
            Err(error) => Err(ledger.store_error(error)),
        }
    }

    /// Opens the ledger of a project.
    ///
    /// # Errors
    /// [`LedgerError::Missing`], [`LedgerError::Foreign`], [`LedgerError::Format`],
    /// [`LedgerError::Damaged`], [`LedgerError::Unusable`].
    pub fn open(home: LedgerBackend, project: &Label) -> Result<Self, LedgerError> {
        let place = home.store.location();
        let name = record::head();
        let found = home.read(&name).map_err(|error| LedgerError::from_store(error, &place))?;
        let Some(StoredRecord { bytes, .. }) = found else {
            if let Some(memory) = &home.rollback_guard {
                memory.check_missing()?;
            }
            return Err(LedgerError::Missing(place));
        };
        // Check the format first, because other formats may have different fields.
        let format = canonical::read_value(&bytes)
            .ok()
            .and_then(|head| head.get("format")?.as_u64())
            .and_then(|format| u32::try_from(format).ok());
        if let Some(found) = format.filter(|format| *format != FORMAT) {
            return Err(LedgerError::Format { place, found, known: FORMAT });
        }
        let head: Head = decode(&bytes, &name, &place)?;
        if head.project != *project {
            return Err(LedgerError::Foreign {
                place,
                found: head.project,
                wanted: project.clone(),
            });
        }
        if let Some(memory) = &home.rollback_guard {
            let known = memory.check_ledger(home.store(), &head.id);
            if matches!(known, Err(LedgerError::Rewound { .. })) {
                // Another local process may have recorded a state newer than our snapshot.
                home.store.refresh().map_err(|error| LedgerError::from_store(error, &place))?;
                memory.check_ledger(home.store(), &head.id)?;
            } else {
                known?;
            }
        }
        let ledger = Self { backend: home, head };
        ledger.update_rollback_guard(&GuardUpdate::default())?;
        Ok(ledger)
    }

    /// Records what was just read or written in the rollback guard.
    fn update_rollback_guard(&self, news: &GuardUpdate<'_>) -> Result<(), LedgerError> {
        match &self.backend.rollback_guard {
            Some(memory) => memory.update(self.backend.store(), self.id(), news),
            None => Ok(()),
        }
    }

    /// The ledger's location, for messages.
    pub fn location(&self) -> String {
        self.backend.store.location()
    }

    /// Its random id.
    pub fn id(&self) -> &ApprovalId {
        &self.head.id
    }

    fn get<T: Serialize + DeserializeOwned>(
        &self,
        name: &Name,
    ) -> Result<Option<(T, Version)>, LedgerError> {
        self.decode_record(name, self.backend.read(name).map_err(|error| self.store_error(error))?)
    }

    /// Decodes a record, if it exists.
    fn decode_record<T: Serialize + DeserializeOwned>(
        &self,
        name: &Name,
        found: Option<StoredRecord>,
    ) -> Result<Option<(T, Version)>, LedgerError> {
        let Some(StoredRecord { bytes, version }) = found else {
            return Ok(None);
        };
        Ok(Some((decode(&bytes, name, &self.location())?, version)))
    }

    /// Ensures that later reads are at least as fresh as this call.
    ///
    /// # Errors
    /// [`LedgerError::Missing`], [`LedgerError::Rewound`], [`LedgerError::Unusable`].
    pub fn refresh(&self) -> Result<(), LedgerError> {
        self.backend.store.refresh().map_err(|error| self.store_error(error))
    }

    /// The names of all records under a prefix, sorted.
    fn names(&self, prefix: &Name) -> Result<Vec<Name>, LedgerError> {
        self.backend.store.names(prefix).map_err(|error| self.store_error(error))
    }

    /// Reads all records under a prefix without decoding them, sorted by name.
    fn read_prefix(&self, prefix: &Name) -> Result<Vec<(Name, Option<StoredRecord>)>, LedgerError> {
        let names = self.names(prefix)?;
        let found = self.backend.store.read(&names).map_err(|error| self.store_error(error))?;
        Ok(names.into_iter().zip(found).collect())
    }

    /// Reads and decodes all records under a prefix.
    fn get_all<T: Serialize + DeserializeOwned>(
        &self,
        prefix: &Name,
    ) -> Result<Vec<(Name, T, Version)>, LedgerError> {
        let found = self.read_prefix(prefix)?.into_iter();
        let there = found.filter_map(|(name, found)| Some((name, found?)));
        there
            .map(|(name, StoredRecord { bytes, version })| {
                let record = decode(&bytes, &name, &self.location())?;
                Ok((name, record, version))
            })
            .collect()
    }

    /// Builds the conditional write of a record.
    fn prepare_put<T: Serialize>(
        &self,
        name: Name,
        record: &T,
        expected: Option<Version>,
    ) -> Result<Put, LedgerError> {
        Ok(Put { bytes: encode(record, &name, &self.location())?, name, expected })
    }

    fn store_error(&self, error: StoreError) -> LedgerError {
        LedgerError::from_store(error, &self.location())
    }

    fn damaged(&self, record: &Name, what: &'static str) -> LedgerError {
        LedgerError::Damaged {
            place: self.location(),
            record: record.clone(),
            source: Damage::Contradicts(what),
        }
    }

    fn misplaced(&self, record: &Name) -> LedgerError {
        LedgerError::Damaged {
            place: self.location(),
            record: record.clone(),
            source: Damage::Misplaced,
        }
    }
}

/// Encodes a record as canonical JSON.
fn encode<T: Serialize>(record: &T, name: &Name, place: &str) -> Result<Vec<u8>, LedgerError> {
    canonical::to_bytes(record).map_err(|error| LedgerError::Damaged {
        place: place.to_owned(),
        record: name.clone(),
        source: Damage::Unread(Box::new(error)),
    })
}

/// Decodes a record, and requires that it encodes back to the same bytes.
fn decode<T: Serialize + DeserializeOwned>(
    bytes: &[u8],
    name: &Name,
    place: &str,
) -> Result<T, LedgerError> {
    let damaged =
        |source| LedgerError::Damaged { place: place.to_owned(), record: name.clone(), source };
    let unread = |error| damaged(Damage::Unread(Box::new(error)));
    let record: T = canonical::read(bytes).map_err(unread)?;
    // Serde ignores unknown fields on unit variants.
    if canonical::to_bytes(&record).map_err(unread)? != bytes {
        return Err(damaged(Damage::Contradicts("it has unknown fields")));
    }
    Ok(record)
}
