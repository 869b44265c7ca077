//! Exclusive locks on targets. Spending approvals and finishing an apply need a [`Lock`] and
//! consume it. Dropping one leaves its record, for a resume or a manual unlock.

use std::thread::sleep;
use std::time::Duration;

use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::statement::ApprovalId;
use countersign_core::instant::Instant;
use countersign_project::clock::MonotonicTime;
use serde::{Deserialize, Serialize};

use crate::attempts::ensure_not_in_progress;
use crate::error::{HeldLock, HolderStatus, LedgerError};
use crate::lease::{Lease, LeaseRenewal, VersionedLock, WatchOutcome};
use crate::receipt_chain::{LatestReceipt, StoredReceipt};
use crate::record::{self, LockRecord, PlanRecord, TargetKey, TrustRecord};
use crate::store::{Change, Liveness, ProcessLockGuard, ProcessLocks, StoreError, Version};
use crate::{Ledger, MAX_TRIES};

/// Number of tries for a process lock, and the delay between them, before its holder counts as
/// alive. Other processes take it briefly just to check for a holder.
const PROCESS_LOCK_TRIES: u32 = 5;
const PROCESS_LOCK_RETRY_DELAY: Duration = Duration::from_millis(20);

/// Who holds a lock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Holder {
    /// Principal that applies.
    pub principal: Label,
    /// Host name. Informational.
    pub host: String,
    /// Process id. Informational.
    pub pid: u32,
    /// When the lock was acquired.
    pub since: Instant,
}

/// A lock as it is recorded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct LockView {
    /// The id to pass to [`Ledger::unlock`].
    pub id: ApprovalId,
    /// The plan that it was taken for.
    pub plan: Digest,
    /// Who holds it.
    pub holder: Holder,
    /// The holder's lease; null if the store uses process locks instead.
    pub lease: Option<Lease>,
}

impl LockView {
    /// Whether the holder marked its lease as ended.
    pub(super) fn has_ended(&self) -> bool {
        self.lease.is_some_and(|lease| lease.has_ended())
    }

    /// A copy with the lease marked as ended, or `None` if there is no lease.
    pub(super) fn ended(&self) -> Option<Self> {
        self.lease.map(|lease| Self { lease: Some(lease.ended()), ..self.clone() })
    }
}

/// This process's lock on a target. Only [`Ledger::lock`] creates one.
#[derive(Debug)]
pub struct Lock {
    pub(super) target: TargetKey,
    pub(super) id: ApprovalId,
    pub(super) plan: Digest,
    pub(super) records: LockedRecords,
    pub(super) renewal: LeaseRenewal,
    /// The stored receipt that closed the plan's last attempt when the lock was acquired.
    pub(super) concluded: Option<StoredReceipt>,
    /// The record of what was applied, to be written with the receipt.
    pub(super) applied: Option<crate::store::Put>,
    /// Declared last, so that it is released after everything that writes under it.
    _process_lock: Option<Box<dyn ProcessLockGuard>>,
}

/// The records read when the lock was acquired. Later writes are conditional on their versions,
/// even though the lock keeps out other applies to the target.
#[derive(Debug)]
pub(super) struct LockedRecords {
    pub(super) plan: Option<(PlanRecord, Version)>,
    pub(super) trust: Option<(TrustRecord, Version)>,
    pub(super) latest_receipt: Option<LatestReceipt>,
}

impl Lock {
    /// The locked target.
    pub fn target(&self) -> &TargetKey {
        &self.target
    }

    /// The plan that it is locked for.
    pub fn plan(&self) -> Digest {
        self.plan
    }

    /// Its id.
    pub fn id(&self) -> &ApprovalId {
        &self.id
    }

    /// Digest of the payload of the target's newest receipt, which the next one must name.
    pub fn previous_receipt(&self) -> Option<Digest> {
        self.records.latest_receipt.as_ref().map(|newest| newest.digest)
    }

    /// The plan of the target's newest receipt, if it was applied before its merge.
    pub fn early_apply(&self) -> Option<&crate::EarlyApply> {
        self.records.latest_receipt.as_ref()?.early.as_ref()
    }

    /// When the target's latest apply finished, by the applier's clock; `None` if there was none.
    pub fn last_finished(&self) -> Option<Instant> {
        self.records.latest_receipt.as_ref().map(|newest| newest.finished_at)
    }
}

/// What is needed to acquire a lock: the version to replace, and the records read with it.
struct Acquisition {
    expected: Option<Version>,
    records: LockedRecords,
}

