//! Confirmation before signing: shows the plans as one change, and asks one question. A script
//! answers with `--digest`, `--acknowledge` and `--accept`. Nothing is signed after a wrong answer.

use std::collections::BTreeSet;

use countersign_change::request::LapsedRejection;
use countersign_core::document::denial::Denial;
use countersign_core::document::exit_code::Code;
use countersign_manifest::document::effect::Class;
use countersign_plan::Plan;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::{Page, Untrusted};

use super::{Acknowledgement, ApproveRequest, PlanUnderReview, Question, accept};
use crate::Session;
use crate::plan::freeze_notice;
use crate::review::view::PageData;
use crate::session::keys::Person;

/// Shows the plans, and fails unless the person confirms all of them.
pub(super) fn confirm(
    args: &ApproveRequest,
    plans: &[&PlanUnderReview<'_>],
    person: &Person,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    show_signing_key(person, session);
    show_plans(plans, session);
    for reviewed in plans {
        accept::note_accepted(args, reviewed, session);
    }
    if !args.digest.is_empty() {
        for reviewed in plans {
            let plan = reviewed.examined.plan();
            check_digest(args, plan, plans.len())?;
            let hint = |error: WorkflowError| error.hint(missing_options(args, plans));
            accept::check_option(args, reviewed).map_err(hint)?;
            check_acknowledgements(args, plan).map_err(hint)?;
        }
        return Ok(());
    }
    question(args, plans).ask(session)
}

/// What is asked before these plans are signed.
pub(super) fn question(args: &ApproveRequest, plans: &[&PlanUnderReview<'_>]) -> Question {
    let unnamed = unaccepted_denials(args, plans);
    let plans: Vec<&Plan> = plans.iter().map(|reviewed| reviewed.examined.plan()).collect();
    Question::new(&plans, &unnamed)
}

/// The denials that `--accept` does not name.
fn unaccepted_denials(args: &ApproveRequest, plans: &[&PlanUnderReview<'_>]) -> Vec<Denial> {
    let denials = plans.iter().flat_map(|reviewed| reviewed.denials_to_accept());
    denials.filter(|denial| !args.accept.contains(&denial.rule)).cloned().collect()
}

/// Fails unless the person confirms having seen the rejections that no longer count.
pub(super) fn confirm_lapsed_rejections(
    rejections: &[LapsedRejection],
    args: &ApproveRequest,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    if rejections.is_empty()
        || args.acknowledge.contains(&Acknowledgement::Rejection)
        || (args.digest.is_empty()
            && session.can_prompt()
            && session.confirms("That rejection no longer counts. Go on to the review? [y/N]"))
    {
        return Ok(());
    }
    Err(WorkflowError::new(Code::Error, "the pull request was rejected with a key that no longer counts")
        .hint("ask whether the objection still holds; to sign all the same, pass `--acknowledge rejection`"))
}

/// Shows one review of all plans, and says what the signatures cover.
fn show_plans(plans: &[&PlanUnderReview<'_>], session: &mut Session<'_>) {
    let views = Vec::from_iter(plans.iter().map(|reviewed| {
        PageData::for_review(&reviewed.examined, session).rejected_by(&reviewed.request_rejecters)
    }));
    let approvals: Vec<_> = views.iter().map(PageData::approval_status).collect();
    let mut pages: Vec<Page<'_>> = Vec::new();
    for ((reviewed, view), approvals) in plans.iter().zip(&views).zip(&approvals) {
        // Commands that name the folder of a copy would not find it.
        let is_copy = reviewed.examined.submission().editors().is_some();
        let place = (!is_copy).then_some(reviewed.folder.display_path.as_str());
        pages.push(view.page(approvals.as_ref(), place));
    }
    let is_shown_whole = session.review(&pages);
    for reviewed in plans {
        warn_of_limits(reviewed, session);
    }
    if !is_shown_whole {
        session.note("Your signature also covers what is only counted above; `--full` shows it.");
    }
}

/// Says where a signature does not let the plan through.
fn warn_of_limits(reviewed: &PlanUnderReview<'_>, session: &mut Session<'_>) {
    if let Some(emergency) = &reviewed.applied_in {
        let (signer, reason) = (&emergency.signer, Untrusted::value(&emergency.reason));
        session.warn(&format!("This plan was applied in an emergency, which {signer} approved alone: {reason}. Your signature approves it afterwards, and applies nothing."));
        return;
    }
    if let Some(frozen) = reviewed.examined.refusals().iter().find(|refusal| refusal.is_freeze()) {
        session.warn(&freeze_notice(frozen));
    }
}

/// Shows the signing key, which may have been selected automatically.
pub(crate) fn show_signing_key(person: &Person, session: &mut Session<'_>) {
    let Person { principal, fingerprint, place, signer: _ } = person;
    session.note(&format!("Signing as {principal} with key {fingerprint} ({place})."));
    // Root on a remote machine can make a forwarded agent sign anything, and also controls what
    // is displayed here.
    let agent = person.signer.is_some() && person.place.starts_with("agent:");
    if agent && session.variable("SSH_CONNECTION").is_some() {
        session.warn(
            "warning: you are logged in over SSH and an agent signs. If it is forwarded, this machine can make it sign anything: sign on your local machine, or pass a key file with --key.",
        );
    }
}

/// Fails unless `--digest` names this plan, which is one of `count`.
fn check_digest(args: &ApproveRequest, plan: &Plan, count: usize) -> Result<(), WorkflowError> {
    if args.digest.contains(&plan.digest()) {
        return Ok(());
    }
    let error = WorkflowError::new(Code::ApprovalInvalid, "--digest is not the digest of this plan")
        .because(format!("the plan is {}", plan.digest()))
        .hint("the plan has changed since you read it, or the digest is mistyped: review it again, and pass its current digest");
    if args.digest.len() < count {
        let hint = "several plans wait for you: pass the digest of each, separated by commas";
        return Err(error.hint(hint));
    }
    Err(error)
}

/// What `--acknowledge` must name for `plan`.
fn dangers(plan: &Plan) -> impl Iterator<Item = Acknowledgement> {
    let effect = &plan.document().effect;
    let classes = [Class::DataLoss, Class::Outage].into_iter();
    let present =
        classes.filter(|class| effect.changes.iter().any(|change| change.class == *class));
    let unknown = effect.is_unknown().then_some(Acknowledgement::EffectUnknown);
    present.map(Acknowledgement::Class).chain(unknown)
}

/// Fails unless `--acknowledge` names each danger of `plan`.
fn check_acknowledgements(args: &ApproveRequest, plan: &Plan) -> Result<(), WorkflowError> {
    let message = match dangers(plan).find(|danger| !args.acknowledge.contains(danger)) {
        None | Some(Acknowledgement::Rejection) => return Ok(()),
        Some(Acknowledgement::Class(class)) => {
            format!("the plan has changes of class {class}, and --acknowledge does not name it")
        }
        Some(Acknowledgement::EffectUnknown) => {
            "the effect of the plan is unknown, and --acknowledge does not name that".to_owned()
        }
    };
    Err(WorkflowError::new(Code::Error, message))
}

/// A hint with all that a script still has to pass for any of the plans, so that following it once is enough.
fn missing_options(args: &ApproveRequest, plans: &[&PlanUnderReview<'_>]) -> String {
    let all_dangers = plans.iter().flat_map(|reviewed| dangers(reviewed.examined.plan()));
    let unnamed = Vec::from_iter(all_dangers.filter(|danger| !args.acknowledge.contains(danger)));
    let option = |danger: &Acknowledgement| match danger {
        Acknowledgement::Class(class) => format!("--acknowledge {class}"),
        Acknowledgement::EffectUnknown => "--acknowledge effect-unknown".to_owned(),
        Acknowledgement::Rejection => "--acknowledge rejection".to_owned(),
    };
    let mut options = BTreeSet::from_iter(unnamed.iter().map(option));
    let denials = unaccepted_denials(args, plans);
    if !denials.is_empty() {
        options.insert(format!("--accept={}", Denial::rule_list(&denials)));
    }
    let condition = if unnamed.contains(&Acknowledgement::EffectUnknown) {
        "if you have read the source diff and this is intended"
    } else {
        "if this is intended"
    };
    format!("{condition}, add `{}`", Vec::from_iter(options).join(" "))
}
