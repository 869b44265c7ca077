//! The one question before signing: yes or no, or a name if something cannot be taken back.

use countersign_core::document::denial::{AcceptableRule, Denial};
use countersign_core::document::exit_code::Code;
use countersign_gate::OfflineChecks;
use countersign_manifest::document::effect::Class;
use countersign_manifest::document::operation::ResourceRef;
use countersign_plan::Plan;
use countersign_plan::built::marks::Cause;
use countersign_project::workflow_error::WorkflowError;

use crate::Session;
use crate::session::is_yes;

/// What an approver is asked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Question {
    /// The prompt. Untrusted text.
    pub text: String,
    /// The name to type; `None` if the answer is yes or no.
    name: Option<String>,
    /// The options that stand for the answer in a script.
    options: String,
}

/// Something that an approver must not sign unawares.
struct Danger {
    sentence: String,
    /// What the sentence names, such as `policy`, and its name.
    noun: String,
    name: String,
    option: String,
}

impl Question {
    /// The question for plans that wait for approvals.
    pub fn about(examined: &[&OfflineChecks]) -> Self {
        let plans: Vec<&Plan> = examined.iter().map(|checks| checks.plan()).collect();
        let denials = examined.iter().flat_map(|checks| checks.acceptable_denials());
        Self::new(&plans, &Vec::from_iter(denials.cloned()))
    }

    /// The question for plans that are signed together. The signatures would accept the `denials`.
    pub(super) fn new(plans: &[&Plan], denials: &[Denial]) -> Self {
        let dangers = [data_loss(plans), denial(denials), unknown_effect(plans)];
        let dangers: Vec<Danger> = dangers.into_iter().flatten().collect();
        let digests = if plans.len() == 1 { "--digest HEX" } else { "--digest HEX,HEX" };
        let mut options = digests.to_owned();
        let mut text = String::new();
        for danger in &dangers {
            options.push_str(&format!(" {}", danger.option));
            text.push_str(&format!("{} ", danger.sentence));
        }
        let mut changes = plans.iter().flat_map(|plan| &plan.document().effect.changes);
        if changes.any(|change| change.class == Class::Outage) {
            options.push_str(" --acknowledge outage");
        }
        let signed = match plans.len() {
            1 => "this plan".to_owned(),
            count => format!("these {count} plans"),
        };
        let worst = dangers.into_iter().next();
        text.push_str(&match &worst {
            Some(Danger { noun, .. }) => format!("To sign {signed}, type the name of the {noun}:"),
            None => format!("Sign {signed}? [y/N]"),
        });
        Self { text, name: worst.map(|danger| danger.name), options }
    }

    /// Whether the answer is a name, and not yes or no.
    pub fn needs_name(&self) -> bool {
        self.name.is_some()
    }

    /// Fails unless the answer is right.
    pub(super) fn ask(&self, session: &mut Session<'_>) -> Result<(), WorkflowError> {
        let answer = session.ask(&self.text, &self.options)?;
        let declined = WorkflowError::new(Code::Error, "declined: nothing was signed");
        match &self.name {
            Some(name) if answer == *name => Ok(()),
            Some(name) => Err(declined.because(format!("the answer was {answer:?}, not {name:?}"))),
            None if is_yes(&answer) => Ok(()),
            None => Err(declined),
        }
    }
}

fn data_loss(plans: &[&Plan]) -> Option<Danger> {
    let changes = plans
        .iter()
        .flat_map(|plan| std::iter::zip(&plan.document().effect.changes, plan.assessments()));
    let mut lost: Vec<_> = changes.filter(|(change, _)| change.class == Class::DataLoss).collect();
    // A loss that a rule knows of is named first.
    lost.sort_by_key(|(_, assessment)| assessment.is_unexamined_deletion());
    let ((first, assessment), others) = lost.split_first()?;
    let ResourceRef { kind, name, .. } = &first.resource;
    let is_unrendered = first.after.is_null()
        && (Cause::of(&first.before).is_some_and(Cause::lacks_build)
            || plans.iter().all(|plan| !plan.document().effect.target.unbuilt_reason().is_empty()));
    let effect = match others.len() {
        0 if is_unrendered => {
            "could not be rendered, so it counts as deleted with its data".to_owned()
        }
        0 if assessment.is_unexamined_deletion() && first.after.is_null() => {
            "is deleted, and no rule examined what is lost".to_owned()
        }
        0 => "may lose data".to_owned(),
        count => format!("and {count} more may lose data"),
    };
    Some(Danger {
        sentence: format!("{kind} {name} {effect}."),
        noun: kind.clone(),
        name: name.clone(),
        option: "--acknowledge data-loss".to_owned(),
    })
}

fn denial(denials: &[Denial]) -> Option<Danger> {
    let rules: Vec<AcceptableRule> = Denial::rules(denials).into_iter().collect();
    let name = rules.first()?.to_string();
    let list = Denial::rule_list(denials);
    let (sentence, noun) = match rules.len() {
        1 => (format!("You accept what policy {list} denies."), "policy"),
        _ => (format!("You accept what these policies deny: {list}."), "first policy"),
    };
    Some(Danger { sentence, noun: noun.to_owned(), name, option: format!("--accept {list}") })
}

fn unknown_effect(plans: &[&Plan]) -> Option<Danger> {
    let mut documents = plans.iter().map(|plan| plan.document());
    let unknown = documents.find(|plan| plan.effect.is_unknown())?;
    let target = &unknown.proposal.target;
    Some(Danger {
        sentence: format!("The effect on target {target} is unknown."),
        noun: "target".to_owned(),
        name: target.to_string(),
        option: "--acknowledge effect-unknown".to_owned(),
    })
}
