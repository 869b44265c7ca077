//! Confirmation before signing: shows the plan and what the signature covers, then asks about its
//! denials, the objects that lose data and the digest. Nothing is signed after a wrong answer.

use countersign_core::document::exit_code::Code;
use countersign_gate::OfflineChecks;
use countersign_manifest::document::effect::{Class, Flag};
use countersign_manifest::document::operation::ResourceRef;
use countersign_plan::Plan;
use countersign_project::workflow_error::WorkflowError;

use super::{Acknowledgement, ApproveRequest, PlanUnderReview, accept};
use crate::Session;
use crate::review::view::PageData;
use crate::session::keys::Person;

/// A confirmation prompt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Question {
    /// What is shown before the prompt. Untrusted text.
    pub details: Vec<String>,
    /// The prompt text.
    pub text: String,
    /// The required answer.
    pub(crate) answer: String,
    /// The flag that supplies the answer non-interactively.
    pub(super) flag: String,
}

impl Question {
    fn new(text: String, answer: String, flag: &str) -> Self {
        Self { details: Vec::new(), text, answer, flag: flag.to_owned() }
    }
}

/// The prompts for signing a single plan, in order.
pub fn questions(examined: &OfflineChecks) -> Vec<Question> {
    let plan = examined.plan();
    let mut all = accept::questions(examined);
    all.extend(data_loss_questions(plan));
    all.extend(unknown_effect_question(plan));
    all.push(digest_question(plan));
    all
}

fn data_loss_questions(plan: &Plan) -> Vec<Question> {
    let flag = "--digest and --acknowledge data-loss";
    let changes = &plan.document().effect.changes;
    let mut lost: Vec<_> = changes.iter().zip(plan.assessments()).collect();
    lost.retain(|(change, _)| change.class == Class::DataLoss);
    if lost.len() > 3 {
        let is_known = lost.iter().all(|(_, assessment)| !assessment.is_unexamined_deletion());
        let effect = if is_known { "lose data" } else { "may lose data" };
        let text = format!("{} objects {effect}. Type that number to continue:", lost.len());
        return vec![Question::new(text, lost.len().to_string(), flag)];
    }
    let mut questions = Vec::new();
    for (change, assessment) in lost {
        let ResourceRef { kind, name, .. } = &change.resource;
        let effect = if assessment.is_unexamined_deletion() {
            "is deleted, and no rule examined what is lost"
        } else {
            "loses data"
        };
        let text = format!("{kind} {name} {effect}. Type its name to continue:");
        questions.push(Question::new(text, name.clone(), flag));
    }
    questions
}

fn unknown_effect_question(plan: &Plan) -> Option<Question> {
    let text = "This plan could not be built, so its effect is unknown. Type unknown to continue:";
    let flag = "--digest and --acknowledge effect-unknown";
    let is_unknown = plan.document().effect.has_flag(Flag::EffectUnknown);
    is_unknown.then(|| Question::new(text.to_owned(), "unknown".to_owned(), flag))
}

fn digest_question(plan: &Plan) -> Question {
    let text = "Type the first 8 digits of the plan's digest to sign:".to_owned();
    let answer = plan.digest().to_string().chars().take(8).collect();
    Question::new(text, answer, "--digest with the sha256 of the plan")
}

pub(super) fn ask(question: &Question, session: &mut Session<'_>) -> Result<(), WorkflowError> {
    question.details.iter().for_each(|detail| session.note(&format!("Denied: {detail}")));
    let answer = session.ask(&question.text, &question.flag)?;
    check_answer(&answer, &question.answer)
}

