//! Combines a plan with its verdict and approvals into a review page.

use std::collections::BTreeSet;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::Label;
use countersign_core::document::statement::Decision;
use countersign_core::error_chain;
use countersign_core::trust::quorum::QuorumStatus;
use countersign_gate::{CheckedApproval, OfflineChecks, Refusal};
use countersign_manifest::document::basis::Basis;
use countersign_manifest::document::planner::PlannerPredicate;
use countersign_project::trusted::Trusted;
use countersign_review::approvals::{DecisionReason, IgnoredApproval};
use countersign_review::html::PolicySources;
use countersign_review::{ApprovalsView, Page};

use super::unrendered::render_note;
use crate::Context;

/// Owns the data that a page borrows.
pub struct PageData<'e> {
    examined: &'e OfflineChecks,
    quorum: Option<QuorumStatus>,
    set_aside: Vec<IgnoredApproval>,
    reasons: Vec<DecisionReason>,
    notes: Vec<String>,
}

impl<'e> PageData<'e> {
    /// Prepares what a page shows of these checks.
    pub fn new(examined: &'e OfflineChecks) -> Self {
        let aside = |weighed: &CheckedApproval| {
            let because = weighed.result.as_ref().err()?.to_string();
            Some(IgnoredApproval { file: weighed.name.clone(), because })
        };
        let set_aside = examined.approvals().iter().filter_map(aside).collect();
        let mut notes =
            [examined.plan().risk_notes(), &provenance(examined), &basis(examined)].concat();
        notes.extend(quorum_fault(examined).map(unapprovable_note));
        Self {
            examined,
            quorum: examined.quorum().cloned(),
            set_aside,
            reasons: reasons(examined),
            notes,
        }
    }

    /// For whoever reads the whole plan: also says what the project's files tell about it.
    pub fn for_review(examined: &'e OfflineChecks, context: &Context) -> Self {
        let mut data = Self::new(examined);
        data.notes.extend(render_note(examined.plan().document(), context));
        data.notes.extend(super::order::order_note(examined.plan().document(), context));
        data
    }

    /// Also counts the people who reject the plan's whole pull request.
    #[must_use]
    pub fn rejected_by(mut self, people: &BTreeSet<Label>) -> Self {
        if let Some(quorum) = &mut self.quorum {
            let of_plan = BTreeSet::from_iter(quorum.rejected.drain(..));
            quorum.rejected.extend(&of_plan | people);
        }
        self
    }

    /// Calls `show` with the page. `place` is the plan's path.
    pub fn with_page<T>(&self, place: Option<&str>, show: impl FnOnce(&Page<'_>) -> T) -> T {
        let standing = self.approval_status();
        show(&self.page(standing.as_ref(), place))
    }

    /// Whether it passes under `sign-from` or an auto-approval rule, so that nobody has signed it.
    fn is_unsigned(&self) -> bool {
        matches!(self.examined.basis(), Some(Basis::Unsigned(_) | Basis::Standing(_)))
    }

    /// The approval status, if the quorum could be evaluated.
    pub fn approval_status(&self) -> Option<ApprovalsView<'_>> {
        // The count of an unsigned plan is only for the ledger.
        self.quorum.as_ref().filter(|_| !self.is_unsigned()).map(|standing| ApprovalsView {
            standing,
            expires: self.examined.expires_at(),
            ignored: &self.set_aside,
            reasons: &self.reasons,
        })
    }

    /// Builds the page from the result of [`Self::approval_status`]. `place` is the plan's path.
    pub fn page<'p>(
        &'p self,
        standing: Option<&'p ApprovalsView<'p>>,
        place: Option<&'p str>,
    ) -> Page<'p> {
        let plan = self.examined.plan();
        Page {
            plan: plan.document(),
            change: plan.as_change().map(AsRef::as_ref),
            digest: plan.digest(),
            assessments: plan.assessments(),
            verdict: self.examined.verdict(),
            approvals: standing,
            folder: place.filter(|_| !self.is_unsigned() && quorum_fault(self.examined).is_none()),
            in_pull_request: false,
            draft: None,
            notes: &self.notes,
        }
    }
}

/// The reason why the quorum cannot be counted, if there is one.
fn quorum_fault(examined: &OfflineChecks) -> Option<&Refusal> {
    examined.refusals().iter().find(|refusal| matches!(refusal, Refusal::Quorum(_)))
}

/// Takes the place of the next step, where no approval can help.
pub(crate) fn unapprovable_note(refusal: &Refusal) -> String {
    let cause = error_chain::to_line(refusal);
    format!("It cannot be approved: {cause}. Next: {}.", refusal.hint())
}

/// Describes the model's input, if the plan came from `countersign ask`.
fn provenance(examined: &OfflineChecks) -> Vec<String> {
    let asked = examined.planner_statement().filter(|planned| !planned.evidence_digest.is_empty());
    let said = asked.map(|planned| {
        let PlannerPredicate { model, evidence_digest, prompt_digest, input_digest, .. } = planned;
        format!(
            "Proposed by {model}, which read evidence sha256 {evidence_digest}; request sha256 {prompt_digest}, answer sha256 {input_digest}."
        )
    });
    said.into_iter().collect()
}

/// Says what takes the place of the usual quorum, if anything does.
fn basis(examined: &OfflineChecks) -> Vec<String> {
    let note = examined.basis().map(|basis| match basis {
        Basis::Standing(used) => format!("Auto-approval rule {} covers this change.", used.name),
        Basis::Unsigned(_) => "Not signed: this change is below `sign-from`.".to_owned(),
        Basis::Emergency(emergency) => format!(
            "EMERGENCY: {} approved alone. The usual quorum must review it by {}.",
            emergency.signer, emergency.review_by
        ),
    });
    note.into_iter().collect()
}

/// Calls `show` with the plan's page, including its verdict and approvals.
pub fn with_page<T>(
    examined: &OfflineChecks,
    place: Option<&str>,
    show: impl FnOnce(&Page<'_>) -> T,
) -> T {
    PageData::new(examined).with_page(place, show)
}

/// The policy sources, for pages that show the rules behind a verdict.
pub fn rule_texts(trusted: &Trusted) -> PolicySources {
    trusted.bundle.files().iter().map(|file| (file.name(), file.text.clone())).collect_map()
}

/// The non-empty reasons of the approvals and rejections that count.
fn reasons(examined: &OfflineChecks) -> Vec<DecisionReason> {
    let Some(standing) = examined.quorum() else { return Vec::new() };
    let valid = examined.approvals().iter().filter_map(|weighed| weighed.result.as_ref().ok());
    let rejections = valid.filter(|said| said.decision == Decision::Reject);
    let counts = examined.spendable().chain(rejections).filter(|said| match said.decision {
        Decision::Approve => standing.counted.iter().any(|one| one.approval == said.approval_id),
        Decision::Reject => standing.rejected.contains(&said.principal),
    });
    let given = counts.filter(|said| !said.reason.trim().is_empty()).map(|said| DecisionReason {
        principal: said.principal.clone(),
        decision: said.decision,
        reason: said.reason.clone(),
    });
    given.collect()
}
