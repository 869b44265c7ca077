//! A pull request as a person finds it who is about to decide: its examined plans, its verdict, its
//! decisions, and what has changed since that person's own signature.

use std::borrow::Cow;

use countersign_core::document::ids::Label;
use countersign_core::document::statement::Decision;
use countersign_core::instant::Instant;
use countersign_gate::OfflineChecks;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::briefing::{Briefing, RequestFacts};
use super::comparison::Edits;
use super::earlier::{EarlierDecisions, decided_at};
use super::verdict::RequestVerdict;
use super::{PlanUnderReview, examine_for_review};
use crate::Session;
use crate::ledger::selection::LedgerSelection;
use crate::pull_requests::open_requests::{Origin, PullRequest, RequestPlan, RequestPlans};

/// What a person is told first who has approved the pull request before. Untrusted text.
#[derive(Clone, Debug)]
pub struct SinceSignature {
    /// Names the signature.
    pub heading: String,
    /// The differences, with their indentation.
    pub lines: Vec<String>,
}

pub(super) struct OpenedRequest {
    pub(super) plans: Vec<PlanUnderReview<'static>>,
    /// The directories of the plans that cannot be examined or are stale, and why.
    pub(super) refusals: Vec<(String, WorkflowError)>,
    pub(super) briefing: Briefing,
    pub(super) since: Option<SinceSignature>,
}

impl OpenedRequest {
    /// Takes the plans out of `read`, and examines them for a `person`.
    pub(super) fn new(
        origin: &Origin,
        request: &PullRequest,
        read: &mut RequestPlans,
        person: Option<&Label>,
        trusted: &Trusted,
        session: &mut Session<'_>,
    ) -> Self {
        let (mut plans, mut refusals) = (Vec::new(), Vec::new());
        for mut plan in std::mem::take(&mut read.plans) {
            let shown = plan.folder.display_path.clone();
            match plan.stale.take().map_or_else(|| examine(plan, session), Err) {
                Ok(desk) => plans.push(desk),
                Err(refusal) => refusals.push((shown, refusal)),
            }
        }
        let earlier = match (&request.merged_onto, &request.beside) {
            (Some(_), _) => EarlierDecisions::none(&origin.tree),
            (None, Some(beside)) => EarlierDecisions::in_ref(&origin.tree, beside, trusted),
            (None, None) => {
                EarlierDecisions::on_branch(&origin.tree, &origin.tip, &request.head, trusted)
            }
        };
        // The ledger has used the approvals of an emergency, and its review allows nothing.
        let open = plans.iter().filter(|desk| desk.applied_in.is_none());
        let facts = read.facts(open.map(|desk| &desk.examined).collect(), trusted, session.now());
        let briefing = Briefing::new(&facts, &earlier);
        let has_valid_approval = briefing
            .decisions
            .iter()
            .any(|listed| listed.person.as_ref() == person && listed.is_valid_approval());
        let since = person
            .filter(|_| !has_valid_approval && refusals.is_empty() && !facts.plans.is_empty())
            .and_then(|person| since_signature(person, &facts, &earlier));
        if let Some(RequestVerdict::Rejected(rejecters)) = &briefing.verdict {
            for desk in &mut plans {
                desk.request_rejecters.clone_from(rejecters);
            }
        }
        Self { plans, refusals, briefing, since }
    }

    /// Tells the person all that comes before the review.
    pub(super) fn tell(&self, session: &mut Session<'_>) {
        if let Some(SinceSignature { heading, lines }) = &self.since {
            session.warn(heading);
            session.user().show_listing(lines);
        }
        if let Some(verdict) = &self.briefing.verdict {
            session.note(&verdict.to_string());
        }
        for listed in &self.briefing.decisions {
            if listed.is_valid_approval() {
                session.note(&listed.to_string());
            } else {
                session.warn(&listed.to_string());
            }
        }
    }
}

impl RequestPlans {
    /// Says that signing its plans is not enough. Untrusted text.
    pub(super) fn unplanned_warning(&self) -> Option<String> {
        let path = self.unplanned.first().filter(|_| !self.plans.is_empty())?;
        Some(format!("The pull request also changes {path}, which none of its plans covers."))
    }

    /// What its verdict is made of, once its `plans` are examined.
    pub(crate) fn facts<'a>(
        &'a self,
        plans: Vec<&'a OfflineChecks>,
        trusted: &'a Trusted,
        now: Instant,
    ) -> RequestFacts<'a> {
        RequestFacts {
            plans,
            proposed: &self.standing.proposed,
            rejections: self.rejections.values().chain(self.standing.rejections.values()).collect(),
            lapsed_rejections: &self.lapsed_rejections,
            file_to_split_off: self.file_to_split_off.as_ref(),
            notes: self.notes.clone(),
            trusted,
            now,
        }
    }
}

/// `None` unless the person has a verified approval of this or an earlier version.
fn since_signature(
    person: &Label,
    facts: &RequestFacts<'_>,
    earlier: &EarlierDecisions<'_>,
) -> Option<SinceSignature> {
    let times: Option<Vec<_>> =
        facts.plans.iter().map(|checks| decided_at(checks, person, Decision::Approve)).collect();
    let (heading, lines) = if let Some(at) = times.and_then(|times| times.into_iter().min()) {
        (format!("You approved exactly this change at {at}."), Vec::new())
    } else {
        let approval = earlier.latest_approval_by(person, facts)?;
        let mut at = approval.statement.approved_at.to_string();
        if !earlier.has_numbered_plans() {
            at.push_str(" (for this or another pull request with a plan of this name)");
        }
        let signed = earlier.signed_edits(approval, facts);
        match signed.map(|signed| Edits::of_checks(&facts.plans).compare_with(&signed).lines()) {
            None => {
                let unknown = "cannot be found in this pull request, so nothing is compared";
                (format!("What you approved at {at} {unknown}."), Vec::new())
            }
            Some(lines) if lines.is_empty() => {
                let same = "changes the same fields and lines";
                (format!("This {same} as what you approved at {at}."), lines)
            }
            Some(lines) => (format!("Changed since your approval at {at}:"), lines),
        }
    };
    Some(SinceSignature { heading, lines })
}

pub(super) fn examine(
    plan: RequestPlan,
    session: &mut Session<'_>,
) -> Result<PlanUnderReview<'static>, WorkflowError> {
    let ledger = match plan.is_unmerged {
        true => None,
        false => LedgerSelection::for_plan(&plan.folder.bytes)
            .open_if_reachable(&plan.trusted, session)?,
    };
    let mut desk = examine_for_review(
        plan.folder,
        Cow::Owned(plan.trusted),
        &plan.submission,
        ledger,
        session,
    )?;
    // A change that comes back needs an approval, even if it was an emergency the first time.
    desk.applied_in.take_if(|_| plan.is_relanded);
    Ok(desk)
}
