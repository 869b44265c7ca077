//! Ends an attempt: stores its receipt, closes it and releases the lock, all in one change.

use countersign_core::document::ids::Digest;
use countersign_core::document::statement::{ApprovalId, Statement};
use countersign_core::instant::Instant;
use countersign_manifest::document::receipt::{Outcome, Receipt};

use crate::error::LedgerError;
use crate::lock::{Lock, LockView, lock_trailers};
use crate::receipt_chain::parse_receipt;
use crate::record::{self, ApplyAttempt, AttemptState, LockRecord, PlanRecord};
use crate::rollback_guard::GuardUpdate;
use crate::spend::Spent;
use crate::store::{BranchUpdate, Change, Put, StoreError};
use crate::{Ledger, MAX_TRIES};

impl Ledger {
    /// Ends an attempt with its receipt (the signed envelope) and returns the payload's digest. The
    /// attempt is finished if everything was written, and resumable otherwise. The lock is released
    /// unless the plan may be partially applied. `along` is pushed atomically with this change: if
    /// it is rejected, nothing is recorded.
    ///
    /// # Errors
    /// [`LedgerError::Receipt`] or [`LedgerError::ReceiptUnread`] if it is not the receipt of this
    /// attempt or does not continue the chain; [`LedgerError::Lost`], [`LedgerError::Branch`],
    /// [`LedgerError::Unusable`]. The attempt then stays open and can be resumed.
    pub fn finish(
        &self,
        mut spent: Spent,
        envelope: &[u8],
        along: Option<BranchUpdate>,
    ) -> Result<Digest, LedgerError> {
        if spent.ledger != *self.id() {
            return Err(LedgerError::Mismatch);
        }
        let (statement, digest) = parse_receipt(envelope)?;
        let outcome = statement.predicate.outcome;
        if outcome == Outcome::Abandoned {
            return Err(LedgerError::Receipt("an apply does not abandon itself"));
        }
        let state = AttemptState::from_outcome(outcome, digest);
        let apply_id = spent.apply_id().clone();
        let receipt = self.next_receipt(&spent.lock, &apply_id, envelope, &statement)?;
        self.end_attempt(&mut spent.lock, receipt, along, |record| {
            let last = record.rounds.last_mut();
            let Some(last) = last.filter(|round| round.apply_id == apply_id) else {
                return Err(LedgerError::Receipt("another attempt has started in the meantime"));
            };
            last.state = state.clone();
            Ok(())
        })?;
        Ok(digest)
    }

    /// Abandons an unfinished attempt, or the merge of an applied plan, at a person's request: stores the
    /// receipt, closes the attempt permanently and releases the lock.
    /// `apply_id` is 128 random bits and names the receipt.
    ///
    /// # Errors
    /// [`LedgerError::NothingBegun`]; else as [`Ledger::finish`].
    pub fn abandon(
        &self,
        mut lock: Lock,
        apply_id: &ApprovalId,
        envelope: &[u8],
        now: Instant,
    ) -> Result<Digest, LedgerError> {
        let (statement, digest) = parse_receipt(envelope)?;
        let outcome = statement.predicate.outcome;
        if outcome != Outcome::Abandoned {
            return Err(LedgerError::Receipt("its outcome is not that of an abandoned apply"));
        }
        let open = lock.records.plan.as_ref().and_then(|(record, _)| record.open_attempt());
        let is_unmerged = lock.early_apply().is_some_and(|early| early.plan == lock.plan);
        if open.is_none() && !is_unmerged {
            let plan = lock.plan;
            self.release(lock)?;
            return Err(LedgerError::NothingBegun(plan));
        }
        let receipt = self.next_receipt(&lock, apply_id, envelope, &statement)?;
        self.end_attempt(&mut lock, receipt, None, |record| {
            if record.open_attempt().is_none() && !is_unmerged {
                return Err(LedgerError::NothingBegun(record.plan));
            }
            record.abandon(apply_id, now, AttemptState::from_outcome(outcome, digest));
            Ok(())
        })?;
        Ok(digest)
    }

