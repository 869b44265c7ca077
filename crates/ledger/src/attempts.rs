//! Reads the recorded apply attempts of a plan, and whether they have spent an approval.

use countersign_core::document::ids::Digest;
use countersign_core::document::statement::ApprovalId;
use countersign_manifest::document::receipt::Outcome;

use crate::Ledger;
use crate::error::LedgerError;
use crate::lock::Lock;
use crate::record::{self, ApplyAttempt, AttemptState, Claim, PlanRecord};
use crate::store::{Name, StoredRecord, Version};

/// Whether an approval can still be used for a plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ApprovalUse {
    /// It has not been spent.
    Unspent,
    /// It was spent by an unfinished attempt of this plan, and still counts for a resume.
    Resumable {
        /// The attempt.
        apply_id: ApprovalId,
    },
    /// It can no longer be used.
    Spent {
        /// The plan that spent or claimed it.
        plan: Digest,
    },
}

impl Lock {
    /// Whether the attempts of this lock's plan have spent an approval. Claims by other plans are
    /// only detected when it is spent.
    pub fn approval_use(&self, approval: &ApprovalId) -> ApprovalUse {
        let record = self.records.plan.as_ref().map(|(record, _)| record);
        record.map_or(ApprovalUse::Unspent, |record| approval_use_in(record, approval))
    }
}

impl Ledger {
    /// Whether an approval can still be used for a plan. Read-only.
    ///
    /// # Errors
    /// [`LedgerError::Damaged`], [`LedgerError::Unusable`].
    pub fn approval_use(
        &self,
        plan: Digest,
        approval: &ApprovalId,
    ) -> Result<ApprovalUse, LedgerError> {
        let names = [record::claim(approval), record::plan(&plan)];
        let found = self.backend.store.read(&names).map_err(|error| self.store_error(error))?;
        let [claim, of_plan] = &names;
        let mut found = found.into_iter();
        let claimed = self.decode_claim(claim, approval, found.next().flatten())?;
        let record = self.decode_plan_record(of_plan, &plan, found.next().flatten())?;
        if let Some(other) = claimed.filter(|claimed| *claimed != plan) {
            return Ok(ApprovalUse::Spent { plan: other });
        }
        let found =
            record.map_or(ApprovalUse::Unspent, |(record, _)| approval_use_in(&record, approval));
        if found != ApprovalUse::Unspent
            || claimed.is_none()
            || !self.is_listed_in_receipt(&plan, approval)?
        {
            return Ok(found);
        }
        // The plan claimed it and a receipt lists it, but the plan's record does not. Either it was
        // spent after the record was read, or the record is older than the receipt.
        match self.plan_record(&plan)?.map(|(record, _)| approval_use_in(&record, approval)) {
            Some(ApprovalUse::Unspent) | None => {
                Err(self
                    .damaged(&record::plan(&plan), "an approval that a receipt lists is not in it"))
            }
            Some(found) => Ok(found),
        }
    }

    /// All apply attempts of a plan, oldest first.
    ///
    /// # Errors
    /// [`LedgerError::Damaged`], [`LedgerError::Unusable`].
    pub fn attempts(&self, plan: Digest) -> Result<Vec<ApplyAttempt>, LedgerError> {
        Ok(self.plan_record(&plan)?.map(|(record, _)| record.rounds).unwrap_or_default())
    }

    /// How the latest apply of a plan ended; `None` unless it is known to have finished.
    pub fn outcome(&self, plan: Digest) -> Option<Outcome> {
        let AttemptState::Finished { outcome, .. } = self.attempts(plan).ok()?.pop()?.state else {
            return None;
        };
        Some(outcome)
    }

    /// The plan that has claimed an approval, if any.
    ///
    /// # Errors
    /// [`LedgerError::Damaged`], [`LedgerError::Unusable`].
    pub fn claimed_by(&self, approval: &ApprovalId) -> Result<Option<Digest>, LedgerError> {
        let name = record::claim(approval);
        let found = self.backend.read(&name).map_err(|error| self.store_error(error))?;
        self.decode_claim(&name, approval, found)
    }

    fn decode_claim(
        &self,
        name: &Name,
        approval: &ApprovalId,
        found: Option<StoredRecord>,
    ) -> Result<Option<Digest>, LedgerError> {
        match self.decode_record::<Claim>(name, found)? {
            Some((found, _)) if found.approval != *approval => Err(self.misplaced(name)),
            Some((found, _)) => Ok(Some(found.plan)),
            None => Ok(None),
        }
    }

    pub(super) fn plan_record(
        &self,
        plan: &Digest,
    ) -> Result<Option<(PlanRecord, Version)>, LedgerError> {
        let name = record::plan(plan);
        let found = self.backend.read(&name).map_err(|error| self.store_error(error))?;
        self.decode_plan_record(&name, plan, found)
    }

    /// Decodes the record of a plan and checks it against the rollback guard.
    pub(super) fn decode_plan_record(
        &self,
        name: &Name,
        plan: &Digest,
        found: Option<StoredRecord>,
    ) -> Result<Option<(PlanRecord, Version)>, LedgerError> {
        let found = self.decode_record::<PlanRecord>(name, found)?;
        if found.as_ref().is_some_and(|(found, _)| found.plan != *plan) {
            return Err(self.misplaced(name));
        }
        if let Some(memory) = &self.backend.rollback_guard {
            memory.check_plan(plan, found.as_ref().map(|(found, _)| found))?;
        }
        Ok(found)
    }
}

/// Refuses a plan with an unfinished attempt, unless `resume` is set or the attempt stopped before
/// its first write.
pub(super) fn ensure_not_in_progress(record: &PlanRecord, resume: bool) -> Result<(), LedgerError> {
    match record.open_attempt() {
        Some(open) if !resume && open.state.may_be_partial() => Err(LedgerError::Begun {
            plan: record.plan,
            apply_id: open.apply_id.clone(),
            started_at: open.started_at,
        }),
        Some(_) | None => Ok(()),
    }
}

/// An open attempt includes the approvals of those it resumes, so it alone decides what is
/// resumable.
pub(super) fn approval_use_in(record: &PlanRecord, approval: &ApprovalId) -> ApprovalUse {
    if let Some(open) = record.open_attempt().filter(|open| open.approvals.contains(approval)) {
        return ApprovalUse::Resumable { apply_id: open.apply_id.clone() };
    }
    if record.rounds.iter().any(|round| round.approvals.contains(approval)) {
        return ApprovalUse::Spent { plan: record.plan };
    }
    ApprovalUse::Unspent
}