impl Ledger {
    /// Locks a target for a plan. `id` is 128 random bits.
    ///
    /// Any plan can take over the lock of a dead process whose apply had not started or had ended.
    /// After a partial apply, only the same plan can, with `resume`. In a shared store, detecting a
    /// dead process takes up to one lease; a lock released in that time is acquired. An attempt
    /// whose receipt is already stored is closed first, so that it is not resumed.
    ///
    /// # Errors
    /// [`LedgerError::Held`] or [`LedgerError::Busy`] if another process has the lock;
    /// [`LedgerError::Begun`] if the plan is unfinished and `resume` is not set;
    /// [`LedgerError::Unusable`].
    pub fn lock(
        &self,
        target: &TargetKey,
        plan: Digest,
        id: ApprovalId,
        holder: Holder,
        resume: bool,
    ) -> Result<Lock, LedgerError> {
        let liveness = self.backend.store.liveness();
        let (alive, lease) = match liveness {
            Liveness::ProcessLock(holds) => (self.acquire_process_lock(holds, target)?, None),
            Liveness::Leased(length) => (None, Some(Lease::new(length, holder.since))),
        };
        let view = LockView { id: id.clone(), plan, holder, lease };
        for _ in 0..MAX_TRIES {
            let taking = match liveness {
                Liveness::ProcessLock(_) => {
                    self.prepare_acquisition(target, plan, resume, |lock, free| {
                        // While we hold the process lock, no other apply can change these records.
                        match free && alive.is_some() {
                            true => Ok(None),
                            false if alive.is_none() => {
                                Err(held_error(target, lock, HolderStatus::Alive))
                            }
                            false => Err(held_error(target, lock, HolderStatus::Gone)),
                        }
                    })
                }
                Liveness::Leased(own) => {
                    self.prepare_acquisition(target, plan, resume, |lock, free| match free {
                        true => self.watch(target, lock, own).map(Some),
                        false if lock.has_ended() => {
                            Err(held_error(target, lock, HolderStatus::Gone))
                        }
                        false => Err(held_error(target, lock, HolderStatus::Unknown)),
                    })
                }
            };
            let Some(Acquisition { expected, records: known }) = taking? else {
                continue;
            };
            if alive.is_none() && matches!(liveness, Liveness::ProcessLock(_)) {
                return Err(LedgerError::Busy(target.clone()));
            }
            let record = LockRecord::held(target.clone(), view.clone());
            let put = self.prepare_put(record::lock(target), &record, expected)?;
            let why = format!("Lock {target} for plan {plan}\n\n{}", lock_trailers(&view));
            let sent = MonotonicTime::now();
            match self.backend.store.write(&Change::single(why, put)) {
                Ok(versions) => {
                    let version = single_version(versions);
                    let home = (self.backend.store.clone(), self.location());
                    let recorded = VersionedLock { view, version };
                    let standing = LeaseRenewal::new(home, target.clone(), recorded, sent);
                    let target = target.clone();
                    let concluded = None;
                    let mut lock = Lock {
                        target,
                        id,
                        plan,
                        records: known,
                        renewal: standing,
                        concluded,
                        applied: None,
                        _process_lock: alive,
                    };
                    self.conclude_locked(&mut lock)?;
                    return Ok(lock);
                }
                Err(StoreError::Conflict(_)) => self.refresh()?,
                Err(error) => return Err(self.store_error(error)),
            }
        }
        Err(LedgerError::Contended(record::lock(target)))
    }

    /// Checks that the lock can be acquired and reads its records. Returns `None` if they have to
    /// be read again.
    ///
    /// `wait` receives an existing lock, and whether it could be taken over from a dead holder. It
    /// returns the result of watching it, `None` to replace the version just read, or an error.
    fn prepare_acquisition(
        &self,
        target: &TargetKey,
        plan: Digest,
        resume: bool,
        wait: impl Fn(&LockView, bool) -> Result<Option<WatchOutcome>, LedgerError>,
    ) -> Result<Option<Acquisition>, LedgerError> {
        let mut fresh = false;
        loop {
            let taking = self.check_available(target, plan, resume, &wait);
            // A holder that was just seen alive is not watched again: that would double the wait.
            let refused = match &taking {
                Err(LedgerError::Held(held)) => held.holder_status != HolderStatus::Alive,
                Err(error) => matches!(error, LedgerError::Busy(_) | LedgerError::Begun { .. }),
                Ok(_) => false,
            };
            if !refused || fresh {
                return taking;
            }
            // Do not refuse based on stale data.
            self.refresh()?;
            fresh = true;
        }
    }

