//! Tells what has changed outside of the program since the last apply.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::ResourceId;
use countersign_risk::objects::observed::ObservedChange;
use countersign_target::values::{entries, is_blank, items, member, str_field};
use serde_json::Value;

use super::projection::{pointer, resource_ref};

/// The addresses that the program lists under "Objects have changed outside of": those whose changed
/// attributes may have led to a planned change. The JSON has every difference that the refresh found.
pub(super) fn listed_by_program(document: &Value) -> Vec<String> {
    let changes = items(document, "resource_changes").map(|one| member(one, "change"));
    let outputs = entries(document, "output_changes").map(|(_, change)| change);
    if changes.chain(outputs).all(|change| *member(change, "actions") == Value::from(["no-op"])) {
        return Vec::new();
    }
    let mut relevant: BTreeMap<&str, Vec<_>> = BTreeMap::new();
    for one in items(document, "relevant_attributes") {
        let paths = relevant.entry(str_field(one, "resource")).or_default();
        paths.extend(pointer(member(one, "attribute")));
    }
    let is_listed = |drift: &&Value| {
        let change = member(drift, "change");
        let (before, after) = (member(change, "before"), member(change, "after"));
        let mut paths = relevant.get(str_field(drift, "address")).into_iter().flatten();
        paths.any(|at| after.is_null() || before.pointer(at.as_str()) != after.pointer(at.as_str()))
    };
    let listed = items(document, "resource_drift").filter(is_listed);
    listed.map(|drift| str_field(drift, "address").to_owned()).collect()
}

/// Warns of each changed resource that is not as the last apply left it. Only attributes are named,
/// because their old values are not masked.
pub(super) fn note_outside_changes(document: &Value, changes: &mut [ObservedChange]) {
    let drift = items(document, "resource_drift");
    let drift: BTreeMap<ResourceId, &Value> =
        drift.map(|one| (resource_ref(one).id(), one)).collect_map();
    // A refresh turns null into empty values.
    let is_unset = |value: &&Value| is_blank(value);
    for change in changes {
        let Some(one) = drift.get(&change.resource.id()) else { continue };
        let sides = ["/change/before", "/change/after"].map(|at| one.pointer(at)?.as_object());
        let [Some(before), Some(after)] = sides else {
            change.warnings.push("it was deleted outside of this module".to_owned());
            continue;
        };
        let differs = |name: &&String| {
            let [old, new] =
                [before, after].map(|side| side.get(*name).filter(|value| !is_unset(value)));
            old != new
        };
        let names: BTreeSet<&str> =
            before.keys().chain(after.keys()).filter(differs).map(String::as_str).collect();
        let names = Vec::from_iter(names).join(", ");
        change.warnings.extend(
            (!names.is_empty()).then(|| format!("changed outside of this module: {names}")),
        );
    }
}
