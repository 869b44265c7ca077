//! Derives each resource's outcome from the operation's events.

use std::collections::{BTreeMap, BTreeSet};

use super::StackError;
use super::stack_events::Ended;
use crate::apply::report::{Report, Stop};
use crate::custody::vault::{HIDDEN, Vault};
use crate::document::canonical;
use crate::document::effect::Change;
use crate::document::ids::Digest;
use crate::document::operation::ResourceRef;
use crate::plan::Plan;
use crate::targets::cloudformation::client::{Event, StackNow};
use crate::targets::cloudformation::template::nested;
use crate::targets::cloudformation::template::secrets::Secrets;

/// Status reasons of resources that failed only because another one did.
const DRAGGED: [&str; 3] = [
    "Resource creation cancelled",
    "Resource update cancelled",
    "The following resource(s) failed",
];

/// The report before anything is done.
pub(super) fn untouched(plan: &Plan) -> Report {
    Report::new(plan.document().effect.waves.iter().flatten().map(ToString::to_string))
}

/// How the whole operation ended.
enum End {
    Done,
    RolledBack,
    Failed,
    Running,
}

fn end(status: &str, deletes: bool) -> End {
    match (status, deletes) {
        ("DELETE_COMPLETE", true) => End::Done,
        ("CREATE_COMPLETE" | "UPDATE_COMPLETE" | "IMPORT_COMPLETE", false) => End::Done,
        ("ROLLBACK_COMPLETE" | "UPDATE_ROLLBACK_COMPLETE" | "DELETE_COMPLETE", false) => {
            End::RolledBack
        }
        (status, _) if status.ends_with("_IN_PROGRESS") => End::Running,
        _ => End::Failed,
    }
}

/// Builds the report, listing failed resources first, in order of failure.
pub(super) fn report(plan: &Plan, ended: &Ended, vault: &Vault) -> Report {
    let effect = &plan.document().effect;
    let deletes = effect.stack.as_ref().is_some_and(|stack| stack.template.is_null());
    let last: BTreeMap<&str, &Event> =
        ended.events.iter().map(|event| (event.logical.as_str(), event)).collect();
    let failures: Vec<&Event> = ended.events.iter().filter(|event| failed(event)).collect();
    let mut changes: Vec<&Change> = effect.changes.iter().collect();
    let first = |change: &&Change| {
        let of = |event: &&Event| is_of(event, change);
        failures.iter().position(of).unwrap_or(usize::MAX)
    };
    changes.sort_by_key(first);
    let mut report = Report::new(changes.iter().map(|change| change.id.to_string()));
    let why = failures.first().map(|event| told(event, vault));
    let why = why.unwrap_or_else(|| undone(ended, vault));
    let end = end(&ended.status, deletes);
    for (at, change) in changes.iter().enumerate() {
        let own = failures.iter().find(|event| is_of(event, change));
        let done = last.get(place(change));
        let done = done.is_some_and(|event| event.status.ends_with("_COMPLETE"));
        match (&end, own) {
            (End::Done, _) => report.wrote(at, digest(change)),
            (_, Some(event)) => report.failed(at, None, vault.filter(&event.reason)),
            (End::Failed, None) if done => report.wrote(at, digest(change)),
            (End::Failed | End::RolledBack | End::Running, None) => {}
        }
    }
    match end {
        End::Done => report.gave(outputs(plan, &ended.now, vault)),
        End::RolledBack => {
            report.rolled_back();
            report.stopped(Stop::Stack(Box::new(StackError::RolledBack(why))));
        }
        End::Failed => {
            report.took_effect();
            let status = ended.status.clone();
            report.stopped(Stop::Stack(Box::new(StackError::Failed { reason: why, status })));
        }
        End::Running => {
            report.lost_sight();
            let status = ended.status.clone();
            report.stopped(Stop::Stack(Box::new(StackError::Left(status))));
        }
    }
    report
}

/// The logical ID whose events report on a change. Within a nested stack, that is the stack's.
fn place(change: &Change) -> &str {
    nested::outermost(nested::home(&change.resource)).unwrap_or(&change.resource.name)
}

/// Whether a failure event belongs to a change. A nested stack's event names the failed resource.
fn is_of(event: &Event, change: &Change) -> bool {
    let ResourceRef { namespace, name, .. } = &change.resource;
    event.logical == place(change) && (!nested::is_within(namespace) || event.reason.contains(name))
}

/// The reason for a rollback without a failed resource, such as a cancellation or an alarm.
fn undone(ended: &Ended, vault: &Vault) -> String {
    let rollbacks =
        ended.events.iter().filter(|event| event.status.ends_with("ROLLBACK_IN_PROGRESS"));
    let said = rollbacks.map(|event| &event.reason).chain([&ended.now.reason]);
    let said = said.into_iter().find(|reason| !reason.is_empty());
    said.map_or_else(|| "the service does not say why".to_owned(), |reason| vault.filter(reason))
}

/// Whether a resource failed for its own reason and not because another one did.
fn failed(event: &Event) -> bool {
    let dragged = DRAGGED.iter().any(|text| event.reason.starts_with(text));
    event.status.ends_with("_FAILED") && !dragged
}

fn told(event: &Event, vault: &Vault) -> String {
    let reason = match event.reason.is_empty() {
        true => event.status.clone(),
        false => vault.filter(&event.reason),
    };
    format!("{} {}: {reason}", event.kind, event.logical)
}

/// The digest of the resource as the executed change set leaves it.
fn digest(change: &Change) -> Option<Digest> {
    let there = !change.after.is_null();
    there.then(|| canonical::to_jcs(&change.after).ok()).flatten().map(|bytes| Digest::of(&bytes))
}

/// The stack's outputs, with values derived from secrets hidden.
fn outputs(plan: &Plan, now: &StackNow, vault: &Vault) -> BTreeMap<String, String> {
    let Some(stack) = &plan.document().effect.stack else { return BTreeMap::new() };
    let none = serde_json::Value::Null;
    let secrets = Secrets::of(&none, &stack.template, &stack.not_secret);
    let declared = stack.template.get("Outputs");
    let hidden: BTreeSet<&String> = declared
        .and_then(serde_json::Value::as_object)
        .into_iter()
        .flatten()
        .filter(|(_, output)| secrets.is_in(output))
        .map(|(name, _)| name)
        .collect();
    let shown = |output: &crate::targets::cloudformation::client::Output| match hidden
        .contains(&output.key)
    {
        true => HIDDEN.to_owned(),
        false => vault.filter(&output.value),
    };
    now.outputs.iter().map(|output| (output.key.clone(), shown(output))).collect()
}