    fn check_available(
        &self,
        target: &TargetKey,
        plan: Digest,
        resume: bool,
        wait: &impl Fn(&LockView, bool) -> Result<Option<WatchOutcome>, LedgerError>,
    ) -> Result<Option<Acquisition>, LedgerError> {
        let (found, known) = self.read_lock_state(target, plan)?;
        let (found, mut expected) = found.map_or((None, None), |(old, v)| (Some(old), Some(v)));
        let mut left = false;
        if let Some(lock) = self.current_lock(found.as_ref(), target)? {
            left = lock.plan == plan;
            let same = resume && lock.plan == plan;
            let free = same || !self.may_be_partially_applied(lock.plan)?;
            match wait(lock, free)? {
                None => {}
                Some(WatchOutcome::Gone(version)) => expected = Some(version),
                Some(WatchOutcome::Alive) => {
                    return Err(held_error(target, lock, HolderStatus::Alive));
                }
                Some(WatchOutcome::Changed) => return Ok(None),
            }
        }
        if let Some((record, _)) = &known.plan {
            ensure_not_in_progress(record, resume)?;
            // An apply that died between its receipt and closing its attempt still has its lock.
            if !left {
                self.ensure_not_finished(record)?;
            }
        }
        Ok(Some(Acquisition { expected, records: known }))
    }

    /// Reads a target's lock record, and the other records that this plan's apply needs.
    fn read_lock_state(
        &self,
        target: &TargetKey,
        plan: Digest,
    ) -> Result<(Option<(LockRecord, Version)>, LockedRecords), LedgerError> {
        let names = [record::lock(target), record::plan(&plan), record::trust()];
        let found = self.backend.store.read(&names).map_err(|error| self.store_error(error))?;
        let [lock, of_plan, _] = &names;
        let mut found = found.into_iter();
        let lock = self.decode_record(lock, found.next().flatten())?;
        let of_plan = self.decode_plan_record(of_plan, &plan, found.next().flatten())?;
        let trust = self.decode_trust_record(found.next().flatten())?;
        let record = of_plan.as_ref().map(|(record, _)| record);
        let newest = self.latest_receipt(target, (&plan, record))?;
        Ok((lock, LockedRecords { plan: of_plan, trust, latest_receipt: newest }))
    }

    /// Whether this plan may be partially applied: its apply has stopped half-way, or is running.
    ///
    /// # Errors
    /// The plan's record cannot be read.
    pub fn may_be_partially_applied(&self, plan: Digest) -> Result<bool, LedgerError> {
        Ok(self.plan_record(&plan)?.is_some_and(|(found, _): (PlanRecord, _)| {
            found.rounds.last().is_some_and(|round| round.state.may_be_partial())
        }))
    }

    /// Every lock that is held, by target.
    ///
    /// # Errors
    /// [`LedgerError::Damaged`], [`LedgerError::Unusable`].
    pub fn locks(&self) -> Result<Vec<(TargetKey, LockView)>, LedgerError> {
        let records = self.lock_records()?.into_iter();
        Ok(records.map(|(target, lock, _)| (target, lock)).collect())
    }

    pub(super) fn lock_records(&self) -> Result<Vec<(TargetKey, LockView, Version)>, LedgerError> {
        let mut locks = Vec::new();
        for (name, found, version) in self.get_all::<LockRecord>(&record::locks())? {
            if name != record::lock(&found.target) {
                return Err(self.misplaced(&name));
            }
            locks.extend(found.held.map(|held| (found.target, held, version)));
        }
        Ok(locks)
    }

    fn current_lock<'a>(
        &self,
        found: Option<&'a LockRecord>,
        target: &TargetKey,
    ) -> Result<Option<&'a LockView>, LedgerError> {
        match found {
            Some(found) if found.target != *target => Err(self.misplaced(&record::lock(target))),
            Some(found) => Ok(found.held.as_ref()),
            None => Ok(None),
        }
    }

    pub(super) fn acquire_process_lock(
        &self,
        holds: &dyn ProcessLocks,
        target: &TargetKey,
    ) -> Result<Option<Box<dyn ProcessLockGuard>>, LedgerError> {
        let name = record::process_lock(target);
        for ask in 0..PROCESS_LOCK_TRIES {
            let held = holds.try_lock(&name).map_err(|error| self.store_error(error))?;
            if held.is_some() {
                return Ok(held);
            }
            if ask + 1 < PROCESS_LOCK_TRIES {
                sleep(PROCESS_LOCK_RETRY_DELAY);
            }
        }
        Ok(None)
    }
}

/// The version returned by a single-record change.
fn single_version(versions: Vec<Version>) -> Version {
    versions.into_iter().next().unwrap_or_else(|| Version(String::new()))
}

/// Trailers for a change's message that identify the plan, the lock and its holder.
pub(super) fn lock_trailers(lock: &LockView) -> String {
    let Holder { principal, host, pid, .. } = &lock.holder;
    format!("Plan: {}\nLock: {}\nBy: {principal}, process {pid} on {host}\n", lock.plan, lock.id)
}

pub(super) fn held_error(target: &TargetKey, lock: &LockView, life: HolderStatus) -> LedgerError {
    LedgerError::Held(Box::new(HeldLock {
        target: target.clone(),
        lock: lock.clone(),
        holder_status: life,
    }))
}
