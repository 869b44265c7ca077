//! Describes how a module has changed since it was planned.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::{Effect, TargetIdentity};
use countersign_manifest::document::root_module::RootModule;
use countersign_manifest::object;

/// Lists the differences in the module, its state and its list of changes.
pub(super) fn differences(planned: &Effect, now: &Effect) -> Vec<String> {
    let mut found = Vec::new();
    let (Some(was), Some(is)) = (planned.module(), now.module()) else { return found };
    if let Some(earlier) = was.planned_after.as_ref().filter(|_| is.planned_after.is_none()) {
        return vec![format!(
            "it has only the code of the module, which is planned after {earlier}"
        )];
    }
    compare_lineage(&planned.target, &now.target, &mut found);
    compare_code(was, is, &mut found);
    compare_entries(&was.inputs, &is.inputs, &mut found, ToString::to_string);
    let ids = |effect: &Effect| -> BTreeSet<ResourceId> {
        effect.changes.iter().map(|change| change.id.clone()).collect()
    };
    let (then, later) = (ids(planned), ids(now));
    for id in later.difference(&then) {
        found.push(format!(
            "{} would change too, and would not when planned",
            object::display_id(id)
        ));
    }
    for id in then.difference(&later) {
        found.push(format!("{} would not change any more", object::display_id(id)));
    }
    for (one, other) in was.planned.iter().filter_map(|one| {
        let other = is.planned.iter().find(|other| other.resource == one.resource)?;
        (one.actions != other.actions).then_some((one, other))
    }) {
        let (would, was) = (other.actions.join(" and "), one.actions.join(" and "));
        let id = object::display_id(&one.resource);
        found.push(format!("{id}: the program would {would} it, and {was} when planned"));
    }
    found
}

fn compare_lineage(then: &TargetIdentity, now: &TargetIdentity, found: &mut Vec<String>) {
    let lineage = |target: &TargetIdentity| {
        let TargetIdentity::Opentofu { lineage, .. } = target else { return String::new() };
        lineage.clone()
    };
    match (lineage(then).as_str(), lineage(now).as_str()) {
        (was, is) if was == is => {}
        ("", _) => found.push("the module has a state now, and had none when planned".to_owned()),
        (_, "") => found.push("the state is gone; it was there when planned".to_owned()),
        _ => found.push("the state is another one than when planned".to_owned()),
    }
}

/// Lists the differences in the code that runs and in its inputs.
pub fn changed_code(planned: &Effect, now: &Effect) -> Vec<String> {
    let mut found = Vec::new();
    if let (Some(was), Some(is)) = (planned.module(), now.module()) {
        compare_code(was, is, &mut found);
        // Completed changes name no inputs any more, and may have written new ones.
        let shared = |own: &RootModule, other: &RootModule| {
            let mut inputs = own.inputs.clone();
            inputs.retain(|path, _| other.inputs.contains_key(path));
            inputs
        };
        compare_entries(&shared(was, is), &shared(is, was), &mut found, ToString::to_string);
    }
    found
}

fn compare_code(was: &RootModule, is: &RootModule, found: &mut Vec<String>) {
    if was.version != is.version {
        found.push(format!(
            "the program is version {}, was {} when planned",
            is.version, was.version
        ));
    }
    compare_entries(&was.files, &is.files, found, ToString::to_string);
    compare_entries(&was.modules, &is.modules, found, |name| format!("module {name}"));
    compare_entries(&was.providers, &is.providers, found, |name| format!("provider {name}"));
    compare_entries(&was.variables, &is.variables, found, |name| format!("variable {name}"));
    if was.backend != is.backend {
        found.push("the backend has other settings than when planned".to_owned());
    }
}

/// Reports every entry that was added, removed or changed.
fn compare_entries<K: Ord + Display, V: PartialEq>(
    was: &BTreeMap<K, V>,
    is: &BTreeMap<K, V>,
    found: &mut Vec<String>,
    name: impl Fn(&K) -> String,
) {
    let keys: BTreeSet<&K> = was.keys().chain(is.keys()).collect();
    for key in keys {
        match (was.get(key), is.get(key)) {
            (Some(a), Some(b)) if a == b => {}
            (Some(_), Some(_)) => {
                found.push(format!("{} is not what it was when planned", name(key)))
            }
            (None, _) => found.push(format!("{} is new since it was planned", name(key))),
            (_, None) => found.push(format!("{} is gone since it was planned", name(key))),
        }
    }
}
