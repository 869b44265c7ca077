//! Detects a shared ledger that was deleted, replaced or rolled back, by comparing it with what
//! this machine has seen before. That state is stored next to the machine's keys. A new machine can
//! only check the records against each other.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

use countersign_core::document::ids::Digest;
use countersign_core::document::statement::ApprovalId;
use countersign_project::files::{FileError, Folder, Mode};
use serde::{Deserialize, Serialize};

use crate::error::LedgerError;
use crate::record::{PlanRecord, TargetKey, TrustRecord};
use crate::store::Store;
use crate::{decode, encode};

const FORMAT: u32 = 1;
/// Maximum size of the state file, in bytes.
const MAX_STATE_SIZE: u64 = 64 << 20;
const UPDATE_LOCK_FILE: &str = "update.hold";

/// What this machine has seen at one ledger location.
#[derive(Debug)]
pub struct RollbackGuard {
    folder: Folder,
    file: String,
    location: String,
    seen: Mutex<Option<GuardState>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct GuardState {
    format: u32,
    place: String,
    ledger: ApprovalId,
    /// The store's last seen [`Store::position`], if it has one.
    position: Option<String>,
    trust: Option<TrustRecord>,
    /// Number of receipts per `environment/target`.
    receipts: BTreeMap<String, u64>,
    /// Progress of each plan: twice its number of attempts, minus one while the last is open.
    rounds: BTreeMap<Digest, u64>,
}

impl RollbackGuard {
    /// Opens the guard for a location. `folder` must be private to this user.
    ///
    /// # Errors
    /// [`LedgerError::Unusable`], [`LedgerError::Damaged`].
    pub fn open(folder: Folder, place: &str) -> Result<Self, LedgerError> {
        let key: String = Digest::of(place.as_bytes()).to_string().chars().take(32).collect();
        let (file, place) = (format!("{key}.json"), place.to_owned());
        let memory = Self { folder, file, location: place, seen: Mutex::new(None) };
        let seen = memory.read()?;
        *memory.seen.lock().unwrap_or_else(PoisonError::into_inner) = seen;
        Ok(memory)
    }

    /// Id of the ledger seen at this location, if any.
    pub fn ledger(&self) -> Option<ApprovalId> {
        self.with_state(|seen| seen.map(|seen| seen.ledger.clone()))
    }

    /// Clears the saved state, so that the next ledger found at this location is accepted.
    ///
    /// # Errors
    /// [`LedgerError::Unusable`].
    pub fn forget(&self) -> Result<(), LedgerError> {
        let _updating = self.folder.lock(UPDATE_LOCK_FILE).map_err(|error| self.unusable(error))?;
        match self.folder.remove(&self.file) {
            Err(error) if !error.is_absent() => return Err(self.unusable(error)),
            Ok(()) | Err(_) => {}
        }
        *self.seen.lock().unwrap_or_else(PoisonError::into_inner) = None;
        Ok(())
    }

    /// Called when no ledger is found. Fails if one was seen at this location before.
    ///
    /// # Errors
    /// [`LedgerError::Rewound`].
    pub fn check_missing(&self) -> Result<(), LedgerError> {
        match self.ledger() {
            Some(id) => Err(self.rewound(format!("ledger {id} is gone"))),
            None => Ok(()),
        }
    }

    /// Refuses a ledger that was replaced or rolled back.
    pub(super) fn check_ledger(
        &self,
        store: &dyn Store,
        id: &ApprovalId,
    ) -> Result<(), LedgerError> {
        let Some(seen) = self.with_state(|seen| seen.cloned()) else {
            return Ok(());
        };
        if seen.ledger != *id {
            return Err(self.rewound(format!("it was ledger {} and is {id} now", seen.ledger)));
        }
        let Some(position) = seen.position else {
            return Ok(());
        };
        let follows = store.descends_from(&position);
        match follows.map_err(|error| LedgerError::from_store(error, &self.location))? {
            true => Ok(()),
            false => Err(self.rewound(format!(
                "{position}, which was seen here, is not in it (ledger {})",
                seen.ledger
            ))),
        }
    }

    pub(super) fn check_trust(&self, found: Option<&TrustRecord>) -> Result<(), LedgerError> {
        let seen = self.with_state(|seen| seen.and_then(|seen| seen.trust.clone()));
        let Some(seen) = seen else {
            return Ok(());
        };
        let kept = found.is_some_and(|found| {
            found.version > seen.version
                || (found.version == seen.version && found.digest == seen.digest)
        });
        match kept {
            true => Ok(()),
            false => Err(self.lost(&format!("version {} of trust.json is gone", seen.version))),
        }
    }

    pub(super) fn check_plan(
        &self,
        plan: &Digest,
        found: Option<&PlanRecord>,
    ) -> Result<(), LedgerError> {
        let seen = self.with_state(|seen| seen.and_then(|seen| seen.rounds.get(plan).copied()));
        let found = found.map_or(0, progress);
        match seen.unwrap_or_default() > found {
            true => Err(self.lost(&format!("an apply of plan {plan} is gone"))),
            false => Ok(()),
        }
    }

