//! Gives each part of a merge that the check has refused its outcome, and a way on.

use countersign_change::request::{RequestError, protected_tip};
use countersign_gate::Refusal;
use countersign_gate::request::{ExaminedPlan, PlanObjection};
use countersign_manifest::document::receipt::Outcome;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::shell_quote;

use super::ended::{CORRECT_IT, hint_if_ended};
use super::merged::{CheckedMerge, MergeJob};
use super::queue::Retry;
use crate::Session;
use crate::check::PullRequestCheck;
use crate::outstanding::{TargetOutcome, TargetState, is_written_after_merge, new_plan_hint};
use crate::pull_requests::merged_records;
use crate::targets::order::target_name;

impl MergeJob<'_> {
    /// Whether no signature can make a refused plan pass.
    fn is_past_signing(&self, refused: &ExaminedPlan) -> Result<bool, RequestError> {
        let refusals = refused.checks().map(|checks| checks.refusals()).unwrap_or_default();
        if refusals.iter().any(is_outdated_trust) {
            return Ok(true);
        }
        Ok(self.trusted.config.keeps_records_in_refs()
            && is_refused_only_by(refused, Refusal::awaits_approvals)
            && !self.takes_late_decisions()?)
    }

    /// However often this job runs, it has the trust.json from before its merge. So it takes late
    /// decisions only while that is the newest.
    pub(super) fn takes_late_decisions(&self) -> Result<bool, RequestError> {
        let Some(tip) = protected_tip(self.tree)? else { return Ok(true) };
        merged_records::has_same_trust(self.tree, self.base, &tip)
    }

    /// Notes a plan that the check has refused.
    pub(super) fn add_refused(
        &self,
        refused: &ExaminedPlan,
        checked: &PullRequestCheck,
        merge: &mut CheckedMerge,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        let (name, Some(plan)) = (refused.name(), refused.plan()) else { return Ok(()) };
        let target = target_name(&plan.document().proposal);
        let mut outcome = TargetOutcome::new(target, name, TargetState::Failed);
        if let Some(error) = checked.errors_of(refused).first() {
            outcome = outcome.because_of(error);
        }
        let mut retry = Retry::MayHelp;
        let end = self.outcome_of(plan, session);
        if end == Some(Outcome::Applied) && !refused.is_applied() {
            // The plan is that of an earlier merge, and its approvals are used.
            retry = Retry::IsUseless;
            outcome.next = vec![self.revert_or_keep_hint()];
            merge.new_plan_hints.insert(self.revert_or_keep_hint());
        } else if let Some(ended) = end.and_then(|end| hint_if_ended(name, end)) {
            retry = Retry::IsUseless;
            let hint = format!("{ended}: see `countersign status plans/{}`", shell_quote(name));
            merge.new_plan_hints.insert(hint);
            outcome.causes = vec![ended];
            outcome.next = vec![CORRECT_IT.to_owned()];
        } else if self.is_past_signing(refused)?
            && is_written_after_merge(plan.document(), &self.trusted.config)
        {
            retry = Retry::IsUseless;
            let hint = new_plan_hint(plan.document(), &self.own_merge()?);
            merge.new_plan_hints.insert(hint.clone());
            outcome.next = vec![hint];
            outcome.needs_new_plan = true;
        } else if is_refused_only_by(refused, Refusal::awaits_approvals) {
            outcome.state = TargetState::Waiting;
            outcome.next = vec!["an approver approves the pull request again".to_owned()];
        }
        merge.queue.block(plan.document(), retry);
        merge.queue.report(outcome);
        Ok(())
    }

    /// Notes the root modules and stacks that were merged without a plan.
    pub(super) fn add_unplanned(&self, targets: &[String], merge: &mut CheckedMerge) {
        for target in targets {
            let mut outcome = TargetOutcome::new(target.clone(), "", TargetState::Failed);
            outcome.causes = vec!["its edits were merged without a plan".to_owned()];
            outcome.next = vec![self.revert_or_keep_hint()];
            outcome.needs_new_plan = true;
            merge.queue.report(outcome);
            merge.queue.block_target(target.clone(), Retry::IsUseless);
        }
    }
}

/// Whether an apply has used a newer trust.json than that of the check.
pub(super) fn is_outdated_trust(refusal: &Refusal) -> bool {
    matches!(refusal, Refusal::TrustRolledBack { .. })
}

pub(super) fn has_only_outdated_trust(plan: &ExaminedPlan) -> bool {
    is_refused_only_by(plan, is_outdated_trust)
}

pub(super) fn is_refused_only_by(plan: &ExaminedPlan, is_meant: impl Fn(&Refusal) -> bool) -> bool {
    !plan.passes()
        && plan.objections().iter().all(
            |objection| matches!(objection, PlanObjection::Refused(refusal) if is_meant(refusal)),
        )
}
