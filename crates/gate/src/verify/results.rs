//! What the offline checks have found, and the cleared plan that results if nothing is refused.

use std::collections::BTreeSet;
use std::sync::Arc;

use countersign_core::document::denial::Denial;
use countersign_core::document::ids::Label;
use countersign_core::document::statement::{Approval, Decision};
use countersign_core::instant::Instant;
use countersign_core::trust::quorum::{QuorumError, QuorumStatus};
use countersign_manifest::document::basis::Basis;
use countersign_manifest::document::planner::PlannerPredicate;
use countersign_manifest::document::receipt::Acceptance;
use countersign_plan::Plan;
use countersign_policy::verdict::Verdict;
use countersign_project::attestations::Attestations;
use countersign_project::trusted::Trusted;
use countersign_verify::change::Change;

use crate::approval::ApprovalError;
use crate::quorum::{Demands, count_quorum, quorum_class, raised_by};
use crate::refusal::{Refusal, Refusals};
use crate::submission::Submission;

/// The result of checking one approval file.
#[derive(Debug)]
pub struct CheckedApproval {
    /// Name of the file.
    pub name: String,
    /// The approval, or why it does not count.
    pub result: Result<Approval, ApprovalError>,
    /// The approval, if it is authentic but does not count.
    pub uncounted: Option<UncountedApproval>,
}

/// An authentic approval of this plan that does not count.
#[derive(Debug)]
pub enum UncountedApproval {
    /// Expired, spent, given under other policies or by the signer of an emergency, or without accepting
    /// a denial. It still withdraws the same person's earlier rejection.
    Lapsed(Approval),
    /// Dated in the future.
    FutureDated(Approval),
}

impl CheckedApproval {
    /// The authenticated statement, whether or not it counts.
    pub fn statement(&self) -> Option<&Approval> {
        match (&self.result, &self.uncounted) {
            (Ok(said), _)
            | (_, Some(UncountedApproval::Lapsed(said) | UncountedApproval::FutureDated(said))) => {
                Some(said)
            }
            (Err(_), None) => None,
        }
    }

    fn lapsed(&self) -> Option<&Approval> {
        match &self.uncounted {
            Some(UncountedApproval::Lapsed(said)) => Some(said),
            Some(UncountedApproval::FutureDated(_)) | None => None,
        }
    }
}

/// The results of the offline checks.
#[derive(Debug)]
pub struct OfflineChecks {
    pub(super) plan: Plan,
    pub(super) attestations: Attestations,
    pub(super) submission: Submission,
    pub(super) verdict: Option<Verdict>,
    /// What each approval must accept.
    pub(super) denials: Vec<Denial>,
    pub(super) approvals: Vec<CheckedApproval>,
    /// The valid approvals of emergencies' signers, or the one use of a standing approval.
    pub(super) exceptions: Vec<Approval>,
    pub(super) emergency_signers: BTreeSet<Label>,
    pub(super) quorum: Option<QuorumStatus>,
    pub(super) basis: Option<Basis>,
    pub(super) refusals: Vec<Refusal>,
    pub(super) planned: Option<PlannerPredicate>,
    pub(super) trust: (u64, countersign_core::document::ids::Digest),
}

/// A plan that passed all offline checks.
#[derive(Debug)]
pub struct ClearedPlan {
    pub(crate) plan: Plan,
    pub(crate) verdict: Verdict,
    pub(crate) quorum: QuorumStatus,
    pub(crate) basis: Option<Basis>,
    pub(crate) accepted: Option<Acceptance>,
    /// The approvals that count toward the quorum.
    pub(crate) counted: Vec<Approval>,
    /// Valid approvals beyond the quorum. They are spent too, as each was given for this apply.
    pub(crate) surplus: Vec<Approval>,
    /// Whether the check of a merge has compared its diffs with Git.
    pub(crate) is_merged: bool,
    pub(crate) trust: (u64, countersign_core::document::ids::Digest),
}

impl ClearedPlan {
    /// The plan.
    pub fn plan(&self) -> &Plan {
        &self.plan
    }

    /// Who approved.
    pub fn quorum(&self) -> &QuorumStatus {
        &self.quorum
    }

    /// What allows the apply, if not the usual quorum.
    pub fn basis(&self) -> Option<&Basis> {
        self.basis.as_ref()
    }
}

impl OfflineChecks {
    /// The plan.
    pub fn plan(&self) -> &Plan {
        &self.plan
    }

    /// The change that this is, or that lists this very plan.
    pub fn change(&self) -> Option<&Arc<Change>> {
        let (digest, environment) =
            (self.plan.digest(), &self.plan.document().proposal.environment);
        let listing = self.attestations.change.as_ref();
        self.plan.as_change().or(listing.filter(|change| change.has_plan(digest, environment)))
    }

    /// The statements that were checked.
    pub fn attestations(&self) -> &Attestations {
        &self.attestations
    }

    /// How the plan came before the gate.
    pub fn submission(&self) -> &Submission {
        &self.submission
    }

    /// The policies' verdict, if they could be evaluated.
    pub fn verdict(&self) -> Option<&Verdict> {
        self.verdict.as_ref()
    }

    /// What each approval must accept. Empty if the plan has no denial, or one that is final.
    pub fn acceptable_denials(&self) -> &[Denial] {
        &self.denials
    }

