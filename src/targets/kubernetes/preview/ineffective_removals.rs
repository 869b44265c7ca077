//! Finds removals that have no effect: fields that an operation gives up, but that remain because
//! another manager owns them too.

use std::collections::BTreeSet;

use serde_json::Value;

use super::field_path::{self, Steps};
use super::normalize::Lens;
use crate::document::ids::Pointer;
use crate::document::operation::Action;
use crate::targets::kubernetes::client::{FIELD_MANAGER, Managed, ManagedEntry};

/// The sorted paths that we no longer own in the previewed object, but that keep their value
/// because another manager owns them.
pub(super) fn without_effect(live: &Value, previewed: &Value, lens: &Lens) -> Vec<Pointer> {
    // Fast path: if we own the same fields as before, nothing was removed.
    let (was, is) = (raw(live), raw(previewed));
    if was.is_none() || was == is {
        return Vec::new();
    }
    let (before, after) = (Managed::of(live), Managed::of(previewed));
    let owned = steps_of(&after, previewed, is_ours);
    let held = steps_of(&after, previewed, |entry| !is_ours(entry));
    let mut found = BTreeSet::new();
    for steps in steps_of(&before, live, is_ours) {
        // Owning an empty map does not include the entries that others add to it.
        let kept = owned.iter().any(|own| own.starts_with(&steps));
        let taken = held.iter().any(|other| other.starts_with(&steps));
        let Some(place) = field_path::pointer(&steps, previewed).filter(|_| !kept && taken) else {
            continue;
        };
        let old =
            field_path::pointer(&steps, live).and_then(|at| live.pointer(at.as_str()).cloned());
        let same = old.as_ref() == previewed.pointer(place.as_str());
        if same && !lens.passes_over(&place, previewed) {
            found.insert(place);
        }
    }
    found.into_iter().collect()
}

/// The fields that only we own and that the operation no longer sets.
pub(super) fn given_up(action: &Action, live: &Value) -> Vec<Pointer> {
    let managed = Managed::of(live);
    let held = steps_of(&managed, live, |entry| !is_ours(entry));
    let ours = steps_of(&managed, live, is_ours).into_iter();
    ours.filter(|steps| !held.contains(steps) && !field_path::sets(action, steps, live))
        .filter_map(|steps| field_path::pointer(&steps, live))
        .collect()
}

fn is_ours(entry: &ManagedEntry) -> bool {
    (entry.manager.as_str(), entry.operation.as_str(), entry.subresource.as_str())
        == (FIELD_MANAGER, "Apply", "")
}

fn steps_of(
    managed: &Managed,
    object: &Value,
    which: impl Fn(&ManagedEntry) -> bool,
) -> BTreeSet<Steps> {
    let entries = managed.entries.iter().filter(|entry| which(entry));
    entries.flat_map(|entry| &entry.fields).map(|field| field_path::steps(field, object)).collect()
}

/// The raw `fieldsV1` of our `Apply` entry.
fn raw(object: &Value) -> Option<&Value> {
    let text = |entry: &Value, member: &str| {
        entry.get(member).and_then(Value::as_str).unwrap_or_default().to_owned()
    };
    let entries = object.pointer("/metadata/managedFields")?.as_array()?;
    let ours = entries.iter().find(|entry| {
        text(entry, "manager") == FIELD_MANAGER
            && text(entry, "operation") == "Apply"
            && text(entry, "subresource").is_empty()
    })?;
    ours.get("fieldsV1")
}
