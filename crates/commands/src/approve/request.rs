//! `approve --request` and `reject --request`: signs the plans of a pull request and pushes the
//! signatures, without a checkout of it.

use std::borrow::Cow;

use countersign_change::request::{Identity, RequestError};
use countersign_core::document::exit_code::Code;
use countersign_core::document::statement::Decision;
use countersign_project::files::Scratch;
use countersign_project::git::Edit;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Untrusted;

use super::beside::InRef;
use super::branch::{PendingApproval, confirm_and_sign, has_signed};
use super::change::Batch;
use super::{
    ApproveOutcome, ApproveRequest, PlanUnderReview, PushedBranch, SignedDecision, build_approval,
    build_rejection, confirm, ensure_approvable, ensure_approval_counts, examine_for_review, sign,
};
use crate::Session;
use crate::ledger::selection::LedgerSelection;
use crate::pull_requests::open_requests::{Origin, RequestPlan, RequestPlans};
use crate::session::keys::{self, Person};
use crate::standing::request::StandingSigner;

/// How often the signatures are pushed while others push to the same branch.
const MAX_PUSHES: usize = 3;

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
    if let Some(in_ref) = InRef::of(&origin) {
        return origin
            .with_rules(session, |trusted, session| in_ref.approve(args, trusted, session));
    }
    decide(
        &origin,
        name,
        Decision::Approve,
        args.key.as_deref(),
        session,
        |plans, signer, session| {
            let mut signed = approve_plans(plans, args, signer.person, false, session)?;
            signed.extend(signer.sign_proposals(&args.digest, session)?);
            Ok(signed)
        },
    )
}

/// Fails if this person can sign none of the plans, unless the person `withdraws` a rejection.
pub(super) fn approve_plans(
    plans: Vec<RequestPlan>,
    args: &ApproveRequest,
    person: &Person,
    withdraws: bool,
    session: &mut Session<'_>,
) -> Result<Vec<SignedDecision>, WorkflowError> {
    if plans.is_empty() {
        return Ok(Vec::new());
    }
    let (mut batch, mut refusals) = (Batch::default(), Vec::new());
    for plan in plans {
        let shown = plan.folder.display_path.clone();
        if let Err(refusal) = add_to_batch(plan, &mut batch, args, person, session) {
            refusals.push((shown, refusal));
        }
    }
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
        session.warn(&format!("{shown} is left out: {}", refusal.message()));
    }
    confirm_and_sign(args, batch, person, session)
}

/// Fails if this person's approval of the plan is not there, and would not count.
fn add_to_batch(
    plan: RequestPlan,
    batch: &mut Batch<'static>,
    args: &ApproveRequest,
    person: &Person,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    if let Some(stale) = plan.stale {
        return Err(stale);
    }
    let desk = examine(plan, session)?;
    ensure_approvable(&desk)?;
    if !args.emergency && has_signed(&desk, person) {
        batch.beside.push(desk);
        return Ok(());
    }
    let approval = build_approval(args, &desk, person, session)?;
    let counts = ensure_approval_counts(&desk, &approval);
    match counts {
        Ok(()) => batch.waiting.push(PendingApproval { desk, approval }),
        Err(_) => batch.beside.push(desk),
    }
    counts
}

fn examine(
    plan: RequestPlan,
    session: &mut Session<'_>,
) -> Result<PlanUnderReview<'static>, WorkflowError> {
    let ledger = match plan.is_unmerged {
        true => None,
        false => LedgerSelection::for_plan(&plan.folder.bytes)
            .open_if_available(&plan.trusted, session)?,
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

/// Rejects all plans of a request, or else the request itself, which a standing approval may cover.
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
    if let Some(in_ref) = InRef::of(&origin) {
        return origin
            .with_rules(session, |trusted, session| in_ref.reject(reason, key, trusted, session));
    }
    decide(&origin, name, Decision::Reject, key, session, |plans, signer, session| {
        let person = signer.person;
        confirm::show_signing_key(person, session);
        if plans.is_empty() {
            return Ok(vec![signer.reject(reason, session)?.ok_or_else(|| no_plan_error(name))?]);
        }
        let reject = |plan| {
            let desk = examine(plan, session)?;
            let rejection = build_rejection(reason, &desk, person, session)?;
            sign(&desk, None, person, rejection, (false, true), session)
        };
        plans.into_iter().map(reject).collect()
    })
}

