//! Derives each resource's outcome from the operation's events.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_gate::apply::Report;
use countersign_manifest::document::effect::Change;
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::template::nested;
use countersign_plan::Plan;
use countersign_project::custody::vault::{HIDDEN, Vault};
use countersign_project::secrets::names;
use countersign_project::secrets::stack::Secrets;
use countersign_target::values::{digest, entries};

use super::stack_events::OperationState;
use super::{StackError, stack_error};
use crate::client::{LiveStack, Output, StackEvent};

/// Status reasons of resources that failed only because another one did.
const CASCADED_FAILURES: [&str; 3] = [
    "Resource creation cancelled",
    "Resource update cancelled",
    "The following resource(s) failed",
];

/// The report before anything is done.
pub(super) fn initial_report(plan: &Plan) -> Report {
    Report::new(plan.document().effect.waves.iter().flatten().map(ToString::to_string))
}

/// How the whole operation ended.
enum StackOutcome {
    Done,
    RolledBack,
    Failed,
    Running,
}

fn classify_status(status: &str, deletes: bool) -> StackOutcome {
    match (status, deletes) {
        ("DELETE_COMPLETE", true) => StackOutcome::Done,
        ("CREATE_COMPLETE" | "UPDATE_COMPLETE" | "IMPORT_COMPLETE", false) => StackOutcome::Done,
        ("ROLLBACK_COMPLETE" | "UPDATE_ROLLBACK_COMPLETE" | "DELETE_COMPLETE", false) => {
            StackOutcome::RolledBack
        }
        (status, _) if status.ends_with("_IN_PROGRESS") => StackOutcome::Running,
        _ => StackOutcome::Failed,
    }
}

/// Builds the report, listing failed resources first, in order of failure.
pub(super) fn build_report(plan: &Plan, ended: &OperationState, vault: &Vault) -> Report {
    let effect = &plan.document().effect;
    let deletes = effect.stack().is_some_and(|stack| stack.template.is_null());
    let last: BTreeMap<&str, &StackEvent> =
        ended.events.iter().map(|event| (event.logical.as_str(), event)).collect_map();
    let failures: Vec<&StackEvent> =
        ended.events.iter().filter(|event| is_root_failure(event)).collect();
    let mut changes: Vec<&Change> = effect.changes.iter().collect();
    let first = |change: &&Change| {
        let of = |event: &&StackEvent| belongs_to(event, change);
        failures.iter().position(of).unwrap_or(usize::MAX)
    };
    changes.sort_by_key(first);
    let mut report = Report::new(changes.iter().map(|change| change.id.to_string()));
    let why = failures.first().map(|event| describe_failure(event, vault));
    let why = why.unwrap_or_else(|| rollback_reason(ended, vault));
    let end = classify_status(&ended.status, deletes);
    for (at, change) in changes.iter().enumerate() {
        let own = failures.iter().find(|event| belongs_to(event, change));
        let done = last.get(event_logical_id(change));
        let done = done.is_some_and(|event| event.status.ends_with("_COMPLETE"));
        match (&end, own) {
            (StackOutcome::Done, _) => report.mark_written(at, digest(&change.after)),
            (_, Some(event)) => report.mark_failed(at, None, vault.redact(&event.reason)),
            (StackOutcome::Failed, None) if done => report.mark_written(at, digest(&change.after)),
            (StackOutcome::Failed | StackOutcome::RolledBack | StackOutcome::Running, None) => {}
        }
    }
    match end {
        StackOutcome::Done => report.set_outputs(outputs(plan, &ended.stack, vault)),
        StackOutcome::RolledBack => {
            report.mark_rolled_back();
            report.set_stop(stack_error(StackError::RolledBack(why)));
        }
        StackOutcome::Failed => {
            report.mark_changed();
            let status = ended.status.clone();
            report.set_stop(stack_error(StackError::Failed { reason: why, status }));
        }
        StackOutcome::Running => {
            report.mark_indeterminate();
            let status = ended.status.clone();
            report.set_stop(stack_error(StackError::StillRunning(status)));
        }
    }
    report
}

/// The logical ID whose events report on a change. Within a nested stack, that is the stack's.
fn event_logical_id(change: &Change) -> &str {
    nested::root_logical_id(nested::stack_name(&change.resource)).unwrap_or(&change.resource.name)
}

/// Whether a failure event belongs to a change. A nested stack's event names the failed resource.
fn belongs_to(event: &StackEvent, change: &Change) -> bool {
    let ResourceRef { namespace, name, .. } = &change.resource;
    event.logical == event_logical_id(change)
        && (!nested::is_nested(namespace) || event.reason.contains(name))
}

/// The reason for a rollback without a failed resource, such as a cancellation or an alarm.
fn rollback_reason(ended: &OperationState, vault: &Vault) -> String {
    let rollbacks =
        ended.events.iter().filter(|event| event.status.ends_with("ROLLBACK_IN_PROGRESS"));
    let said = rollbacks.map(|event| &event.reason).chain([&ended.stack.reason]);
    let said = said.into_iter().find(|reason| !reason.is_empty());
    said.map_or_else(|| "the service does not say why".to_owned(), |reason| vault.redact(reason))
}

/// Whether a resource failed for its own reason and not because another one did.
fn is_root_failure(event: &StackEvent) -> bool {
    let dragged = CASCADED_FAILURES.iter().any(|text| event.reason.starts_with(text));
    event.status.ends_with("_FAILED") && !dragged
}

fn describe_failure(event: &StackEvent, vault: &Vault) -> String {
    let reason = match event.reason.is_empty() {
        true => event.status.clone(),
        false => vault.redact(&event.reason),
    };
    format!("{} {}: {reason}", event.kind, event.logical)
}

/// The stack's outputs, with values derived from secrets hidden.
fn outputs(plan: &Plan, live: &LiveStack, vault: &Vault) -> BTreeMap<String, String> {
    let Some(stack) = plan.document().effect.stack() else { return BTreeMap::new() };
    let none = serde_json::Value::Null;
    let secrets = Secrets::new(&none, &stack.template, &stack.not_secret);
    let hidden: BTreeSet<&String> = entries(&stack.template, "Outputs")
        .filter(|(_, output)| secrets.is_referenced_in(output))
        .map(|(name, _)| name)
        .collect();
    let is_named = |name: &str, value: &str| {
        !stack.not_secret.contains(name) && names::is_secret(name, &value.into())
    };
    let shown = |output: &Output| {
        let is_hidden = hidden.contains(&output.key) || is_named(&output.key, &output.value);
        if is_hidden { HIDDEN.to_owned() } else { vault.redact(&output.value) }
    };
    live.outputs.iter().map(|output| (output.key.clone(), shown(output))).collect_map()
}
