//! Finds removals that have no effect: fields that an operation gives up, but that remain because
//! another manager owns them too.

use std::collections::BTreeSet;

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::json::list;
use countersign_manifest::document::operation::Action;
use countersign_remote::kubernetes::{FIELD_MANAGER, ManagedEntry, ManagedFields};
use countersign_target::values::str_field;
use serde_json::Value;

use super::field_path::{self, ManagedPath};
use super::normalize::Normalizer;

/// The sorted paths that we no longer own in the previewed object, but that keep their value
/// because another manager owns them.
pub(super) fn find(live: &Value, previewed: &Value, normalizer: &Normalizer) -> Vec<Pointer> {
    // Fast path: if we own the same fields as before, nothing was removed.
    let (was, is) = (our_fields_v1(live), our_fields_v1(previewed));
    if was.is_none() || was == is {
        return Vec::new();
    }
    let (before, after) = (ManagedFields::from_object(live), ManagedFields::from_object(previewed));
    let owned = owned_paths(&after, previewed, is_ours);
    let held = owned_paths(&after, previewed, |entry| !is_ours(entry));
    let mut found = BTreeSet::new();
    for steps in owned_paths(&before, live, is_ours) {
        // Owning an empty map does not include the entries that others add to it.
        let kept = owned.iter().any(|own| own.starts_with(&steps));
        let taken = held.iter().any(|other| other.starts_with(&steps));
        let Some(place) = field_path::to_pointer(&steps, previewed).filter(|_| !kept && taken)
        else {
            continue;
        };
        let same = field_path::value_at(&steps, live) == previewed.pointer(place.as_str());
        if same && !normalizer.ignores(&place, previewed) {
            found.insert(place);
        }
    }
    found.into_iter().collect()
}

/// The fields that only we own and that the operation no longer sets.
pub(super) fn released_fields(action: &Action, live: &Value) -> Vec<Pointer> {
    let managed = ManagedFields::from_object(live);
    let held = owned_paths(&managed, live, |entry| !is_ours(entry));
    let ours = owned_paths(&managed, live, is_ours).into_iter();
    ours.filter(|steps| !held.contains(steps) && !field_path::sets_field(action, steps, live))
        .filter_map(|steps| field_path::to_pointer(&steps, live))
        .collect()
}

fn is_ours(entry: &ManagedEntry) -> bool {
    (entry.manager.as_str(), entry.operation.as_str(), entry.subresource.as_str())
        == (FIELD_MANAGER, "Apply", "")
}

fn owned_paths(
    managed: &ManagedFields,
    object: &Value,
    which: impl Fn(&ManagedEntry) -> bool,
) -> BTreeSet<ManagedPath> {
    let entries = managed.entries.iter().filter(|entry| which(entry));
    entries
        .flat_map(|entry| &entry.fields)
        .map(|field| field_path::from_pointer(field, object))
        .collect()
}

/// The raw `fieldsV1` of our `Apply` entry.
fn our_fields_v1(object: &Value) -> Option<&Value> {
    managed_entries(object).iter().find(|entry| is_our_entry(entry))?.get("fieldsV1")
}

/// The raw `managedFields` of an object.
pub(super) fn managed_entries(object: &Value) -> &[Value] {
    list(object, "/metadata/managedFields")
}

/// Whether a raw entry is our `Apply` entry.
pub(super) fn is_our_entry(entry: &Value) -> bool {
    ["manager", "operation", "subresource"].map(|name| str_field(entry, name))
        == [FIELD_MANAGER, "Apply", ""]
}