/// Has `sign_plans` sign copies of the plans, and pushes what that wrote to the branch.
fn decide(
    origin: &Origin,
    name: &str,
    decision: Decision,
    key: Option<&str>,
    session: &mut Session<'_>,
    sign_plans: impl FnOnce(
        Vec<RequestPlan>,
        &StandingSigner<'_>,
        &mut Session<'_>,
    ) -> Result<Vec<SignedDecision>, WorkflowError>,
) -> Result<ApproveOutcome, WorkflowError> {
    let missing = || RequestError::NoRequest(name.to_owned());
    let request = origin.requests.first().ok_or_else(missing)?;
    let branch = request.branch.clone();
    origin.with_rules(session, |trusted: &Trusted, session| {
        session.warn_of_expiry(&trusted.root);
        let RequestPlans { plans, unplanned, standing, files, .. } =
            origin.plans(request, trusted, session)?;
        let person = keys::load_person(key, false, trusted, session)?;
        let copies = origin.rejections(request)?;
        let withdraws_copy = decision == Decision::Approve && copies.has(&person.principal)?;
        let is_rejectable = decision == Decision::Reject && !trusted.standing.is_empty();
        if plans.is_empty() && standing.is_empty() && !is_rejectable && !withdraws_copy {
            return Err(no_plan_error(&branch));
        }
        warn_of_unplanned(&plans, &unplanned, session);
        let signer = StandingSigner { request: &standing, trusted, person: &person, copy: &files };
        let signed = sign_plans(plans, &signer, session)?;
        let mut edits = signature_edits(&signed, origin.tree.prefix(), &files)?;
        // The copy comes first, because the commit starts the check.
        match decision {
            Decision::Reject => {
                if let Err(error) = copies.replace(&person.principal, edits.clone()) {
                    let why = error.message();
                    session.warn(&format!("A force push would drop this rejection: {why}."));
                }
            }
            Decision::Approve => {
                edits.extend(standing.withdrawals(&person));
                if withdraws_copy {
                    copies.replace(&person.principal, Vec::new())?;
                    session.note("You withdraw your rejection of the pull request.");
                }
            }
        }
        let commit = if edits.is_empty() && !withdraws_copy {
            None
        } else {
            let pushed = push(origin, decision, &signed, &edits, session);
            Some(pushed.map_err(|error| {
                error.because("the signatures were not pushed, and are discarded")
            })?)
        };
        Ok(ApproveOutcome { signed, pushed: Some(PushedBranch { branch, commit }), to_check: None })
    })
}

pub(super) fn warn_of_unplanned(
    plans: &[RequestPlan],
    unplanned: &[String],
    session: &mut Session<'_>,
) {
    if let Some(path) = unplanned.first().filter(|_| !plans.is_empty()) {
        session.warn(&format!(
            "The pull request also changes {path}, which none of its plans covers."
        ));
    }
}

fn no_plan_error(branch: &str) -> WorkflowError {
    let message = format!("branch {} brings no plan", Untrusted::value(branch));
    WorkflowError::new(Code::Error, message).hint(
        "wait until CI has pushed its plan, or plan it on the branch: `countersign plan --base main`",
    )
}

/// The files of the signatures, which are in the copy of the request.
pub(super) fn signature_edits(
    signed: &[SignedDecision],
    prefix: &str,
    files: &Scratch,
) -> Result<Vec<Edit>, WorkflowError> {
    let mut edits = Vec::new();
    for SignedDecision { file, .. } in signed {
        // A security key writes its signature to a second file.
        for name in [file.clone(), format!("{file}.sig")] {
            let bytes =
                match countersign_project::files::read_path(&files.path().join(&name), 1 << 20) {
                    Err(error) if error.is_absent() && name != *file => continue,
                    read => read?,
                };
            edits.push(Edit::Put { path: format!("{prefix}{name}"), bytes, executable: false });
        }
    }
    Ok(edits)
}

/// Pushes the signatures, and returns the abbreviated commit. If somebody else was faster, they go
/// on top of that, provided that the plans are still the signed ones.
fn push(
    origin: &Origin,
    decision: Decision,
    signed: &[SignedDecision],
    edits: &[Edit],
    session: &mut Session<'_>,
) -> Result<String, WorkflowError> {
    session.progress("pushing the signatures");
    let places: Vec<&str> =
        signed.iter().filter_map(|one| Some(one.file.rsplit_once("/approvals/")?.0)).collect();
    let names: Vec<&str> = places.iter().map(|place| place.trim_start_matches("plans/")).collect();
    let has_plans = places.iter().any(|place| place.starts_with("plans/"));
    let (subject, identity) = match decision {
        Decision::Approve if names.is_empty() => {
            ("Withdraw a rejection".to_owned(), Identity::Countersign)
        }
        Decision::Approve => (format!("Approve {}", names.join(", ")), Identity::Countersign),
        Decision::Reject if has_plans => {
            (format!("Reject {}", names.join(", ")), Identity::Rejecter)
        }
        Decision::Reject => ("Reject this request".to_owned(), Identity::Rejecter),
    };
    let mut requests = origin.requests.clone();
    for _ in 0..MAX_PUSHES {
        let Some(request) = requests.pop() else { break };
        match origin.push(&request, edits.to_vec(), &subject, identity) {
            Ok(commit) => return Ok(commit.as_str().chars().take(12).collect()),
            Err(RequestError::Moved(branch)) => {
                requests = Origin::fetch(Some(&branch), session)?.requests
            }
            Err(error) => return Err(error.into()),
        }
        requests.retain(|newer| {
            let only_signatures = |path: &str| {
                path.contains("/approvals/")
                    && countersign_change::request::is_plan_record(origin.tree.prefix(), path)
            };
            let changed = origin.tree.repository().differences(&request.head, &newer.head);
            newer.branch == request.branch
                && changed.is_ok_and(|all| all.iter().all(|one| only_signatures(&one.path)))
        });
    }
    Err(RequestError::Replanned.into())
}
