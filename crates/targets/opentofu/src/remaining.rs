//! Works out what remains of an approved plan after a partial apply. A new plan may contain only
//! those changes.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::{Pointer, ResourceId};
use countersign_manifest::document::effect::{Change, Effect};
use countersign_manifest::document::root_module::{
    OUTPUT, PlannedChange, RootModule, address_of, resource,
};
use countersign_manifest::object;
use serde_json::Value;

/// The progress of one approved change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ChangeProgress {
    /// The change is complete.
    Done,
    /// All or part of the change remains to be applied.
    Pending,
    /// The object was created with this ID but is missing from the state.
    Orphaned(String),
    /// The object matches neither its old nor its approved state, or the new plan differs.
    Diverged(String),
}

/// The current state of the module.
pub(crate) struct LiveModule<'n> {
    /// What a new plan would do.
    pub(crate) effect: &'n Effect,
    /// The objects in the state, masked.
    pub(crate) live: &'n BTreeMap<ResourceId, Value>,
    /// The IDs of objects created by earlier attempts, according to the journal.
    pub(crate) created: &'n BTreeMap<ResourceId, String>,
}

/// Compares the approved changes with a new plan. Unapproved changes are listed last.
pub(crate) fn compare_with_approved(
    approved: &Effect,
    now: &LiveModule<'_>,
) -> Vec<(ResourceId, ChangeProgress)> {
    let planned = |module: Option<&RootModule>| -> BTreeMap<ResourceId, PlannedChange> {
        let all = module.iter().flat_map(|module| &module.planned);
        all.map(|one| (one.resource.clone(), one.clone())).collect_map()
    };
    let (was, is) = (planned(approved.module()), planned(now.effect.module()));
    let mut left: BTreeMap<&ResourceId, &Change> =
        now.effect.changes.iter().map(|change| (&change.id, change)).collect_map();
    let mut found = Vec::new();
    for change in &approved.changes {
        let other = left.remove(&change.id);
        let progress = match (other, was.get(&change.id), is.get(&change.id)) {
            // Outputs derive from the other changes and are known once those are done.
            _ if change.id.kind == OUTPUT => match other {
                Some(_) => ChangeProgress::Pending,
                None => ChangeProgress::Done,
            },
            _ if change.actions.is_empty() => ChangeProgress::Done,
            (None, Some(was), _)
                if was.actions == ["forget"] && !now.live.contains_key(&change.id) =>
            {
                ChangeProgress::Done
            }
            (None, _, _) => check_completed(change, now.live.get(&change.id)),
            (Some(other), Some(was), Some(is)) => {
                check_pending(change, other, (was, is), now.created)
            }
            (Some(_), _, _) => {
                ChangeProgress::Diverged("nothing says what is done with it".to_owned())
            }
        };
        found.push((change.id.clone(), progress));
    }
    for (id, change) in left {
        if let Some(new) = replaced_by(id, change, &was, approved) {
            let replaced = found.iter_mut().filter(|(id, _)| *id == new);
            replaced.for_each(|(_, progress)| {
                if *progress == ChangeProgress::Done {
                    *progress = ChangeProgress::Pending;
                }
            });
        } else if !change.actions.is_empty() {
            let what =
                format!("{} would change, and no approved plan says so", object::display_id(id));
            found.push((id.clone(), ChangeProgress::Diverged(what)));
        }
    }
    found
}

/// Checks a change that the new plan omits: the module is unchanged and needs nothing more for it.
/// Values are not compared, because some providers store different values than they planned.
fn check_completed(change: &Change, live: Option<&Value>) -> ChangeProgress {
    match live.is_some() != change.after.is_null() {
        true => ChangeProgress::Done,
        false => ChangeProgress::Diverged("it is neither as it was nor as approved".to_owned()),
    }
}

/// Checks a change that the new plan still contains.
fn check_pending(
    change: &Change,
    now: &Change,
    (was, is): (&PlannedChange, &PlannedChange),
    made: &BTreeMap<ResourceId, String>,
) -> ChangeProgress {
    if is.reason == "replace_because_tainted" && was.reason != is.reason {
        return ChangeProgress::Diverged(
            "it was created, but a provisioner or the provider did not finish; it is tainted, and would be replaced".to_owned(),
        );
    }
    let same = matches_approved(&change.after, &now.after, &change.unknown);
    // In a delete-then-create replacement, the old object may already be gone.
    let half = was.actions == ["delete", "create"] && is.actions == ["create"];
    let creates = is.actions == ["create"];
    if creates
        && same
        && let Some(id) = made.get(&change.id)
    {
        return ChangeProgress::Orphaned(id.clone());
    }
    if same && (half || (is.actions == was.actions && now.before == change.before)) {
        return ChangeProgress::Pending;
    }
    ChangeProgress::Diverged(match is.actions == was.actions {
        true => "it is not as it was when planned".to_owned(),
        false => format!("the program would {} it now", is.actions.join(" and ")),
    })
}