    /// Stores a receipt, then closes its attempt, then releases the lock unless the plan may be
    /// partially applied.
    fn end_attempt(
        &self,
        lock: &mut Lock,
        receipt: Put,
        along: Option<BranchUpdate>,
        ended: impl Fn(&mut PlanRecord) -> Result<(), LedgerError>,
    ) -> Result<(), LedgerError> {
        let name = record::plan(&lock.plan);
        lock.ensure_held()?;
        for _ in 0..MAX_TRIES {
            let Some((mut plan, version)) = lock.records.plan.clone() else {
                return Err(self.damaged(&name, "it is gone"));
            };
            ended(&mut plan)?;
            let mut held = lock.renewal.record();
            lock.renewal.stop();
            let view = lock.renewal.renewed(&held.view);
            let record = final_lock_record(lock, &view, &plan);
            let last =
                self.prepare_put(record::lock(&lock.target), &record, Some(held.version.clone()))?;
            let steps = vec![
                lock.applied.take().into_iter().chain([receipt.clone()]).collect(),
                vec![self.prepare_put(name.clone(), &plan, Some(version))?],
                vec![last],
            ];
            let change = Change {
                message: end_message(&view, lock, &plan),
                steps,
                branch_update: along.clone(),
            };
            match self.backend.store.write(&change) {
                Ok(versions) => {
                    held.version = versions.last().cloned().unwrap_or(held.version.clone());
                    let receipts =
                        lock.records.latest_receipt.as_ref().map_or(0, |newest| newest.number);
                    let receipts = Some((&lock.target, receipts.saturating_add(1)));
                    let news = GuardUpdate { receipts, plan: Some(&plan), trust: None };
                    // The write succeeded, even if updating the rollback guard fails.
                    let _only_remembered_elsewhere = self.update_rollback_guard(&news);
                    return Ok(());
                }
                Err(StoreError::Conflict(changed)) => {
                    drop(held);
                    self.refresh()?;
                    let found = self.plan_record(&lock.plan)?;
                    if found.as_ref().is_some_and(|(found, _)| *found == plan) {
                        // The receipt and the plan were written; only the lock conflicted.
                        return if record.held.is_none() {
                            self.release_if_held(lock)
                        } else {
                            Ok(())
                        };
                    }
                    if changed == receipt.name {
                        return Err(LedgerError::Receipt(
                            "another receipt of the target was stored meanwhile",
                        ));
                    }
                    self.reload_lock(lock)?;
                    lock.records.plan = found;
                }
                Err(error) => return Err(self.store_error(error)),
            }
        }
        Err(LedgerError::Contended(name))
    }

    /// Checks that a receipt continues the chain of the locked target, and builds its write.
    fn next_receipt(
        &self,
        lock: &Lock,
        apply_id: &ApprovalId,
        envelope: &[u8],
        statement: &Statement<Receipt>,
    ) -> Result<Put, LedgerError> {
        let Statement { plan, predicate } = statement;
        let target = (&predicate.environment, &predicate.target);
        if *plan != lock.plan || target != (&lock.target.environment, &lock.target.target) {
            return Err(LedgerError::Receipt("it belongs to another plan or target"));
        }
        if predicate.apply_id != *apply_id {
            return Err(LedgerError::Receipt("it belongs to another apply"));
        }
        let (number, previous) = lock
            .records
            .latest_receipt
            .as_ref()
            .map_or((0, String::new()), |newest| (newest.number, newest.digest.to_string()));
        if predicate.previous != previous {
            return Err(LedgerError::Receipt("it does not name the newest receipt of the target"));
        }
        let name = record::receipt(&lock.target, number.saturating_add(1));
        Ok(Put { name, bytes: envelope.to_vec(), expected: None })
    }
}

/// The lock record after an attempt ends: free, unless the plan may be partially applied.
fn final_lock_record(lock: &Lock, view: &LockView, plan: &PlanRecord) -> LockRecord {
    let state = plan.rounds.last().map(|round| &round.state);
    if !state.is_some_and(AttemptState::may_be_partial) {
        return LockRecord::free(lock.target.clone(), &lock.id);
    }
    let left = match state {
        // In-flight requests may still land, so a resume must wait out the lease as after a crash.
        Some(AttemptState::Stopped { outcome: Outcome::Indeterminate, .. }) => None,
        Some(_) | None => view.ended(),
    };
    LockRecord::held(lock.target.clone(), left.unwrap_or_else(|| view.clone()))
}

/// The history message for the end of an attempt.
fn end_message(view: &LockView, lock: &Lock, plan: &PlanRecord) -> String {
    let Some(ApplyAttempt { apply_id, state, .. }) = plan.rounds.last() else {
        return String::new();
    };
    let (AttemptState::Finished { outcome, receipt } | AttemptState::Stopped { outcome, receipt }) =
        state
    else {
        return String::new();
    };
    format!(
        "Record plan {} on {} as {}\n\nApply: {apply_id}\nReceipt: {receipt}\n{}",
        lock.plan,
        lock.target,
        outcome.as_str(),
        lock_trailers(view)
    )
}
