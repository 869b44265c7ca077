//! Reduces an object to the fields that were requested or have an effect, dropping the server's
//! bookkeeping. Both sides of a change use the same normalizer, so equal states look equal.

use countersign_core::document::ids::Pointer;
use countersign_manifest::bookkeeping::{METADATA, is_annotation};
use countersign_manifest::document::json::at;
use countersign_manifest::document::operation::{Action, ResourceRef};
use countersign_project::config::KubernetesTarget;
use countersign_remote::kubernetes::{CompactObject, ManagedFields};
use serde_json::Value;

use super::field_path::{self, ManagedPath};
use super::ineffective_removals::{self, managed_entries};

/// Returns an object without the server's bookkeeping fields.
pub fn strip_bookkeeping(object: &Value) -> Value {
    let Value::Object(members) = object else { return object.clone() };
    let kept = members.iter().filter(|(member, _)| *member != "status");
    let part = |(member, value): (&String, &Value)| {
        let value = if member == "metadata" { strip_metadata(value) } else { value.clone() };
        (member.clone(), value)
    };
    Value::Object(kept.map(part).collect())
}

fn strip_metadata(metadata: &Value) -> Value {
    let Value::Object(members) = metadata else { return metadata.clone() };
    let mut kept = serde_json::Map::new();
    for (member, value) in members {
        if METADATA.contains(&member.as_str()) {
            continue;
        }
        let Some(annotations) = value.as_object().filter(|_| member == "annotations") else {
            kept.insert(member.clone(), value.clone());
            continue;
        };
        let own: serde_json::Map<_, _> = annotations
            .iter()
            .filter(|(name, _)| !is_annotation(name))
            .map(|(name, value)| (name.clone(), value.clone()))
            .collect();
        if !own.is_empty() {
            kept.insert(member.clone(), Value::Object(own));
        }
    }
    Value::Object(kept)
}

/// The field that an autoscaler writes.
pub const REPLICAS: &str = "/spec/replicas";

/// Kinds whose `scale` subresource writes `/spec/replicas`. For custom kinds, use the target's
/// `ignore` setting.
const SCALABLE_KINDS: [(&str, &str); 4] = [
    ("", "ReplicationController"),
    ("apps", "Deployment"),
    ("apps", "ReplicaSet"),
    ("apps", "StatefulSet"),
];

fn is_scalable(action: &Action) -> bool {
    action.resource().is_some_and(|resource| {
        SCALABLE_KINDS.contains(&(resource.group(), resource.kind.as_str()))
    })
}

/// Normalizes objects for one operation. Drops bookkeeping, the target's `ignore` fields, and
/// fields that others write through a subresource and that the operation does not set.
#[derive(Clone, Debug, Default)]
pub struct Normalizer {
    ignore: Vec<Pointer>,
    external_fields: Vec<ManagedPath>,
}

impl Normalizer {
    /// The normalizer for an operation and its live object (`None` if absent).
    pub fn new(target: &KubernetesTarget, action: &Action, live: Option<&Value>) -> Self {
        let resource = action.resource();
        let ignore = resource.map(|resource| ignored_fields(target, &resource)).unwrap_or_default();
        let left = live.map(|live| subresource_fields(action, live)).unwrap_or_default();
        Self { ignore, external_fields: left }
    }

    /// Includes or excludes the replica count. The caller decides, because an object only reveals
    /// its autoscaler once it has been scaled.
    #[must_use]
    pub fn with_replicas(mut self, seen: bool, action: &Action, live: &Value) -> Self {
        if let Some(steps) = unset_replicas_path(action, live) {
            self.external_fields.retain(|left| *left != steps);
            if !seen {
                self.external_fields.push(steps);
            }
        }
        self
    }

    /// Whether an operation sets the replicas of a kind that can be scaled.
    pub(super) fn sets_replicas(action: &Action) -> bool {
        let steps = field_path::from_pointer(
            &Pointer::default().join("spec").join("replicas"),
            &Value::Null,
        );
        is_scalable(action) && field_path::sets_field(action, &steps, &Value::Null)
    }

