//! `approve --pr` and `reject --pr`: signs the plans of a pull request and pushes the
//! signatures, without a checkout of it.

use countersign_core::document::exit_code::Code;
use countersign_project::workflow_error::WorkflowError;

use super::beside::ensure_not_too_late;
use super::branch::{confirm_and_sign, has_signed};
use super::change::Batch;
use super::decision_store::DecisionStore;
use super::left_out;
use super::opened::{OpenedRequest, examine};
use super::{
    ApproveOutcome, ApproveRequest, PlanUnderReview, SignedDecision, build_approval,
    build_rejection, confirm, ensure_approvable, sign,
};
use crate::Session;
use crate::pull_requests::open_requests::{Origin, RequestPlans};
use crate::session::keys::{self, Person};
use crate::standing::request::StandingSigner;

/// Approves the plans and standing approvals of a request that wait for this person, and withdraws
/// their rejection.
///
/// # Errors
/// None does, a confirmation is answered incorrectly, or the push fails.
pub fn approve(
    name: &str,
    args: &ApproveRequest,
    session: &mut Session<'_>,
) -> Result<ApproveOutcome, WorkflowError> {
    let args = &ApproveRequest { push: true, ..args.clone() };
    let origin = Origin::fetch(Some(name), session)?;
    origin.with_rules(session, |trusted, session| {
        session.warn_of_expiry(&trusted.root);
        let store = DecisionStore::open(&origin, name)?;
        ensure_not_too_late(&origin, store.request(), trusted)?;
        let mut read = origin.plans(store.request(), trusted, session)?;
        let person = keys::load_person(args.key.as_deref(), false, trusted, session)?;
        let has_plans = !read.plans.is_empty();
        let unplanned = read.unplanned_warning();
        let signer = Some(&person.principal);
        let opened =
            OpenedRequest::new(&origin, store.request(), &mut read, signer, trusted, session);
        opened.ensure_as_reviewed(args)?;
        opened.tell(session);
        let RequestPlans { standing, rejections, lapsed_rejections, files, .. } = read;
        let withdrawal = store.find_withdrawal(&person, &rejections)?;
        if !has_plans && standing.is_empty() && withdrawal.is_none() {
            return Err(store.no_plan_error()?);
        }
        confirm::confirm_lapsed_rejections(&lapsed_rejections, args, session)?;
        if let Some(warning) = unplanned {
            session.warn(&warning);
        }
        // On a branch, it takes an approval of a plan to withdraw the rejection of that plan.
        let needs_no_approval = withdrawal.is_some() && matches!(store, DecisionStore::Ref(_));
        let of_plans = approve_plans(opened, args, &person, needs_no_approval, session)?;
        if needs_no_approval
            && of_plans.is_empty()
            && session.can_prompt()
            && !session.confirms("Withdraw your rejection? [y/N]")
        {
            return Err(WorkflowError::new(Code::Error, "your rejection stays"));
        }
        let signer = StandingSigner { request: &standing, trusted, person: &person, copy: &files };
        let of_rules = signer.sign_proposals(&args.digest, session)?;
        store.push_approvals(of_plans, of_rules, withdrawal, &signer, session)
    })
}

/// Fails if this person can sign none of the plans, unless the person `withdraws` a rejection.
fn approve_plans(
    opened: OpenedRequest,
    args: &ApproveRequest,
    person: &Person,
    withdraws: bool,
    session: &mut Session<'_>,
) -> Result<Vec<SignedDecision>, WorkflowError> {
    if opened.plans.is_empty() && opened.refusals.is_empty() {
        return Ok(Vec::new());
    }
    let (batch, refusals) = sort_plans(opened, args, person, session);
    if batch.waiting.is_empty() {
        session.note(if refusals.is_empty() {
            "You have already signed these plans."
        } else {
            "Nothing was signed."
        });
        return refusals
            .into_iter()
            .next()
            .filter(|_| !withdraws)
            .map_or(Ok(Vec::new()), |(_, refusal)| Err(refusal));
    }
    for (shown, refusal) in refusals {
        session.warn(&left_out(&shown, &refusal));
    }
    confirm_and_sign(args, batch, person, session)
}

/// What this person can sign, and the directories of the other plans with the reason.
pub(super) fn sort_plans(
    opened: OpenedRequest,
    args: &ApproveRequest,
    person: &Person,
    session: &Session<'_>,
) -> (Batch<'static>, Vec<(String, WorkflowError)>) {
    let OpenedRequest { plans, mut refusals, .. } = opened;
    let mut batch = Batch::default();
    for desk in plans {
        let shown = desk.folder.display_path.clone();
        if let Err(refusal) = add_to_batch(desk, &mut batch, args, person, session) {
            refusals.push((shown, refusal));
        }
    }
    (batch, refusals)
}

/// Fails if this person's approval of the plan is not there, and would not count.
fn add_to_batch(
    desk: PlanUnderReview<'static>,
    batch: &mut Batch<'static>,
    args: &ApproveRequest,
    person: &Person,
    session: &Session<'_>,
) -> Result<(), WorkflowError> {
    ensure_approvable(&desk)?;
    if !args.emergency && has_signed(&desk, person) {
        batch.beside.push(desk);
        return Ok(());
    }
    let approval = build_approval(args, &desk, person, session)?;
    batch.add(desk, approval)
}

/// Rejects a request. In its ref, that is one signature. On its branch, that is one for each plan, or
/// else one for the request itself, which a standing approval may cover.
///
/// # Errors
/// It has no plan and cannot pass without one, or the push fails.
pub fn reject(
    name: &str,
    reason: &str,
    key: Option<&str>,
    session: &mut Session<'_>,
) -> Result<ApproveOutcome, WorkflowError> {
    let origin = Origin::fetch(Some(name), session)?;
    origin.with_rules(session, |trusted, session| {
        session.warn_of_expiry(&trusted.root);
        let on_branch = match DecisionStore::open(&origin, name)? {
            DecisionStore::Ref(in_ref) => return in_ref.reject(reason, key, trusted, session),
            DecisionStore::Branch(on_branch) => on_branch,
        };
        let read = origin.plans(on_branch.request, trusted, session)?;
        let person = keys::load_person(key, false, trusted, session)?;
        if let Some(warning) = read.unplanned_warning() {
            session.warn(&warning);
        }
        let RequestPlans { plans, standing, files, .. } = read;
        confirm::show_signing_key(&person, session);
        let signer = StandingSigner { request: &standing, trusted, person: &person, copy: &files };
        let mut signed = Vec::new();
        if plans.is_empty() {
            let of_request = signer.reject(reason, session)?;
            signed.push(of_request.ok_or_else(|| on_branch.no_plan_error())?);
        }
        for plan in plans {
            let desk = examine(plan, session)?;
            let rejection = build_rejection(reason, &desk, &person, session)?;
            signed.push(sign(&desk, None, &person, rejection, (false, true), session)?);
        }
        on_branch.push_rejections(signed, &signer, session)
    })
}
