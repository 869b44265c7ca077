//! Releases a lock, leaves it for a resume, or removes it at a person's request.

use countersign_core::document::statement::ApprovalId;

use crate::Ledger;
use crate::error::{HeldLock, HolderStatus, LedgerError};
use crate::lease::WatchOutcome;
use crate::lock::{Lock, LockView, held_error, lock_trailers};
use crate::record::{self, LockRecord, TargetKey};
use crate::store::{Change, Liveness, StoreError, Version};

impl Ledger {
    /// Releases the lock of an apply that was refused or has not started. If the plan may be
    /// partially applied (a refused resume), the lock record stays for the next resume.
    ///
    /// # Errors
    /// [`LedgerError::Unusable`], in which case the lock record stays.
    pub fn release(&self, lock: Lock) -> Result<(), LedgerError> {
        if self.may_be_partially_applied(lock.plan)? {
            self.leave_for_resume(&lock);
            return Ok(());
        }
        self.release_if_held(&lock)
    }

    /// Marks the lease as ended so that the next resume need not wait for it to expire. Best
    /// effort: if the write fails, the resume waits.
    fn leave_for_resume(&self, lock: &Lock) {
        let held = lock.renewal.record();
        lock.renewal.stop();
        let Some(ended) = lock.renewal.renewed(&held.view).ended() else { return };
        let why = format!(
            "Leave the lock of {} to a resume\n\n{}",
            lock.target,
            lock_trailers(&held.view)
        );
        let record = LockRecord::held(lock.target.clone(), ended);
        let put = self.prepare_put(record::lock(&lock.target), &record, Some(held.version.clone()));
        let _written = put.map(|put| self.backend.store.write(&Change::single(why, put)));
    }

    /// Frees the target, unless another process has taken over the lock.
    pub(super) fn release_if_held(&self, lock: &Lock) -> Result<(), LedgerError> {
        let record = lock.renewal.record();
        lock.renewal.stop();
        let (view, version) = (record.view.clone(), record.version.clone());
        drop(record);
        if self.try_free(&lock.target, &view, &version)? {
            return Ok(());
        }
        // A renewal with a lost response may have landed.
        self.refresh()?;
        match self.reload_lock(lock) {
            Ok(()) => {
                let version = lock.renewal.record().version.clone();
                self.try_free(&lock.target, &view, &version).map(drop)
            }
            Err(LedgerError::Lost(_)) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Removes the lock of a dead process at a person's request, and returns it.
    ///
    /// # Errors
    /// [`LedgerError::NoLock`]; [`LedgerError::Held`] while its process is alive, which takes a whole
    /// lease to find out in a shared store; [`LedgerError::Unusable`].
    pub fn unlock(&self, id: &ApprovalId) -> Result<HeldLock, LedgerError> {
        self.refresh()?;
        let found = || {
            let found = self.lock_records()?.into_iter().find(|(_, lock, _)| lock.id == *id);
            found.ok_or_else(|| LedgerError::NoLock(id.clone()))
        };
        let (target, lock, version) = found()?;
        let (_nobody_else, version) = match self.backend.store.liveness() {
            Liveness::ProcessLock(holds) => match self.acquire_process_lock(holds, &target)? {
                Some(presence) => (Some(presence), version),
                None => return Err(held_error(&target, &lock, HolderStatus::Alive)),
            },
            Liveness::Leased(own) => match self.watch(&target, &lock, own)? {
                WatchOutcome::Gone(version) => (None, version),
                WatchOutcome::Alive => return Err(held_error(&target, &lock, HolderStatus::Alive)),
                // It was released, or its holder stopped midway after the user decided to unlock.
                WatchOutcome::Changed => {
                    let (target, lock, _) = found()?;
                    return Err(held_error(&target, &lock, HolderStatus::Gone));
                }
            },
        };
        // Record the outcome of a stored receipt while the target is still locked.
        if let Some(found) = self.plan_record(&lock.plan)? {
            self.conclude_from_receipt(found)?;
        }
        if !self.try_free(&target, &lock, &version)? {
            return Err(LedgerError::Contended(record::lock(&target)));
        }
        Ok(HeldLock { target, lock, holder_status: HolderStatus::Gone })
    }

    /// The lock of a target, if its holder has ended. In a shared store, it takes a whole lease to
    /// find that out about a holder that was killed.
    ///
    /// # Errors
    /// [`LedgerError::Damaged`], [`LedgerError::Unusable`].
    pub fn ended_lock(&self, target: &TargetKey) -> Result<Option<LockView>, LedgerError> {
        self.refresh()?;
        let Some((_, lock)) = self.locks()?.into_iter().find(|(locked, _)| locked == target) else {
            return Ok(None);
        };
        let has_ended = match self.backend.store.liveness() {
            Liveness::ProcessLock(holds) => self.acquire_process_lock(holds, target)?.is_some(),
            Liveness::Leased(own) => {
                matches!(self.watch(target, &lock, own)?, WatchOutcome::Gone(_))
            }
        };
        Ok(has_ended.then_some(lock))
    }

    /// Frees the target if its lock record has this version. Returns whether it did.
    fn try_free(
        &self,
        target: &TargetKey,
        lock: &LockView,
        version: &Version,
    ) -> Result<bool, LedgerError> {
        let name = record::lock(target);
        let free = LockRecord::free(target.clone(), &lock.id);
        let put = self.prepare_put(name, &free, Some(version.clone()))?;
        let why = format!("Give the lock of {target} back\n\n{}", lock_trailers(lock));
        match self.backend.store.write(&Change::single(why, put)) {
            Ok(_) => Ok(true),
            Err(StoreError::Conflict(_)) => Ok(false),
            Err(error) => Err(self.store_error(error)),
        }
    }
}