/// For the deposed object of an approved replacement, returns its already created successor.
fn replaced_by(
    id: &ResourceId,
    change: &Change,
    was: &BTreeMap<ResourceId, PlannedChange>,
    approved: &Effect,
) -> Option<ResourceId> {
    let address = address_of(id)?;
    let new = resource(&id.kind, address.split_once(DEPOSED)?.0).id();
    let before = approved.changes.iter().find(|one| one.id == new).map(|one| &one.before);
    let is_rest = was.get(&new)?.creates_first() && before == Some(&change.before);
    is_rest.then_some(new)
}

/// Separates an address from the key of a deposed object, which is still to be deleted.
pub(crate) const DEPOSED: &str = " deposed ";

/// Whether an object matches the approved one. Unknown paths may have any value.
pub(crate) fn matches_approved(approved: &Value, now: &Value, unknown: &[Pointer]) -> bool {
    first_difference(approved, now, unknown).is_none()
}

/// Returns the first path at which an object differs from the approved one, ignoring unknown paths.
pub(crate) fn first_difference(
    approved: &Value,
    now: &Value,
    unknown: &[Pointer],
) -> Option<Pointer> {
    let open: BTreeSet<&str> = unknown.iter().map(Pointer::as_str).collect();
    difference_at(Some(approved), Some(now), &Pointer::default(), &open)
}

fn difference_at(
    approved: Option<&Value>,
    now: Option<&Value>,
    at: &Pointer,
    open: &BTreeSet<&str>,
) -> Option<Pointer> {
    if open.contains(at.as_str()) {
        return None;
    }
    match (approved, now) {
        (Some(Value::Object(a)), Some(Value::Object(b))) => {
            let names: BTreeSet<&String> = a.keys().chain(b.keys()).collect();
            names
                .into_iter()
                .find_map(|name| difference_at(a.get(name), b.get(name), &at.join(name), open))
        }
        (Some(Value::Array(a)), Some(Value::Array(b))) if a.len() == b.len() => {
            a.iter().zip(b).enumerate().find_map(|(index, (a, b))| {
                difference_at(Some(a), Some(b), &at.join(&index.to_string()), open)
            })
        }
        (approved, now) => {
            (approved != now && !(is_unset(approved) && is_unset(now))).then(|| at.clone())
        }
    }
}

/// Whether an attribute is unset. Most providers store a zero value for that, whatever was planned.
fn is_unset(value: Option<&Value>) -> bool {
    match value {
        None | Some(Value::Null | Value::Bool(false)) => true,
        Some(Value::Bool(true)) => false,
        Some(Value::Number(number)) => number.as_f64() == Some(0.0),
        Some(Value::String(text)) => text.is_empty(),
        Some(Value::Array(items)) => items.is_empty(),
        Some(Value::Object(members)) => members.is_empty(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn what_was_unknown_may_have_any_value_and_nothing_else_may() {
        let approved =
            json!({"name": "web", "ports": [80, null], "tags": {"a": "1"}, "none": null});
        let open: Vec<Pointer> = vec!["/id".parse().unwrap(), "/ports/1".parse().unwrap()];
        let now = json!({"id": "i-1", "name": "web", "ports": [80, 81], "tags": {"a": "1"}});
        assert!(matches_approved(&approved, &now, &open));
        // As a provider stores what is not set.
        let full = json!({"id": "i-1", "name": "web", "ports": [80, 81], "tags": {"a": "1"}, "none": "",
            "encrypted": false, "iops": 0, "rules": [], "labels": {}});
        assert!(matches_approved(&approved, &full, &open));
        for other in [
            json!({"id": "i-1", "name": "other", "ports": [80, 81], "tags": {"a": "1"}}),
            json!({"id": "i-1", "name": "web", "ports": [80], "tags": {"a": "1"}}),
            json!({"id": "i-1", "name": "web", "ports": [80, 81], "tags": {"a": "1", "b": "2"}}),
        ] {
            assert!(!matches_approved(&approved, &other, &open), "{other}");
        }
    }
}
