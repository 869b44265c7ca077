//! Notes shown with a plan. They are not part of it, because they can change at any time.

use std::collections::BTreeSet;

use serde_json::Value;

use super::{AwsConnector, drift_notes};
use crate::config::CloudformationTarget;
use crate::document::effect::{Change, Effect};
use crate::targets::cloudformation::model::lost_exports;
use crate::targets::cloudformation::template::nested::StackNode;

pub(super) fn notes(
    effect: &Effect,
    target: &CloudformationTarget,
    connector: &AwsConnector,
) -> Vec<String> {
    let told = secret_output_notes(effect).into_iter().chain(importers_note(effect));
    told.chain(drift_notes(effect, target, connector)).collect()
}

/// Warns about new or changed outputs that reveal a secret.
fn secret_output_notes(effect: &Effect) -> Vec<String> {
    let Some(stack) = &effect.stack else { return Vec::new() };
    let mut notes = Vec::new();
    for place in StackNode::all(&effect.target, stack) {
        let outputs =
            |template: &Value| template.get("Outputs").and_then(Value::as_object).cloned();
        let deployed = place.stack.deployed.as_ref();
        let known = deployed.and_then(|deployed| outputs(&deployed.template)).unwrap_or_default();
        let secrets = place.secrets();
        for (name, output) in outputs(&place.stack.template).unwrap_or_default() {
            let tells = output.get("Value").is_some_and(|value| secrets.is_referenced_in(value));
            if tells && known.get(&name) != Some(&output) {
                notes.push(format!(
                    "Output {name} reveals a secret value to anyone who can describe the stack."
                ));
            }
        }
    }
    notes
}

/// Names the stacks that must be applied first because they import an export that is being removed.
fn importers_note(effect: &Effect) -> Option<String> {
    let stack = effect.stack.as_ref()?;
    let places = StackNode::all(&effect.target, stack);
    let importers: BTreeSet<&str> = places
        .iter()
        .flat_map(|place| {
            let itself = |change: &&Change| {
                change.resource.namespace.is_empty() && change.resource.name == place.name()
            };
            let change = effect.changes.iter().find(itself);
            let lost = change.map(|change| {
                lost_exports(&change.before, &change.after, place.name(), &place.stack.exports)
            });
            lost.unwrap_or_default()
        })
        .flat_map(|export| &export.importers)
        .map(String::as_str)
        .collect();
    let importers = importers.into_iter().collect::<Vec<_>>().join(", ");
    (!importers.is_empty()).then(|| {
        format!(
            "First remove the import from these stacks and apply them: {importers}. Until then, CloudFormation keeps the export."
        )
    })
}
