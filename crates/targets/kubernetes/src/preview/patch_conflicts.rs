//! Finds other managers' fields that a patch changes. The server reports such conflicts for an
//! `apply` but not for a patch, so they are computed here.

use std::collections::BTreeSet;

use countersign_manifest::document::effect::Forced;
use countersign_manifest::document::operation::Action;
use countersign_remote::kubernetes::{FIELD_MANAGER, ManagedEntry, ManagedFields};
use serde_json::Value;

use super::field_path;

/// Other managers' fields that differ between `before` and `after`, sorted and deduplicated. Empty
/// unless the action is a patch. Owners are read from `live`; `before` is its form in the plan.
pub fn overwritten_fields(
    action: &Action,
    live: &Value,
    before: &Value,
    after: &Value,
) -> Vec<Forced> {
    if !matches!(action, Action::Patch(_)) {
        return Vec::new();
    }
    let mut found = BTreeSet::new();
    for entry in ManagedFields::from_object(live).entries.into_iter().filter(is_other_manager) {
        for field in entry.fields {
            let steps = field_path::from_pointer(&field, live);
            if field_path::value_at(&steps, before) != field_path::value_at(&steps, after) {
                found.insert(Forced { path: field, manager: entry.manager.clone() });
            }
        }
    }
    found.into_iter().collect()
}

/// Excludes subresource entries, whose fields a patch of the object does not write.
fn is_other_manager(entry: &ManagedEntry) -> bool {
    entry.manager != FIELD_MANAGER && entry.subresource.is_empty()
}
