//! Rules for kinds that are not in the tables, and for custom resources that manage others.

use serde_json::Value;

use crate::document::edited_file;
use crate::objects::class::aliases::{ADDITIVE, CERTAIN, DATA_LOSS, DISRUPTIVE, MUTATING, UNKNOWN};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::field_diff::ChangedField;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::object_fields::{annotation, list, text};

/// Classifies the creation, deletion or replacement of an unknown kind.
pub(in crate::objects::class) fn evaluate_lifecycle(look: &RuleContext<'_>, out: &mut Findings) {
    match look.verb {
        ChangeKind::Create => {
            out.add(ADDITIVE, UNKNOWN, "unknown.create", "a controller may act on it")
        }
        // The file declares no objects, but may be an input to a build.
        ChangeKind::Delete if edited_file::is_plain(&look.case.id) => {
            out.add(DISRUPTIVE, UNKNOWN, "file.delete", "what is built from it changes");
        }
        ChangeKind::Delete | ChangeKind::Replace => {
            out.add(DATA_LOSS, UNKNOWN, "unknown.delete", "what it stands for may go with it");
        }
        ChangeKind::Update | ChangeKind::NoOp => {}
    }
}

/// Kinds whose replicas either have no volumes or keep them when scaled down.
const KINDS_KEEPING_VOLUMES: [(&str, &str); 4] = [
    ("argoproj.io", "Rollout"),
    ("countersign", "Manifest"),
    ("helm.toolkit.fluxcd.io", "HelmRelease"),
    ("machine.openshift.io", "MachineSet"),
];

/// Whether a kind can be scaled down without losing volumes.
pub(in crate::objects::class) fn keeps_volumes(group: &str, kind: &str) -> bool {
    KINDS_KEEPING_VOLUMES.contains(&(group, kind))
}

/// Classifies a field update that no table row covers. `keeps` means scaling down loses no volumes.
pub(in crate::objects::class) fn evaluate_update(
    changed: &ChangedField<'_>,
    keeps: bool,
    out: &mut Findings,
) {
    let mut segments = changed.segments.iter().map(String::as_str);
    let path = &changed.pointer;
    if segments.next() == Some("metadata") || path.as_str() == "/apiVersion" {
        out.add_at(path, MUTATING, UNKNOWN, "unknown.metadata", "a controller may read it");
        return;
    }
    let key = changed.segments.last().map_or("", String::as_str);
    if !keeps && shrinks(key, changed.before, changed.after) {
        out.add_at(
            path,
            DATA_LOSS,
            UNKNOWN,
            "unknown.fewer",
            "members that go may take their volumes along",
        );
        return;
    }
    out.add_at(
        path,
        DISRUPTIVE,
        UNKNOWN,
        "unknown.update",
        "a controller may restart what it runs",
    );
}

const REPLICA_COUNT_FIELDS: [&str; 4] = ["replicas", "size", "count", "instances"];
const REPLICA_LIST_FIELDS: [&str; 4] = ["nodeSets", "instances", "nodePools", "nodes"];

/// Whether a replica count or list shrinks, in the field `key` or anywhere below it.
fn shrinks(key: &str, before: Option<&Value>, after: Option<&Value>) -> bool {
    let Some(before) = before else { return false };
    match before {
        Value::Number(old) if REPLICA_COUNT_FIELDS.contains(&key) => {
            let new = after.and_then(Value::as_i64);
            new.is_none_or(|new| old.as_i64().is_none_or(|old| new < old))
        }
        Value::Array(old) => {
            let new = after.and_then(Value::as_array).map_or(&[][..], Vec::as_slice);
            let fewer = REPLICA_LIST_FIELDS.contains(&key) && new.len() < old.len();
            fewer
                || old.iter().enumerate().any(|(place, item)| {
                    // Match items by name, or by position if they have none.
                    let name = text(item, "/name");
                    let named = new.iter().find(|other| text(other, "/name") == name);
                    let other = if name.is_empty() { new.get(place) } else { named };
                    (other.is_some() || REPLICA_LIST_FIELDS.contains(&key))
                        && shrinks("", Some(item), other)
                })
        }
        Value::Object(old) => old.iter().any(|(name, value)| {
            let other = after.and_then(|after| after.get(name));
            shrinks(name, Some(value), other)
        }),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => false,
    }
}

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    if !context.verb.deletes() {
        return;
    }
    let before = context.before();
    let group = context.group();
    if retains_external_resource(group, before) == Some(false) {
        let says = "what it stands for outside the cluster is deleted";
        out.add(DATA_LOSS, CERTAIN, "custom.outside", says);
    }
    let cascades = match (group, context.kind()) {
        ("argoproj.io", "Application") => {
            let held = list(before, "/metadata/finalizers").iter().filter_map(Value::as_str);
            held.into_iter().any(|name| name.starts_with("resources-finalizer.argocd.argoproj.io"))
        }
        ("kustomize.toolkit.fluxcd.io", "Kustomization") => {
            // The controller defaults to not pruning, but a manifest may not show the live value.
            before.pointer("/spec/prune") != Some(&Value::Bool(false))
        }
        ("helm.toolkit.fluxcd.io", "HelmRelease") => true,
        _ => false,
    };
    if cascades {
        out.add(DATA_LOSS, UNKNOWN, "custom.cascade", "everything that it manages goes with it");
    }
    if group == "elasticsearch.k8s.elastic.co"
        && text(before, "/spec/volumeClaimDeletePolicy") == "DeleteOnScaledownOnly"
    {
        out.add(MUTATING, CERTAIN, "custom.claims-kept", "its claims stay");
    }
}

/// Whether the live object's deletion policy keeps its external resource; `None` for other kinds.
/// A policy that this plan sets does not count.
fn retains_external_resource(group: &str, live: &Value) -> Option<bool> {
    let said = if group.ends_with(".services.k8s.aws") {
        annotation(live, "services.k8s.aws/deletion-policy")
    } else if group.ends_with(".cnrm.cloud.google.com") {
        annotation(live, "cnrm.cloud.google.com/deletion-policy")
    } else if group.ends_with(".crossplane.io") || group.ends_with(".upbound.io") {
        text(live, "/spec/deletionPolicy")
    } else {
        return None;
    };
    Some(matches!(said.to_ascii_lowercase().as_str(), "orphan" | "retain" | "abandon"))
}