/// Shows the plan, and says what a signature covers.
pub(super) fn show_plan(
    reviewed: &PlanUnderReview<'_>,
    person: &Person,
    session: &mut Session<'_>,
) {
    let place = reviewed.folder.display_path.as_str();
    show_signing_key(person, session);
    // Commands that name the folder of a copy would not find it.
    let is_copy = reviewed.examined.submission().editors().is_some();
    let view = PageData::for_review(&reviewed.examined, session);
    let whole = view.with_page(Some(place).filter(|_| !is_copy), |page| session.review(page));
    if let Some(emergency) = &reviewed.applied_in {
        let (signer, reason) =
            (&emergency.signer, countersign_review::Untrusted::value(&emergency.reason));
        session.warn(&format!("This plan was applied in an emergency, which {signer} approved alone: {reason}. Your signature is the follow-up approval, and applies nothing."));
    }
    if let Some(frozen) = reviewed.examined.refusals().iter().find(|one| one.is_freeze()) {
        session.warn(&format!(
            "{frozen}. Until then, only an emergency approval lets this plan through."
        ));
    }
    let count = reviewed.examined.plan().document().effect.changes.len();
    let changes = match count {
        0 => "the texts of its files".to_owned(),
        1 => "its change".to_owned(),
        _ => format!("all {count} changes"),
    };
    let covered = format!("Your signature covers the whole plan.json, with {changes}");
    match whole {
        true => session.note(&format!("{covered}, as shown above.")),
        false if is_copy => session.note(&format!("{covered}, also what is folded above; `--full` shows all of it.")),
        false => session.note(&format!(
            "{covered}, also what is folded above; `countersign review {place} --full` shows all of it."
        )),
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

/// Asks about denials and objects that lose data, or checks `--digest`, `--accept` and `--acknowledge`.
pub(crate) fn confirm_risks(
    args: &ApproveRequest,
    reviewed: &PlanUnderReview<'_>,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    let plan = reviewed.examined.plan();
    let changes = &plan.document().effect.changes;
    let has = |class: Class| changes.iter().filter(move |change| change.class == class);
    if !args.digest.is_empty() {
        if !args.digest.contains(&plan.digest()) {
            return Err(WorkflowError::new(
                Code::ApprovalInvalid,
                "--digest is not the digest of this plan",
            )
            .because(format!("the plan is {}", plan.digest()))
            .hint("the plan has changed since you read it, or the digest is mistyped: review it again, and pass its current digest"));
        }
        accept::confirm_denials(args, reviewed, session)?;
        for class in [Class::DataLoss, Class::Outage] {
            if has(class).next().is_some()
                && !args.acknowledge.contains(&Acknowledgement::Class(class))
            {
                return Err(WorkflowError::new(
                    Code::Error,
                    format!(
                        "the plan has changes of class {class}, and --acknowledge does not name it"
                    ),
                )
                .hint(format!("if this is intended, pass `--acknowledge {class}`")));
            }
        }
        if unknown_effect_question(plan).is_some()
            && !args.acknowledge.contains(&Acknowledgement::EffectUnknown)
        {
            let message = "the effect of the plan is unknown, and --acknowledge does not name that";
            return Err(WorkflowError::new(Code::Error, message)
                .hint("if you have read its source diff, pass `--acknowledge effect-unknown`"));
        }
        return Ok(());
    }
    accept::confirm_denials(args, reviewed, session)?;
    data_loss_questions(plan)
        .iter()
        .chain(&unknown_effect_question(plan))
        .try_for_each(|question| ask(question, session))
}

/// Asks for the digest of the one plan that is signed.
pub(crate) fn confirm_digest(
    args: &ApproveRequest,
    reviewed: &PlanUnderReview<'_>,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    if !args.digest.is_empty() {
        return Ok(());
    }
    ask(&digest_question(reviewed.examined.plan()), session)
}

/// Asks for the number of plans that are signed at once.
pub(crate) fn confirm_plan_count(
    args: &ApproveRequest,
    plans: usize,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    if !args.digest.is_empty() {
        return Ok(());
    }
    let question = format!("{plans} plans are shown above. Type that number to sign all of them:");
    let answer = session.ask(&question, "--digest HEX,HEX")?;
    check_answer(&answer, &plans.to_string())
}

fn check_answer(answer: &str, wanted: &str) -> Result<(), WorkflowError> {
    if answer == wanted {
        return Ok(());
    }
    Err(WorkflowError::new(Code::Error, "declined: nothing was signed")
        .because(format!("the answer was {answer:?}, not {wanted:?}")))
}
