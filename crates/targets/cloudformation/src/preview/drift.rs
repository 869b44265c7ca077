//! Reports resources that were changed outside CloudFormation. A change set only compares
//! templates, so the plan's `before` does not show their actual state.

use std::collections::BTreeMap;
use std::thread;

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::effect::{Change, Effect, TargetIdentity};
use countersign_project::config::CloudformationTarget;
use countersign_project::secrets::stack::Secrets;
use countersign_target::values::overlaps;
use serde_json::{Value, json};

use super::{AwsConnector, join_thread};
use crate::client::{AwsError, AwsErrorKind, Drift};

/// How many resources are checked in total, and how many concurrently.
const MAX_RESOURCES: usize = 40;
pub(super) const CONCURRENCY: usize = 8;

/// Describes drift in the resources that a plan changes, and names those that cannot be checked.
pub fn drift_notes(
    effect: &Effect,
    target: &CloudformationTarget,
    connector: &AwsConnector,
) -> Vec<String> {
    let (Some(stack), TargetIdentity::Cloudformation { stack: name, stack_id, .. }) =
        (effect.stack(), &effect.target)
    else {
        return Vec::new();
    };
    let Ok(here) = connector.connection(target) else { return Vec::new() };
    let there = |change: &&Change| {
        change.resource.namespace == *name && !change.before.is_null() && !change.after.is_null()
    };
    let changes: Vec<&Change> = effect.changes.iter().filter(there).collect();
    let deployed = stack.deployed.as_ref().map_or(&Value::Null, |deployed| &deployed.template);
    let secrets = Secrets::new(deployed, &stack.template, &stack.not_secret);
    let (mut notes, mut denied) = (Vec::new(), false);
    let mut unchecked: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for some in changes.chunks(CONCURRENCY).take(MAX_RESOURCES / CONCURRENCY) {
        let found: Vec<_> = thread::scope(|scope| {
            let ask = |change: &&Change| {
                let logical = change.resource.name.clone();
                scope.spawn(move || here.service.detect_drift(stack_id, &logical, false))
            };
            let asked: Vec<_> = some.iter().map(ask).collect();
            asked.into_iter().map(join_thread).collect()
        });
        for (change, found) in some.iter().zip(found) {
            match found {
                Ok(None | Some(Drift::Unchecked)) => {}
                Ok(Some(Drift::Unknown(reason))) => {
                    unchecked.entry(reason).or_default().push(&change.resource.name);
                }
                Ok(Some(drift)) => {
                    notes.push(connector.vault().redact(&describe_drift(change, &drift, &secrets)))
                }
                Err(failure) if failure.why == AwsErrorKind::Denied => denied = true,
                Err(failure) if is_not_emulated(&failure) => {}
                Err(failure) => {
                    unchecked.entry(failure.to_string()).or_default().push(&change.resource.name);
                }
            }
        }
        if denied {
            let right = "`cloudformation:DetectStackResourceDrift`";
            notes.push(format!(
                "Cannot check these resources for manual changes: {right} is denied."
            ));
            break;
        }
    }
    for (reason, resources) in unchecked {
        let note = format!("Cannot check {} for manual changes: {reason}", resources.join(", "));
        notes.push(connector.vault().redact(&note));
    }
    if changes.len() > MAX_RESOURCES && !denied {
        notes.push(format!(
            "Only {MAX_RESOURCES} of {} resources were checked for manual changes; `countersign drift` checks all of an applied stack.",
            changes.len()
        ));
    }
    notes
}

/// Whether the endpoint is an emulator that has no drift detection at all.
fn is_not_emulated(failure: &AwsError) -> bool {
    let phrases = ["not yet implemented", "not yet been emulated", "not currently supported"];
    failure.why == AwsErrorKind::NoResponse
        && phrases.iter().any(|one| failure.message.contains(one))
}

fn describe_drift(change: &Change, drift: &Drift, secrets: &Secrets<'_>) -> String {
    let resource = &change.resource;
    let name = format!("{} {}/{}", resource.kind, resource.namespace, resource.name);
    let Drift::Modified { properties, paths, .. } = drift else {
        return format!("{name} was deleted outside of CloudFormation.");
    };
    let object = json!({"Type": resource.kind, "Properties": properties});
    let hidden = secrets.with_partial(&object, secrets.in_change(resource, &object));
    let values = paths.iter().map(|path| {
        let place: Option<Pointer> = format!("/Properties{path}").parse().ok();
        let secret = place.is_none_or(|at| overlaps(&at, &hidden));
        match properties.pointer(path) {
            Some(value) if !secret => format!("{path} is {value}"),
            Some(_) => format!("{path} has another value"),
            None => format!("{path} is absent"),
        }
    });
    let values = values.collect::<Vec<_>>().join(", ");
    format!("{name} was changed outside of CloudFormation: {values}.")
}
