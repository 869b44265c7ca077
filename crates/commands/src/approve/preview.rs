//! The steps of `approve URL` before its question, for the web page, which shows them on pages of their
//! own. Nothing here touches a private key or pushes.

use std::collections::BTreeSet;

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_gate::OfflineChecks;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::html::PolicySources;

use super::beside::ensure_not_too_late;
use super::briefing::Briefing;
use super::decision_store::DecisionStore;
use super::left_out;
use super::opened::{OpenedRequest, SinceSignature};
use super::request::sort_plans;
use super::{ApproveRequest, PlanUnderReview, Question, confirm};
use crate::Session;
use crate::pull_requests::open_requests::{Origin, PullRequest};
use crate::review::view::rule_texts;
use crate::session::keys::{self, Person};
use crate::standing::manage;

/// A pull request, for somebody who wants to read it.
pub struct RequestReview {
    /// Which one it is.
    pub request: PullRequest,
    /// Its plans that are valid and current.
    pub plans: Vec<OfflineChecks>,
    /// What it has beside those that cannot be signed, as sentences with untrusted text.
    pub gaps: Vec<String>,
    /// The terms of the auto-approval rules that it proposes. Untrusted text.
    pub proposals: Vec<String>,
    /// Its verdict and its decisions.
    pub briefing: Briefing,
    /// Present if this user has approved it before.
    pub since: Option<SinceSignature>,
    /// This user, or why they cannot sign.
    pub signer: Result<Person, WorkflowError>,
    /// The policies that have judged it.
    pub rules: PolicySources,
}

/// What an approval by this user would be.
pub struct ApprovalPreview {
    /// Who would sign.
    pub signer: Person,
    /// The plans that the signature would cover.
    pub plans: Vec<OfflineChecks>,
    /// `None` if nothing would be signed.
    pub question: Option<Question>,
    /// Whether it would withdraw this user's rejection.
    pub withdraws_rejection: bool,
    /// The rejections that this user has to confirm having seen. Untrusted text.
    pub lapsed_rejections: Vec<String>,
}

/// Fetches and examines a pull request.
///
/// # Errors
/// It cannot be fetched or read.
pub fn review(
    name: &str,
    key: Option<&str>,
    session: &mut Session<'_>,
) -> Result<RequestReview, WorkflowError> {
    let origin = Origin::fetch(Some(name), session)?;
    origin.with_rules(session, |trusted, session| {
        let store = DecisionStore::open(&origin, name)?;
        let request = store.request();
        let mut read = origin.plans(request, trusted, session)?;
        let mut gaps = Vec::new();
        if read.plans.is_empty() && read.standing.is_empty() {
            let error = store.no_plan_error()?;
            gaps.push(format!(
                "Nothing is shown, because {}: {}.",
                error.message(),
                error.hints().join("; ")
            ));
        } else {
            gaps.extend(read.unplanned_warning());
        }
        let signer = keys::load_person(key, true, trusted, session);
        let person = signer.as_ref().ok().map(|signer| &signer.principal);
        let OpenedRequest { plans, refusals, briefing, since } =
            OpenedRequest::new(&origin, request, &mut read, person, trusted, session);
        for (plan, refusal) in refusals {
            gaps.push(left_out(&plan, &refusal));
        }
        Ok(RequestReview {
            request: request.clone(),
            plans: plans.into_iter().map(|desk| desk.examined).collect(),
            gaps,
            proposals: read.standing.proposed.iter().map(manage::describe).collect(),
            briefing,
            since,
            signer,
            rules: rule_texts(trusted),
        })
    })
}

/// What [`super::request::approve`] would sign and ask, given the same arguments.
///
/// # Errors
/// It would sign nothing, or would ask more than one question.
pub fn approval(
    name: &str,
    args: &ApproveRequest,
    session: &mut Session<'_>,
) -> Result<ApprovalPreview, WorkflowError> {
    let origin = Origin::fetch(Some(name), session)?;
    origin.with_rules(session, |trusted, session| {
        let store = DecisionStore::open(&origin, name)?;
        ensure_not_too_late(&origin, store.request(), trusted)?;
        let mut read = origin.plans(store.request(), trusted, session)?;
        let signer = keys::load_person(args.key.as_deref(), true, trusted, session)?;
        let mut proposed = read.standing.proposed.iter();
        if proposed.any(|rule| !rule.signed.signers().contains(&signer.principal)) {
            let message = "an auto-approval rule is signed at a terminal";
            return Err(WorkflowError::new(Code::Error, message));
        }
        let withdraws_rejection = store.find_withdrawal(&signer, &read.rejections)?.is_some()
            || !read.standing.withdrawals(&signer).is_empty();
        let opened =
            OpenedRequest::new(&origin, store.request(), &mut read, None, trusted, session);
        opened.ensure_as_reviewed(args)?;
        let lapsed = opened.briefing.decisions.iter().filter(|listed| listed.is_lapsed_rejection());
        let lapsed_rejections = lapsed.map(ToString::to_string).collect();

        let (batch, refusals) = sort_plans(opened, args, &signer, session);
        if batch.waiting.is_empty() && !withdraws_rejection {
            let signed =
                || WorkflowError::new(Code::Error, "nothing here waits for your signature");
            return Err(refusals.into_iter().next().map_or_else(signed, |(_, refusal)| refusal));
        }
        let signings = batch.into_signings(args, session)?;
        let desks: Vec<PlanUnderReview<'_>> =
            signings.into_iter().flat_map(|signing| signing.plans).collect();
        let question =
            (!desks.is_empty()).then(|| confirm::question(args, &Vec::from_iter(&desks)));
        let plans = desks.into_iter().map(|desk| desk.examined).collect();
        Ok(ApprovalPreview { signer, plans, question, withdraws_rejection, lapsed_rejections })
    })
}

impl OpenedRequest {
    /// Fails unless its plans are exactly those that the person has reviewed elsewhere, if they have.
    pub(super) fn ensure_as_reviewed(&self, args: &ApproveRequest) -> Result<(), WorkflowError> {
        let digests: BTreeSet<Digest> =
            self.plans.iter().map(|desk| desk.examined.plan().digest()).collect();
        if args.reviewed.as_ref().is_none_or(|reviewed| *reviewed == digests) {
            return Ok(());
        }
        let message = "the pull request has changed since you read it: nothing was signed";
        Err(WorkflowError::new(Code::ApprovalInvalid, message).hint("read it again, then decide"))
    }
}