    pub(super) fn check_receipts(&self, target: &TargetKey, found: u64) -> Result<(), LedgerError> {
        let key = target.to_string();
        let seen = self.with_state(|seen| seen.and_then(|seen| seen.receipts.get(&key).copied()));
        match seen.unwrap_or_default() > found {
            true => Err(self.lost(&format!("receipts of {target} are gone"))),
            false => Ok(()),
        }
    }

    /// Refuses a list of targets that lacks one whose receipts were seen.
    pub(super) fn check_targets(&self, found: &BTreeSet<TargetKey>) -> Result<(), LedgerError> {
        let found = BTreeSet::from_iter(found.iter().map(ToString::to_string));
        let lost = self.with_state(|seen| {
            let mut receipts = seen?.receipts.iter();
            receipts
                .find(|(target, count)| **count > 0 && !found.contains(*target))
                .map(|(target, _)| target.clone())
        });
        lost.map_or(Ok(()), |target| Err(self.lost(&format!("receipts of {target} are gone"))))
    }

    /// Records what was just read or written. The saved state only moves forward.
    pub(super) fn update(
        &self,
        store: &dyn Store,
        ledger: &ApprovalId,
        news: &GuardUpdate<'_>,
    ) -> Result<(), LedgerError> {
        let _updating = self.folder.lock(UPDATE_LOCK_FILE).map_err(|error| self.unusable(error))?;
        let before = self.read()?.filter(|seen| seen.ledger == *ledger);
        let mut kept = before.clone().unwrap_or_else(|| self.empty_state(ledger));
        let follows = |position: &String| store.descends_from(position).unwrap_or(false);
        if kept.position.as_ref().is_none_or(follows) {
            kept.position = store.position();
        }
        kept.merge(news);
        if before.as_ref() != Some(&kept) {
            let name = crate::record::head();
            let bytes = encode(&kept, &name, &self.location)?;
            let written = self.folder.replace(&self.file, &bytes, Mode::Private);
            written.map_err(|error| self.unusable(error))?;
        }
        // Do not adopt other processes' state: it may be newer than this process's snapshot.
        let mut seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        let own = seen.take().filter(|seen| seen.ledger == *ledger);
        seen.insert(own.unwrap_or_else(|| self.empty_state(ledger))).merge(news);
        Ok(())
    }

    fn empty_state(&self, ledger: &ApprovalId) -> GuardState {
        GuardState {
            format: FORMAT,
            place: self.location.clone(),
            ledger: ledger.clone(),
            position: None,
            trust: None,
            receipts: BTreeMap::new(),
            rounds: BTreeMap::new(),
        }
    }

    fn read(&self) -> Result<Option<GuardState>, LedgerError> {
        let bytes = self.folder.read_if_exists(&self.file, MAX_STATE_SIZE);
        let Some(bytes) = bytes.map_err(|error| self.unusable(error))? else {
            return Ok(None);
        };
        let place = self.folder.path().join(&self.file).display().to_string();
        decode(&bytes, &crate::record::head(), &place).map(Some)
    }

    fn with_state<T>(&self, look: impl FnOnce(Option<&GuardState>) -> T) -> T {
        look(self.seen.lock().unwrap_or_else(PoisonError::into_inner).as_ref())
    }

    fn unusable(&self, error: FileError) -> LedgerError {
        let place = self.folder.path().join(&self.file).display().to_string();
        LedgerError::Unusable { place, source: Box::new(error) }
    }

    /// Names the ledger, because `ledger forget` asks for its id.
    fn lost(&self, what: &str) -> LedgerError {
        let ledger = self.ledger().map(|id| format!(" (ledger {id})")).unwrap_or_default();
        self.rewound(format!("{what}{ledger}"))
    }

    fn rewound(&self, what: String) -> LedgerError {
        LedgerError::Rewound { place: self.location.clone(), what }
    }
}

impl GuardState {
    fn merge(&mut self, news: &GuardUpdate<'_>) {
        if let Some(trust) = news.trust
            && self.trust.as_ref().is_none_or(|old| old.version < trust.version)
        {
            self.trust = Some(trust.clone());
        }
        if let Some((target, number)) = news.receipts {
            let known = self.receipts.entry(target.to_string()).or_default();
            *known = number.max(*known);
        }
        if let Some(plan) = news.plan {
            let known = self.rounds.entry(plan.plan).or_default();
            *known = progress(plan).max(*known);
        }
    }
}

/// New state for the rollback guard to record.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct GuardUpdate<'n> {
    pub(super) trust: Option<&'n TrustRecord>,
    pub(super) receipts: Option<(&'n TargetKey, u64)>,
    pub(super) plan: Option<&'n PlanRecord>,
}

/// A counter that increases whenever an attempt of the plan starts or finishes.
fn progress(record: &PlanRecord) -> u64 {
    let rounds = u64::try_from(record.rounds.len()).unwrap_or(u64::MAX).saturating_mul(2);
    rounds.saturating_sub(u64::from(record.open_attempt().is_some()))
}
