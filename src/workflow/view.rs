//! Combines a plan with its verdict and approvals into a review page.

use crate::document::statement::{Decision, Planned};
use crate::gate::{CheckedApproval, Examined, Trusted};
use crate::review::approvals::{Reason, SetAside};
use crate::review::html::RuleTexts;
use crate::review::{Page, StandingView};

/// Owns the data that a page borrows.
pub(crate) struct View<'e> {
    examined: &'e Examined,
    set_aside: Vec<SetAside>,
    reasons: Vec<Reason>,
    notes: Vec<String>,
}

impl<'e> View<'e> {
    pub(crate) fn of(examined: &'e Examined) -> Self {
        let aside = |weighed: &CheckedApproval| {
            let because = weighed.result.as_ref().err()?.to_string();
            Some(SetAside { file: weighed.name.clone(), because })
        };
        let set_aside = examined.approvals().iter().filter_map(aside).collect();
        Self { examined, set_aside, reasons: reasons(examined), notes: provenance(examined) }
    }

    /// The approval status, if the quorum could be evaluated.
    pub(crate) fn standing(&self) -> Option<StandingView<'_>> {
        self.examined.standing().map(|standing| StandingView {
            standing,
            expires: self.examined.expires_at(),
            set_aside: &self.set_aside,
            reasons: &self.reasons,
        })
    }

    /// Builds the page from the result of [`Self::approval_status`]. `place` is the plan's path.
    pub(crate) fn page<'p>(
        &'p self,
        standing: Option<&'p StandingView<'p>>,
        place: Option<&'p str>,
    ) -> Page<'p> {
        let plan = self.examined.plan();
        Page {
            plan: plan.document(),
            digest: plan.digest(),
            judgements: plan.judgements(),
            verdict: self.examined.verdict(),
            standing,
            place,
            in_request: false,
            notes: &self.notes,
            drawn: None,
        }
    }
}

/// Describes the model's input, if the plan came from `countersign ask`.
fn provenance(examined: &Examined) -> Vec<String> {
    let asked = examined.planned().filter(|planned| !planned.evidence_digest.is_empty());
    let said = asked.map(|planned| {
        let Planned { model, evidence_digest, prompt_digest, input_digest, .. } = planned;
        format!(
            "Proposed by {model}, which read evidence sha256 {evidence_digest}; request sha256 {prompt_digest}, answer sha256 {input_digest}."
        )
    });
    said.into_iter().collect()
}

/// Calls `show` with the plan's page, including its verdict and approvals.
pub(crate) fn shown<T>(
    examined: &Examined,
    place: Option<&str>,
    show: impl FnOnce(&Page<'_>) -> T,
) -> T {
    let view = View::of(examined);
    let standing = view.standing();
    show(&view.page(standing.as_ref(), place))
}

/// The policy sources, for pages that show the rules behind a verdict.
pub(crate) fn rule_texts(trusted: &Trusted) -> RuleTexts {
    trusted.bundle.files().iter().map(|file| (file.name(), file.text.clone())).collect()
}

/// The non-empty reasons of the approvals and rejections that count.
fn reasons(examined: &Examined) -> Vec<Reason> {
    let Some(standing) = examined.standing() else { return Vec::new() };
    let valid = examined.approvals().iter().filter_map(|weighed| weighed.result.as_ref().ok());
    let counts = valid.filter(|said| match said.decision {
        Decision::Approve => standing.counted.iter().any(|one| one.approval == said.approval_id),
        Decision::Reject => standing.rejected.contains(&said.principal),
    });
    let given = counts.filter(|said| !said.reason.trim().is_empty()).map(|said| Reason {
        principal: said.principal.clone(),
        decision: said.decision,
        reason: said.reason.clone(),
    });
    given.collect()
}
