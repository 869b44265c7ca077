//! Has an approver accept the denials of a plan explicitly, rule by rule.

use countersign_core::document::denial::{AcceptableRule, Denial};
use countersign_core::document::exit_code::Code;
use countersign_gate::OfflineChecks;
use countersign_project::workflow_error::WorkflowError;

use super::confirm::{Question, ask};
use super::{ApproveRequest, PlanUnderReview};
use crate::Session;

impl PlanUnderReview<'_> {
    /// The denials that an approval of this plan names.
    pub(super) fn denials_to_accept(&self) -> &[Denial] {
        // The review of an emergency allows no apply.
        if self.applied_in.is_some() { &[] } else { self.examined.acceptable_denials() }
    }
}

/// One prompt for each rule that denies the plan.
pub(super) fn questions(examined: &OfflineChecks) -> Vec<Question> {
    let rules = Denial::rules(examined.acceptable_denials());
    rules.into_iter().map(|rule| question(rule, examined)).collect()
}

fn question(rule: AcceptableRule, examined: &OfflineChecks) -> Question {
    Question {
        details: messages(rule, examined),
        text: format!("Policy {rule} denies this. Type {rule} to accept it for this plan:"),
        answer: rule.to_string(),
        flag: format!("--digest HEX --accept {}", Denial::rule_list(examined.acceptable_denials())),
    }
}

/// What a rule says about each object. A review may have folded some of it.
fn messages(rule: AcceptableRule, examined: &OfflineChecks) -> Vec<String> {
    // Others may have accepted them already.
    let findings =
        examined.verdict().into_iter().flat_map(|one| one.deny.iter().chain(&one.accepted));
    let own = findings.filter(|finding| AcceptableRule::of_finding(&finding.rule) == Some(rule));
    own.map(|finding| finding.message.clone()).collect()
}

/// Asks about each rule that `--accept` does not name. With `--digest`, it must name all.
pub(super) fn confirm_denials(
    args: &ApproveRequest,
    reviewed: &PlanUnderReview<'_>,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    let denials = reviewed.denials_to_accept();
    for rule in Denial::rules(denials) {
        let question = question(rule, &reviewed.examined);
        if args.accept.contains(&rule) {
            question
                .details
                .iter()
                .for_each(|one| session.note(&format!("You accept {rule}: {one}")));
        } else if args.digest.is_empty() {
            ask(&question, session)?;
        } else {
            let message = format!("policy {rule} denies the plan, and --accept does not name it");
            let all = Denial::rule_list(denials);
            return Err(WorkflowError::new(Code::PolicyDenied, message)
                .because_all(&question.details)
                .hint(format!(
                    "if this is intended, accept it for this plan: add `--accept={all}`"
                )));
        }
    }
    Ok(())
}
