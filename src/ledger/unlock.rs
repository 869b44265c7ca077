//! Releases a lock, leaves it for a resume, or removes it at a person's request.

use super::Ledger;
use super::error::{Held, LedgerError, Life};
use super::lease::Watched;
use super::lock::{Lock, LockView, by, held};
use super::record::{self, LockRecord, TargetKey};
use super::store::{Change, Liveness, StoreError, Version};
use crate::document::statement::ApprovalId;

impl Ledger {
    /// Releases the lock of an apply that was refused or has not started. If the plan may be
    /// partially applied (a refused resume), the lock record stays for the next resume.
    ///
    /// # Errors
    /// [`LedgerError::Unusable`], in which case the lock record stays.
    pub fn release(&self, lock: Lock) -> Result<(), LedgerError> {
        if self.is_half_done(lock.plan)? {
            self.leave(&lock);
            return Ok(());
        }
        self.give_back(&lock)
    }

    /// Marks the lease as ended so that the next resume need not wait for it to expire. Best
    /// effort: if the write fails, the resume waits.
    fn leave(&self, lock: &Lock) {
        let held = lock.standing.record();
        lock.standing.over();
        let Some(ended) = lock.standing.renewed(&held.view).ended() else { return };
        let why = format!("Leave the lock of {} to a resume\n\n{}", lock.target, by(&held.view));
        let record = LockRecord::held(lock.target.clone(), ended);
        let put = self.put(record::lock(&lock.target), &record, Some(held.version.clone()));
        let _written = put.map(|put| self.home.store.write(&Change::of(why, put)));
    }

    /// Frees the target, unless another process has taken over the lock.
    pub(super) fn give_back(&self, lock: &Lock) -> Result<(), LedgerError> {
        let record = lock.standing.record();
        lock.standing.over();
        let (view, version) = (record.view.clone(), record.version.clone());
        drop(record);
        if self.free(&lock.target, &view, &version)? {
            return Ok(());
        }
        // A renewal with a lost response may have landed.
        self.refresh()?;
        match self.still_holds(lock) {
            Ok(()) => {
                let version = lock.standing.record().version.clone();
                self.free(&lock.target, &view, &version).map(drop)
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
    pub fn unlock(&self, id: &ApprovalId) -> Result<Held, LedgerError> {
        self.refresh()?;
        let found = || {
            let found = self.lock_records()?.into_iter().find(|(_, lock, _)| lock.id == *id);
            found.ok_or_else(|| LedgerError::NoLock(id.clone()))
        };
        let (target, lock, version) = found()?;
        let (_nobody_else, version) = match self.home.store.liveness() {
            Liveness::Held(holds) => match self.present(holds, &target)? {
                Some(presence) => (Some(presence), version),
                None => return Err(held(&target, &lock, Life::Alive)),
            },
            Liveness::Leased(own) => match self.watch(&target, &lock, own)? {
                Watched::Gone(version) => (None, version),
                Watched::Alive => return Err(held(&target, &lock, Life::Alive)),
                // It was released, or its holder stopped midway after the user decided to unlock.
                Watched::Changed => {
                    let (target, lock, _) = found()?;
                    return Err(held(&target, &lock, Life::Gone));
                }
            },
        };
        // Record the outcome of a stored receipt while the target is still locked.
        if let Some(found) = self.plan_record(&lock.plan)? {
            self.concluded(found)?;
        }
        if !self.free(&target, &lock, &version)? {
            return Err(LedgerError::Contended(record::lock(&target)));
        }
        Ok(Held { target, lock, life: Life::Gone })
    }

    /// Frees the target if its lock record has this version. Returns whether it did.
    fn free(
        &self,
        target: &TargetKey,
        lock: &LockView,
        version: &Version,
    ) -> Result<bool, LedgerError> {
        let name = record::lock(target);
        let free = LockRecord::free(target.clone(), &lock.id);
        let put = self.put(name, &free, Some(version.clone()))?;
        let why = format!("Give the lock of {target} back\n\n{}", by(lock));
        match self.home.store.write(&Change::of(why, put)) {
            Ok(_) => Ok(true),
            Err(StoreError::Conflict(_)) => Ok(false),
            Err(error) => Err(self.failed(error)),
        }
    }
}
