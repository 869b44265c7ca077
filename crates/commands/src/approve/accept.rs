//! The denials that an approval accepts, and the option `--accept`.

use countersign_core::document::denial::{AcceptableRule, Denial};
use countersign_core::document::exit_code::Code;
use countersign_gate::OfflineChecks;
use countersign_policy::verdict::acceptable_rule;
use countersign_project::workflow_error::WorkflowError;

use super::{ApproveRequest, PlanUnderReview};
use crate::Session;

impl PlanUnderReview<'_> {
    /// The denials that an approval of this plan names.
    pub(super) fn denials_to_accept(&self) -> &[Denial] {
        // The review of an emergency allows no apply.
        if self.applied_in.is_some() { &[] } else { self.examined.acceptable_denials() }
    }
}

/// What a rule says about each object.
fn messages(rule: AcceptableRule, examined: &OfflineChecks) -> Vec<String> {
    // Others may have accepted them already.
    let findings = examined
        .verdict()
        .into_iter()
        .flat_map(|verdict| verdict.deny.iter().chain(&verdict.accepted));
    let own = findings.filter(|finding| acceptable_rule(&finding.rule) == Some(rule));
    own.map(|finding| finding.message.clone()).collect()
}

/// Says what `--accept` accepts.
pub(super) fn note_accepted(
    args: &ApproveRequest,
    reviewed: &PlanUnderReview<'_>,
    session: &mut Session<'_>,
) {
    let rules = Denial::rules(reviewed.denials_to_accept());
    for rule in rules.into_iter().filter(|rule| args.accept.contains(rule)) {
        for message in messages(rule, &reviewed.examined) {
            session.note(&format!("You accept {rule}: {message}"));
        }
    }
}

/// Fails unless `--accept` names every rule that denies the plan.
pub(super) fn check_option(
    args: &ApproveRequest,
    reviewed: &PlanUnderReview<'_>,
) -> Result<(), WorkflowError> {
    let rules = Denial::rules(reviewed.denials_to_accept());
    let Some(rule) = rules.into_iter().find(|rule| !args.accept.contains(rule)) else {
        return Ok(());
    };
    let message = format!("policy {rule} denies the plan, and --accept does not name it");
    Err(WorkflowError::new(Code::PolicyDenied, message)
        .because_all(messages(rule, &reviewed.examined)))
}
