//! Recovers an apply that died after storing its receipt but before closing its attempt. The
//! attempt takes the receipt's outcome, so there is no resume and no second receipt.

use countersign_core::document::ids::Digest;
use countersign_core::document::statement::ApprovalId;
use countersign_manifest::document::receipt::{Outcome, Receipt};

use crate::Ledger;
use crate::error::LedgerError;
use crate::lock::{Holder, Lock};
use crate::receipt_chain::StoredReceipt;
use crate::record::{self, ApplyAttempt, AttemptState, PlanRecord, TargetKey};
use crate::rollback_guard::GuardUpdate;
use crate::store::{Change, StoreError, Version};

impl Ledger {
    /// Closes a plan's last attempt if its receipt is already stored, and returns that receipt.
    /// Returns `None` without writing if there is no attempt or it still has to be resumed. `id` is
    /// 128 random bits and names the lock that this takes.
    ///
    /// # Errors
    /// [`LedgerError::Held`] while the attempt's process is alive; otherwise as [`Ledger::lock`].
    pub fn conclude(
        &self,
        target: &TargetKey,
        plan: Digest,
        id: ApprovalId,
        holder: Holder,
    ) -> Result<Option<StoredReceipt>, LedgerError> {
        let Some((record, _)) = self.plan_record(&plan)? else { return Ok(None) };
        if self.unrecorded_receipt(&record)?.is_none() {
            return Ok(None);
        }
        let mut lock = self.lock(target, plan, id, holder, true)?;
        let receipt = lock.concluded.take();
        self.release(lock)?;
        Ok(receipt)
    }

    /// Like [`Ledger::conclude`], for a newly acquired lock whose previous holder may have died.
    pub(super) fn conclude_locked(&self, lock: &mut Lock) -> Result<(), LedgerError> {
        let Some(found) = lock.records.plan.take() else { return Ok(()) };
        let (found, receipt) = self.conclude_from_receipt(found)?;
        (lock.records.plan, lock.concluded) = (Some(found), receipt);
        Ok(())
    }

    /// Closes the last attempt if its receipt is stored. Returns the plan's record and the receipt.
    pub(super) fn conclude_from_receipt(
        &self,
        (mut record, version): (PlanRecord, Version),
    ) -> Result<((PlanRecord, Version), Option<StoredReceipt>), LedgerError> {
        let Some(stored) = self.unrecorded_receipt(&record)? else {
            return Ok(((record, version), None));
        };
        let Receipt { apply_id, outcome, finished_at, .. } = &stored.statement.predicate;
        let state = AttemptState::from_outcome(*outcome, stored.digest);
        match (outcome, record.rounds.last_mut()) {
            (Outcome::Abandoned, _) => record.abandon(apply_id, *finished_at, state),
            (_, Some(last)) => last.state = state,
            (_, None) => {}
        }
        let name = record::plan(&record.plan);
        let put = self.prepare_put(name.clone(), &record, Some(version))?;
        let why = format!(
            "End an apply of plan {} by its receipt\n\nApply: {apply_id}\nReceipt: {}\n",
            record.plan, stored.digest
        );
        let version = match self.backend.store.write(&Change::single(why, put)) {
            Ok(versions) => versions.into_iter().next(),
            Err(StoreError::Conflict(name)) => return Err(LedgerError::Contended(name)),
            Err(error) => return Err(self.store_error(error)),
        };
        let version = version.ok_or_else(|| self.damaged(&name, "its store gave no version"))?;
        let receipts = Some((&record.target, stored.number));
        // The write succeeded, even if updating the rollback guard fails.
        let _only_remembered_elsewhere =
            self.update_rollback_guard(&GuardUpdate { receipts, plan: Some(&record), trust: None });
        Ok(((record, version), Some(stored)))
    }
}

impl PlanRecord {
    /// Permanently closes the open attempt, recording its abandonment as attempt `apply_id`.
    pub(super) fn abandon(
        &mut self,
        apply_id: &ApprovalId,
        at: countersign_core::instant::Instant,
        state: AttemptState,
    ) {
        let Some(last) = self.rounds.last_mut() else { return };
        // An attempt that has finished keeps its receipt.
        if last.state.is_open() {
            last.state = AttemptState::Resumed;
        }
        let (approvals, branch) = (last.approvals.clone(), last.branch.clone());
        let apply_id = apply_id.clone();
        self.rounds.push(ApplyAttempt { apply_id, approvals, started_at: at, branch, state });
    }
}
