//! Fields that the API server does not allow to be updated. Changing one requires deleting and
//! recreating the object.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::operation::ResourceRef;
use serde::Deserialize;
use serde_json::Value;

use super::field_diff::ChangedField;
use crate::objects::object_fields::{is_true_at, list, members, text};
use crate::rules::pattern::specificity;

/// The immutable fields of one kind. `immutable.toml` documents the format.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct ImmutableFields {
    group: String,
    kind: String,
    fields: Vec<String>,
    #[serde(default)]
    except: Vec<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct Table {
    kind: Vec<ImmutableFields>,
}

static IMMUTABLE_FIELDS: LazyLock<Table> =
    LazyLock::new(|| toml::from_str(include_str!("immutable.toml")).unwrap_or_default());

/// The immutable paths among the changed fields, sorted.
pub(super) fn changed_paths(
    resource: &ResourceRef,
    before: &Value,
    after: &Value,
    changed: &[ChangedField<'_>],
) -> Vec<Pointer> {
    let own = (resource.group(), resource.kind.as_str());
    let rule =
        IMMUTABLE_FIELDS.kind.iter().find(|rule| (rule.group.as_str(), rule.kind.as_str()) == own);
    let Some(rule) = rule else { return Vec::new() };
    let mut found = BTreeSet::new();
    for changed in changed {
        let segments = &changed.segments;
        if rule.except.iter().any(|path| specificity(path, segments).is_some()) {
            continue;
        }
        for path in &rule.fields {
            if specificity(path, segments).is_none() || !rule_applies(own, path, before, after) {
                continue;
            }
            let depth = path.matches('/').count();
            let shown = segments.iter().take(depth);
            found.insert(shown.fold(Pointer::default(), |pointer, part| pointer.join(part)));
        }
    }
    if own == ("", "Pod") {
        found.extend(changed_pod_paths(before, after));
    }
    found.into_iter().collect()
}

/// Whether a conditionally immutable path is immutable for this object.
fn rule_applies(own: (&str, &str), path: &str, before: &Value, after: &Value) -> bool {
    match own {
        ("batch", "Job") => match path {
            "/spec/template" => !is_true_at(before, "/spec/suspend"),
            // Indexed Jobs may grow and shrink.
            "/spec/completions" => text(before, "/spec/completionMode") != "Indexed",
            _ => true,
        },
        // An omitted address keeps its value, and a switch to or from ExternalName may change it.
        ("", "Service") => {
            let absent = after.pointer(path).is_none();
            !absent
                && text(after, "/spec/type") != "ExternalName"
                && text(before, "/spec/type") != "ExternalName"
        }
        ("", "Secret")
            if matches!(path, "/data" | "/stringData") && keeps_emptied_keys(before, after) =>
        {
            false
        }
        ("", "ConfigMap" | "Secret") => path == "/type" || is_true_at(before, "/immutable"),
        _ => true,
    }
}

/// The server merges `stringData` into `data`, so a key may move between them. A build empties the values,
/// and compares them itself.
fn keeps_emptied_keys(before: &Value, after: &Value) -> bool {
    let [old, new] = [before, after].map(|secret| {
        let entries = members(secret, "/data").chain(members(secret, "/stringData"));
        entries.map(|(key, value)| (value == "").then_some(key)).collect::<Option<BTreeSet<_>>>()
    });
    old.is_some() && old == new
}

/// A pod allows updates only to its images, resources and deadline, and added tolerations.
fn changed_pod_paths(before: &Value, after: &Value) -> Vec<Pointer> {
    let mut found = Vec::new();
    let pointer = |name: &str| Pointer::default().join("spec").join(name);
    for name in ["containers", "initContainers"] {
        let bare = |object: &Value| -> Vec<Value> {
            list(object, &format!("/spec/{name}"))
                .iter()
                .map(|container| {
                    let mut container = container.clone();
                    if let Some(map) = container.as_object_mut() {
                        map.remove("image");
                        map.remove("resources");
                    }
                    container
                })
                .collect()
        };
        if bare(before) != bare(after) {
            found.push(pointer(name));
        }
    }
    let kept = list(after, "/spec/tolerations");
    if !list(before, "/spec/tolerations").iter().all(|old| kept.contains(old)) {
        found.push(pointer("tolerations"));
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_is_read_and_has_each_kind_once() {
        let table: Table = toml::from_str(include_str!("immutable.toml")).unwrap();
        let mut kinds = BTreeSet::new();
        for ImmutableFields { group, kind, fields, except } in &table.kind {
            assert!(kinds.insert((group, kind)), "{group}/{kind}");
            assert!(fields.iter().chain(except).all(|path| path.starts_with('/')), "{kind}");
        }
    }
}
