//! The part of the check's comment that asks people to sign.

use std::collections::BTreeSet;

use countersign_commands::check::PullRequestCheck;
use countersign_core::document::ids::Label;
use countersign_core::trust::quorum::MissingApprovals;
use countersign_gate::request::{ExaminedPlan, Objection, PlanObjection};
use countersign_gate::standing::{NotInForce, StandingError};
use countersign_project::config::Requests;
use countersign_project::trusted::Trusted;
use countersign_review::escape::code_span;
use countersign_review::shell_quote;
use countersign_setup::pipeline::is_login;

use super::event::CiEvent;

/// A large team is not notified as a whole.
const MAX_MENTIONS: usize = 10;

/// Whether more signatures are what a plan needs first.
pub(super) fn lacks_quorum(plan: &ExaminedPlan) -> bool {
    plan.objections().iter().any(PlanObjection::is_below_quorum) && !missing(plan).is_empty()
}

/// Whether every edit has its plan, and nothing but signatures keeps a plan from passing.
pub(super) fn lacks_only_signatures(checked: &PullRequestCheck) -> bool {
    let judgement = &checked.found.judgement;
    let mut objections = checked.found.plans.iter().flat_map(ExaminedPlan::objections);
    matches!(judgement.mergeable(), Err(Objection::Uncovered | Objection::RefusedPlan))
        && judgement.coverage().uncovered.iter().all(|file| file.planned)
        && objections.all(|objection| objection.is_below_quorum())
}

fn missing(plan: &ExaminedPlan) -> &[MissingApprovals] {
    let quorum = plan.checks().and_then(|checks| checks.quorum());
    quorum.filter(|quorum| quorum.rejected.is_empty()).map_or(&[], |quorum| &quorum.missing)
}

/// Names who can sign, each person once, and gives their command. `None` if no signature would help.
pub(super) fn call_to_sign(
    checked: &PullRequestCheck,
    event: &CiEvent,
    trusted: &Trusted,
) -> Option<String> {
    let objection = checked.found.judgement.mergeable().err()?;
    let can_pass = |plan: &&ExaminedPlan| {
        let verdict = plan.checks().and_then(|checks| checks.verdict());
        verdict.is_some_and(|verdict| verdict.passes() || verdict.awaits_acceptance())
    };
    let waiting = checked.found.plans.iter().filter(|plan| !plan.passes()).filter(can_pass);
    let places: Vec<&MissingApprovals> = waiting.flat_map(missing).collect();
    let mut people: BTreeSet<Label> =
        places.iter().flat_map(|place| &place.could).cloned().collect();
    if let Objection::IdleStanding { name, error } = objection {
        people.extend(signers_of_standing(checked, name, error, trusted));
    }
    if event.is_queue || people.is_empty() {
        return None;
    }
    let requests = &trusted.config.requests;
    let mut names: Vec<String> =
        people.iter().take(MAX_MENTIONS).map(|person| mention(person, requests)).collect();
    names.extend((people.len() > MAX_MENTIONS).then(|| "others".to_owned()));
    let who = names.join(", ");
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
    Some(format!("Who can sign: {who}. To read and approve it: {command}\n\n"))
}

/// Whose signatures would put a proposed standing approval in force.
fn signers_of_standing(
    checked: &PullRequestCheck,
    name: &str,
    error: &StandingError,
    trusted: &Trusted,
) -> Vec<Label> {
    if let StandingError::NotInForce(NotInForce::Requester(author)) = error {
        return vec![author.clone()];
    }
    if !matches!(error, StandingError::NotInForce(NotInForce::BelowQuorum(_))) {
        return Vec::new();
    }
    let proposed = &checked.found.proposed_standing;
    let standing = proposed.iter().find(|standing| standing.terms.name.as_str() == name);
    let quorum = standing.and_then(|standing| standing.signed.quorum(&trusted.root, &[]).ok());
    quorum.into_iter().flat_map(|quorum| quorum.missing).flat_map(|place| place.could).collect()
}

/// A name is not taken for a login, which could be a stranger's.
pub(super) fn mention(person: &Label, requests: &Requests) -> String {
    match requests.logins.get(person).filter(|login| is_login(login)) {
        Some(login) => format!("@{login}"),
        None => person.to_string(),
    }
}