    /// Who accepted the plan's denials, once their quorum is complete.
    pub fn acceptance(&self) -> Option<Acceptance> {
        let quorum = self.quorum.as_ref().filter(|quorum| quorum.missing.is_empty())?;
        let by = quorum.counted.iter().map(|counted| counted.principal.clone()).collect();
        // Standing and emergency approvals accept nothing.
        (!self.denials.is_empty() && self.basis.is_none())
            .then(|| Acceptance { by, denials: self.denials.clone() })
    }

    /// The result for each approval file.
    pub fn approvals(&self) -> &[CheckedApproval] {
        &self.approvals
    }

    /// The quorum status, if it could be computed.
    pub fn quorum(&self) -> Option<&QuorumStatus> {
        self.quorum.as_ref()
    }

    /// What takes the place of the usual quorum, if anything does.
    pub fn basis(&self) -> Option<&Basis> {
        self.basis.as_ref()
    }

    /// Whether a person has signed an emergency approval of the plan, valid or not.
    pub fn is_emergency_signer(&self, person: &Label) -> bool {
        self.emergency_signers.contains(person)
    }

    /// The valid approvals, without those of people who have signed an emergency.
    pub fn ordinary_approvals(&self) -> impl Iterator<Item = &Approval> {
        valid_approvals(&self.approvals).filter(|said| said.decision == Decision::Approve)
    }

    /// The approvals that an apply would spend.
    pub fn spendable(&self) -> impl Iterator<Item = &Approval> {
        let valid = valid_approvals(&self.approvals).chain(&self.exceptions);
        valid.filter(|said| said.decision == Decision::Approve)
    }

    /// All refusals, in the order of the checks.
    pub fn refusals(&self) -> &[Refusal] {
        &self.refusals
    }

    /// The quorum status that one more approval would produce.
    ///
    /// # Errors
    /// [`QuorumError`].
    pub fn count_with(
        &self,
        trusted: &Trusted,
        more: &Approval,
    ) -> Result<QuorumStatus, QuorumError> {
        let valid = valid_approvals(&self.approvals);
        let statements: Vec<Approval> = valid.chain([more]).cloned().collect();
        self.count_among(trusted, &statements, &lapsed_approvals(&self.approvals))
    }

    /// Whether an approval would count in place of the others. The check of a pull request may find
    /// that those are by its authors.
    pub fn would_count_alone(&self, trusted: &Trusted, approval: &Approval) -> bool {
        self.count_among(trusted, std::slice::from_ref(approval), &[])
            .is_ok_and(|status| !status.counted.is_empty())
    }

    fn count_among(
        &self,
        trusted: &Trusted,
        valid: &[Approval],
        lapsed: &[Approval],
    ) -> Result<QuorumStatus, QuorumError> {
        let (plan, planned) = (&self.plan, self.planned.as_ref());
        let raised = raised_by(self.verdict.as_ref());
        let demands = Demands { class: quorum_class(plan), raised, denials: &self.denials };
        count_quorum(plan, planned, &demands, trusted, &self.submission, (valid, lapsed))
    }

    /// The planner's statement, if the planner signed it.
    pub fn planner_statement(&self) -> Option<&PlannerPredicate> {
        self.planned.as_ref()
    }

    /// The earliest expiry among the counted approvals, if there are any.
    pub fn expires_at(&self) -> Option<Instant> {
        let standing = self.quorum.as_ref()?;
        self.spendable()
            .filter(|approval| is_counted(standing, approval))
            .map(|approval| approval.expires_at)
            .min()
    }

    /// Returns the cleared plan if there are no refusals.
    ///
    /// # Errors
    /// All [`Refusals`].
    pub fn into_cleared(self) -> Result<ClearedPlan, Refusals> {
        let approvals: Vec<Approval> = self.spendable().cloned().collect();
        let accepted = self.acceptance();
        let is_merged = matches!(self.submission, Submission::Merged { .. })
            || self.submission.made_from().is_some();
        let Self { plan, verdict, quorum: standing, basis, refusals, trust, .. } = self;
        if let Some(refused) = Refusals::from_vec(refusals) {
            return Err(refused);
        }
        // A missing verdict or quorum status always comes with a refusal.
        let (Some(verdict), Some(standing)) = (verdict, standing) else {
            return Err(Refusal::Incomplete(vec!["verification did not finish".to_owned()]).into());
        };
        let (counted, surplus) =
            approvals.into_iter().partition(|approval| is_counted(&standing, approval));
        Ok(ClearedPlan {
            plan,
            verdict,
            quorum: standing,
            basis,
            accepted,
            counted,
            surplus,
            is_merged,
            trust,
        })
    }
}

pub(super) fn valid_approvals(approvals: &[CheckedApproval]) -> impl Iterator<Item = &Approval> {
    approvals.iter().filter_map(|weighed| weighed.result.as_ref().ok())
}

pub(super) fn lapsed_approvals(approvals: &[CheckedApproval]) -> Vec<Approval> {
    approvals.iter().filter_map(CheckedApproval::lapsed).cloned().collect()
}

/// Whether an approval counts toward the quorum. The id alone is not enough: signers choose it.
fn is_counted(quorum: &QuorumStatus, approval: &Approval) -> bool {
    let same = (&approval.approval_id, &approval.principal);
    quorum.counted.iter().any(|counted| (&counted.approval, &counted.principal) == same)
}
