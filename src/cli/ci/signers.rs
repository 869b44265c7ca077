//! The part of the check's comment that asks people to sign.

use countersign_commands::approve::Demand;
use countersign_commands::check::PullRequestCheck;
use countersign_core::document::ids::Label;
use countersign_gate::Refusal;
use countersign_gate::request::{ExaminedPlan, Objection, PlanObjection};
use countersign_project::config::Requests;
use countersign_project::trusted::Trusted;
use countersign_review::escape::code_span;
use countersign_review::shell_quote;
use countersign_setup::pipeline::is_login;

use super::event::CiEvent;

/// A large team is not notified as a whole.
pub(super) const MAX_MENTIONS: usize = 10;

/// Whether too few people have approved a plan.
pub(super) fn lacks_quorum(plan: &ExaminedPlan) -> bool {
    plan.objections().iter().any(PlanObjection::is_below_quorum)
}

/// Whether the verdict says all: people have rejected the pull request, or every edit has its plan and
/// nothing but their signatures is missing.
pub(super) fn is_up_to_people(checked: &PullRequestCheck) -> bool {
    let judgement = &checked.found.judgement;
    let mut objections = checked.found.plans.iter().flat_map(ExaminedPlan::objections);
    let awaits_people = objections.all(|objection| match objection {
        PlanObjection::Refused(refusal) => {
            refusal.awaits_approvals() || matches!(refusal, Refusal::Rejected(_))
        }
        PlanObjection::Doubt(_) => false,
    });
    match judgement.mergeable() {
        Err(Objection::Rejected(_)) => true,
        Err(Objection::Uncovered | Objection::RefusedPlan | Objection::IdleStanding { .. }) => {
            awaits_people && judgement.coverage().uncovered.iter().all(|file| file.planned)
        }
        Ok(_)
        | Err(
            Objection::BrokenRules(_)
            | Objection::RulesAndTargets
            | Objection::Unverifiable(_)
            | Objection::Undecided,
        ) => false,
    }
}

/// What follows the verdict: it notifies who can sign, and gives their one command.
pub(super) fn call_to_sign(demand: &Demand, event: &CiEvent, trusted: &Trusted) -> String {
    let address = event
        .url
        .as_deref()
        .map(shell_quote)
        .or(event.number.map(|number| format!("--pr {number}")));
    let address = address.filter(|_| trusted.config.keeps_records_in_refs());
    let command = match (address, event.branch.as_ref().filter(|_| !event.is_fork)) {
        (Some(address), _) => code_span(&format!("countersign approve {address}")),
        (None, Some(branch)) => {
            code_span(&format!("countersign approve --pr {}", shell_quote(branch)))
        }
        (None, None) => "`countersign approve --push` on its branch".to_owned(),
    };
    let signers = demand.signers().into_iter();
    let mentions = signers.filter_map(|person| mention(person, &trusted.config.requests));
    let mut call = match Vec::from_iter(mentions.take(MAX_MENTIONS)).as_slice() {
        [] => format!("\nTo read and sign it: {command}"),
        mentions => format!("\n{}, to read and sign it: {command}", mentions.join(", ")),
    };
    if demand.accepts_denials {
        call.push_str("\nSigning accepts what is denied, for this change alone.");
    }
    call
}

/// A name is not taken for a login, which could be a stranger's.
pub(super) fn mention(person: &Label, requests: &Requests) -> Option<String> {
    let login = requests.logins.get(person).filter(|login| is_login(login))?;
    Some(format!("@{login}"))
}
