//! What a job that runs again does about a plan whose apply is over, and has failed. It writes nothing.

use countersign_core::document::exit_code::Code;
use countersign_manifest::document::receipt::Outcome;
use countersign_plan::Plan;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::shell_quote;

use super::decide::SignedPlan;
use super::merged::{CheckedMerge, MergeJob};
use super::queue::Retry;
use crate::Session;
use crate::outstanding::{
    ProtectedBranch, Supersession, TargetOutcome, TargetState, superseded_message,
};
use crate::targets::connect::{self, ConnectOptions};
use crate::targets::order::target_name;

/// The way on for a rollout that may only be slow.
pub(super) const IF_READY_LATER: &str =
    "if it becomes ready by itself, run this job again, which then applies what comes after it";
pub(super) const CORRECT_IT: &str = "correct it in a new pull request";

impl MergeJob<'_> {
    /// Reports a plan whose current apply has had this `end`. The plans after it go on only if it has become
    /// ready as it was signed: a correction leaves the cause in them.
    pub(super) fn review_ended(
        &self,
        signed: &SignedPlan<'_>,
        end: Outcome,
        branch: &ProtectedBranch,
        merge: &mut CheckedMerge,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        let (name, merged) = (signed.examined.name(), signed.merged.plan().document());
        let supersession = branch.supersession(merged, &self.own_merge()?, self.trusted, session);
        if matches!(supersession, Ok(Supersession::Whole { .. })) {
            merge.queue.block(merged, Retry::IsUseless);
            merge.skip(
                name,
                merged,
                TargetState::Superseded,
                format!("{}.", superseded_message(name)),
            );
            return Ok(());
        }
        let plan = signed.current().plan();
        // The revert of a part may be merged, and not yet applied.
        let is_still_wanted =
            matches!(supersession, Ok(Supersession::None | Supersession::OtherFields));
        let may_become_ready =
            is_still_wanted && end == Outcome::NotReady && self.is_of_cluster(plan);
        let readiness = may_become_ready.then(|| self.ensure_ready_as_written(plan, session));
        if matches!(readiness, Some(Ok(()))) {
            let line = format!(
                "plans/{} is done: it has become ready since its apply.",
                shell_quote(name)
            );
            merge.skip(name, merged, TargetState::Applied, line);
            return Ok(());
        }

        let code =
            if end == Outcome::NotReady { Code::AppliedNotReady } else { Code::NotApplyable };
        let mut error =
            WorkflowError::new(code, hint_if_ended(name, end).unwrap_or_default()).hint(CORRECT_IT);
        if let Some(Err(why)) = readiness {
            error = error.because(why.message()).hint(IF_READY_LATER);
        }
        if let Err(why) = supersession {
            error = error.because(why.message()).because_all(why.causes());
        }
        let failed = TargetOutcome {
            can_be_retried: may_become_ready,
            is_made_by_job: signed.examined.made_from().is_some(),
            ..TargetOutcome::new(target_name(&merged.proposal), name, TargetState::Failed)
        };
        merge.queue.report(failed.because_of(&error));
        merge.queue.block(merged, Retry::IsUseless);
        merge.refusal.get_or_insert(error);
        Ok(())
    }

    pub(super) fn is_of_cluster(&self, plan: &Plan) -> bool {
        let proposal = &plan.document().proposal;
        let target = self.trusted.config.target(&proposal.environment, &proposal.target);
        target.is_ok_and(|target| target.as_cluster().is_some())
    }

    fn ensure_ready_as_written(
        &self,
        plan: &Plan,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        let (document, project) = (plan.document(), session.project()?);
        let options =
            ConnectOptions { planned: Some(&document.effect), ..ConnectOptions::default() };
        let target =
            connect::open_target(&document.proposal, options, (&project, self.trusted), session)?;
        target.identify()?;
        target
            .ensure_ready_as_written(plan)
            .map_err(|why| WorkflowError::new(Code::AppliedNotReady, why))
    }
}

/// Says that a plan cannot be resumed, if its apply is over and has failed.
pub(super) fn hint_if_ended(name: &str, outcome: Outcome) -> Option<String> {
    let what = match outcome {
        Outcome::NotReady => "was written, and did not become ready",
        Outcome::RolledBack => "failed, and was rolled back",
        Outcome::Abandoned => "was given up or superseded",
        Outcome::Applied | Outcome::FailedClean | Outcome::Partial | Outcome::Indeterminate => {
            return None;
        }
    };
    Some(format!("plans/{} {what}, so there is nothing to resume", shell_quote(name)))
}