    /// Whether the replica count can be left to an autoscaler, because the operation neither sets
    /// nor releases it.
    pub(super) fn may_leave_replicas(action: &Action, live: &CompactObject) -> bool {
        // Most kinds have no count and most bodies set it, which saves parsing the live object.
        if !is_scalable(action)
            || matches!(action, Action::Apply(body) if body.pointer(REPLICAS).is_some())
        {
            return false;
        }
        let live = &live.to_value();
        let released = || ineffective_removals::released_fields(action, live);
        let gives_up = || {
            matches!(action, Action::Apply(_))
                && released().iter().any(|at| at.as_str() == REPLICAS)
        };
        unset_replicas_path(action, live).is_some() && !gives_up()
    }

    /// Returns the normalized object.
    pub fn normalize(&self, object: &Value) -> Value {
        let mut seen = strip_bookkeeping(object);
        for pointer in &self.ignore {
            field_path::remove(&mut seen, pointer);
        }
        for steps in &self.external_fields {
            if let Some(pointer) = field_path::to_pointer(steps, &seen) {
                field_path::remove(&mut seen, &pointer);
            }
        }
        seen
    }

    /// Whether a field is left out as ignored or externally written.
    pub(super) fn ignores(&self, pointer: &Pointer, object: &Value) -> bool {
        let steps = field_path::from_pointer(pointer, object);
        self.ignore.iter().any(|ignored| pointer.is_within(ignored))
            || self.external_fields.iter().any(|left| steps.starts_with(left))
    }
}

/// The fields that a target ignores for a kind. Keys are `Kind` (in any group) or `group/Kind`.
pub(super) fn ignored_fields(target: &KubernetesTarget, resource: &ResourceRef) -> Vec<Pointer> {
    let (group, kind) = (resource.group(), resource.kind.as_str());
    let names = |key: &str| match key.rsplit_once('/') {
        Some((of_group, of_kind)) => (of_group, of_kind) == (group, kind),
        None => key == kind,
    };
    let entries = target.ignore.iter().filter(|(key, _)| names(key));
    entries.flat_map(|(_, pointers)| pointers).cloned().collect()
}

/// Fields that others write through a subresource (such as an autoscaler through `scale`) and that
/// the operation does not set.
fn subresource_fields(action: &Action, live: &Value) -> Vec<ManagedPath> {
    let through = |entry: &Value| {
        let subresource = entry.get("subresource").and_then(Value::as_str).unwrap_or_default();
        let fields = entry.get("fieldsV1").and_then(Value::as_object);
        !subresource.is_empty()
            && fields.is_some_and(|fields| fields.keys().any(|member| member != "f:status"))
    };
    let mut left: Vec<ManagedPath> = unowned_replicas(action, live).into_iter().collect();
    if !managed_entries(live).iter().any(through) {
        return left;
    }
    for entry in ManagedFields::from_object(live).entries {
        for field in entry.fields.iter().filter(|_| !entry.subresource.is_empty()) {
            let steps = field_path::from_pointer(field, live);
            if may_be_hidden(field, live) && !field_path::sets_field(action, &steps, live) {
                left.push(steps);
            }
        }
    }
    left.sort();
    left.dedup();
    left
}

/// The replicas field, if it has no owner and the operation does not set it. The server records no
/// manager when an unowned replica count is scaled.
fn unowned_replicas(action: &Action, live: &Value) -> Option<ManagedPath> {
    let owns = |entry: &Value| at(entry, "/fieldsV1/f:spec/f:replicas").is_some();
    if managed_entries(live).iter().any(owns) {
        return None;
    }
    unset_replicas_path(action, live)
}

/// The path of the replicas field, if the kind is scalable and the operation does not set it.
fn unset_replicas_path(action: &Action, live: &Value) -> Option<ManagedPath> {
    if !is_scalable(action) {
        return None;
    }
    let place = Pointer::default().join("spec").join("replicas");
    let steps = field_path::from_pointer(&place, live);
    (!field_path::sets_field(action, &steps, live)).then_some(steps)
}

/// A subresource write may only hide a single `spec` value or annotation, never a whole map, a
/// label, an owner or a finalizer.
fn may_be_hidden(field: &Pointer, live: &Value) -> bool {
    let segments: Vec<String> = field.segments().collect();
    let segments: Vec<&str> = segments.iter().map(String::as_str).collect();
    let within = matches!(segments.as_slice(), ["spec", _, ..] | ["metadata", "annotations", _]);
    within && live.pointer(field.as_str()).is_some_and(|value| !value.is_object())
}
