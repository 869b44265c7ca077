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

/// Says what `--accept` accepts. With `--digest`, it must name every rule that denies the plan.
pub(super) fn check_option(
    args: &ApproveRequest,
    reviewed: &PlanUnderReview<'_>,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    let denials = reviewed.denials_to_accept();
    for rule in Denial::rules(denials) {
        let messages = messages(rule, &reviewed.examined);
        if args.accept.contains(&rule) {
            for message in messages {
                session.note(&format!("You accept {rule}: {message}"));
            }
        } else if !args.digest.is_empty() {
            let message = format!("policy {rule} denies the plan, and --accept does not name it");
            let all = Denial::rule_list(denials);
            return Err(WorkflowError::new(Code::PolicyDenied, message)
                .because_all(&messages)
                .hint(format!(
                    "if this is intended, accept it for this plan: add `--accept={all}`"
                )));
        }
    }
    Ok(())
}
