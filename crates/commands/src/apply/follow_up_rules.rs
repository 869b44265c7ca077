//! The rules of a follow-up plan. The job of a merge has the rules from before that merge, but people
//! sign a follow-up under those of the protected branch, which may have changed since.

use std::rc::Rc;

use countersign_change::request::protected_tip;
use countersign_core::document::exit_code::Code;
use countersign_core::document::statement::{Approval, Decision};
use countersign_core::trust::principal::APPLIER;
use countersign_gate::{CheckedApproval, OfflineChecks};
use countersign_manifest::document::proposal::Proposal;
use countersign_project::files::Scratch;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::merged::MergeJob;
use super::{AppliedPlan, ApplyRequest};
use crate::Session;
use crate::ledger::selection::LedgerSelection;
use crate::rules::rule_history;
use crate::session::checkout;

/// The rules under which a follow-up is planned, checked and applied.
#[derive(Clone, Default)]
pub(super) enum FollowUpRules {
    /// Those of the job.
    #[default]
    OfMerge,
    /// Approved rules with another trust.json or other policies.
    Newer { trusted: Rc<Trusted>, folder: Rc<Scratch> },
}

/// Why the newest rules allow no follow-up of a merged plan.
pub(super) enum RulesObstacle {
    Unusable,
    OtherTarget,
    Revoked,
}

impl From<RulesObstacle> for WorkflowError {
    fn from(obstacle: RulesObstacle) -> Self {
        let message = match obstacle {
            RulesObstacle::Unusable => {
                "the configuration of the protected branch is not valid, or not approved"
            }
            RulesObstacle::OtherTarget => {
                "the target, its ledger or the applier's keys have changed since the merge"
            }
            RulesObstacle::Revoked => {
                "an approval of the merge, or a key of its signer, has been revoked or removed"
            }
        };
        Self::new(Code::PlanStale, message)
    }
}

impl FollowUpRules {
    pub(super) fn trusted<'r>(&'r self, job: &MergeJob<'r>) -> &'r Trusted {
        match self {
            Self::OfMerge => job.trusted,
            Self::Newer { trusted, .. } => trusted,
        }
    }

    /// Calls `work` with a session that has these rules.
    pub(super) fn within<T>(
        &self,
        session: &mut Session<'_>,
        work: impl FnOnce(&mut Session<'_>) -> T,
    ) -> T {
        match self {
            Self::OfMerge => work(session),
            Self::Newer { folder, .. } => work(&mut session.with_rules(folder.path())),
        }
    }

    pub(super) fn apply(
        &self,
        request: &ApplyRequest,
        job: &MergeJob<'_>,
        session: &mut Session<'_>,
    ) -> Result<AppliedPlan, WorkflowError> {
        let done = self.within(session, |session| super::apply(request, session))?;
        if matches!(self, Self::Newer { .. }) {
            // That session has opened the ledger for itself.
            let receipt = &done.applied.receipt;
            let ledger = LedgerSelection::of(&receipt.environment, &receipt.target);
            ledger.open(job.trusted, session)?.refresh()?;
        }
        Ok(done)
    }
}

/// The approvals of a merged plan. Expired ones are among them, because a follow-up outlives those.
pub(super) fn approvals_of(merged: &OfflineChecks) -> Vec<Approval> {
    let decisions = merged.approvals().iter().filter_map(CheckedApproval::statement);
    decisions.filter(|signed| signed.decision == Decision::Approve).cloned().collect()
}

impl MergeJob<'_> {
    /// The rules for a follow-up of a merged plan, which has these `approvals` under the rules of its merge.
    pub(super) fn follow_up_rules(
        &self,
        Proposal { environment, target, .. }: &Proposal,
        approvals: &[Approval],
        session: &mut Session<'_>,
    ) -> Result<Result<FollowUpRules, RulesObstacle>, WorkflowError> {
        let Self { tree, trusted: own, .. } = *self;
        let Some(tip) = protected_tip(tree)? else { return Ok(Err(RulesObstacle::Unusable)) };
        let folder = checkout::extract_rules(tree, &tip, session)?;
        let Ok(newest) = Trusted::load(folder.path()) else {
            return Ok(Err(RulesObstacle::Unusable));
        };
        if own.config.target(environment, target).ok()
            != newest.config.target(environment, target).ok()
            || own.config.ledger_of(environment, target)
                != newest.config.ledger_of(environment, target)
            || own.root.keys_of_role(APPLIER) != newest.root.keys_of_role(APPLIER)
        {
            return Ok(Err(RulesObstacle::OtherTarget));
        }
        if newest.root == own.root && newest.bundle.digest() == own.bundle.digest() {
            return Ok(Ok(FollowUpRules::OfMerge));
        }

        // Planning runs the merged code, which a stolen key may have signed.
        for approval in approvals {
            let keys = newest.root.keys_of(&approval.principal);
            if newest.root.is_revoked_approval(&approval.approval_id)
                || own.root.keys_of(&approval.principal).iter().any(|key| !keys.contains(key))
            {
                return Ok(Err(RulesObstacle::Revoked));
            }
        }
        let since = self.rules_since.map(|name| tree.base(Some(name))).transpose()?;
        if rule_history::ensure_approved(tree, &tip, since.as_ref(), session).is_err() {
            return Ok(Err(RulesObstacle::Unusable));
        }
        Ok(Ok(FollowUpRules::Newer { trusted: Rc::new(newest), folder: Rc::new(folder) }))
    }
}
