//! Notes shown with a plan. They are not part of it, because they can change at any time.

use std::collections::BTreeSet;

use countersign_manifest::document::effect::{Change, Effect};
use countersign_manifest::document::stack::Stack;
use countersign_manifest::template::nested::StackNode;
use countersign_plan::check::cloudformation::lost_exports;
use countersign_project::config::CloudformationTarget;
use countersign_project::secrets::stack::Secrets;
use countersign_target::values::entries;
use serde_json::Value;

use super::{AwsConnector, drift_notes};

pub(super) fn notes(
    effect: &Effect,
    target: &CloudformationTarget,
    connector: &AwsConnector,
) -> Vec<String> {
    let told =
        effect.stack().into_iter().flat_map(|stack| secret_output_notes(stack, &BTreeSet::new()));
    let told = told.chain(importers_note(effect));
    told.chain(drift_notes(effect, target, connector)).collect()
}

/// Warns about new or changed outputs that reveal a secret.
fn secret_output_notes(stack: &Stack, inherited: &BTreeSet<String>) -> Vec<String> {
    let deployed = stack.deployed.as_ref().map_or(&Value::Null, |deployed| &deployed.template);
    let secrets =
        Secrets::new(deployed, &stack.template, &stack.not_secret).with_parameters(inherited);
    let mut notes = Vec::new();
    for (name, output) in entries(&stack.template, "Outputs") {
        let tells = output.get("Value").is_some_and(|value| secrets.is_referenced_in(value));
        if tells && deployed.get("Outputs").and_then(|known| known.get(name)) != Some(output) {
            notes.push(format!(
                "Output {name} reveals a secret value to anyone who can describe the stack."
            ));
        }
    }
    for (logical, inner) in &stack.nested {
        notes.extend(secret_output_notes(inner, &secrets.passed_to(logical)));
    }
    notes
}

/// Names the stacks that must be applied first because they import an export that is being removed.
fn importers_note(effect: &Effect) -> Option<String> {
    let stack = effect.stack()?;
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
