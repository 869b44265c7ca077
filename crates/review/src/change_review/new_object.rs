//! Chooses what a review shows of an object that is created or deleted.

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::effect::Change;
use countersign_manifest::document::json::text;
use countersign_risk::objects::class::dangerous_parts;
use countersign_risk::objects::object_fields::annotation;
use serde_json::{Map, Value};

use super::group_by;
use crate::field_change::{self, FieldView, format_value};

/// An object with up to this many values is shown whole.
const MAX_SMALL_VALUES: usize = 8;

/// The fields that say what runs, who can reach it and what it stores, wherever they are.
const ESSENTIALS: [&str; 21] = [
    "chart",
    "claimName",
    "containerPort",
    "host",
    "hostPath",
    "hostPort",
    "hostnames",
    "image",
    "imageName",
    "nodePort",
    "port",
    "replicas",
    "repoURL",
    "schedule",
    "secretName",
    "serviceAccountName",
    "storage",
    "storageClassName",
    "targetRevision",
    "url",
    "version",
];

/// Objects of these kinds consist of permissions, and are always shown whole.
const PERMISSION_KINDS: [&str; 5] =
    ["ClusterRole", "ClusterRoleBinding", "NetworkPolicy", "Role", "RoleBinding"];

/// The members that identify an object, and that a row has in its first line.
const IDENTITY: [&str; 3] = ["apiVersion", "kind", "metadata"];

/// The labels with which charts describe every object. Others may have an effect of their own.
const DESCRIPTIVE_LABELS: [&str; 6] =
    ["app", "app.kubernetes.io", "chart", "helm.sh", "heritage", "release"];

/// The fields to show of a new object, and whether they are all. `causes` are the paths that risk
/// rules are about.
pub(super) fn essentials(change: &Change, causes: &[Pointer]) -> (Vec<FieldView>, bool) {
    let (mut fields, is_whole_body) = essentials_of_body(change, causes);
    let metadata = change.after.get("metadata").filter(|_| is_manifest(&change.after));
    let mut is_whole_metadata = true;
    for (name, value) in metadata.and_then(Value::as_object).into_iter().flatten() {
        match (name.as_str(), value.as_object()) {
            ("name" | "namespace", _) => {}
            _ if field_change::is_blank(Some(value)) => {}
            ("labels" | "annotations", Some(map)) => {
                for (key, value) in map {
                    let prefix = key.split('/').next().unwrap_or_default();
                    let is_descriptive = name == "labels" && DESCRIPTIVE_LABELS.contains(&prefix);
                    if is_descriptive || key.starts_with("checksum") || count_values(value) > 1 {
                        is_whole_metadata = false;
                    } else {
                        fields.push(added(&format!("{name}[{key}]"), format_value(value)));
                    }
                }
            }
            _ => is_whole_metadata = false,
        }
    }
    (fields, is_whole_body && is_whole_metadata)
}

fn is_manifest(object: &Value) -> bool {
    object.get("apiVersion").is_some() && object.get("kind").is_some()
}

fn essentials_of_body(change: &Change, causes: &[Pointer]) -> (Vec<FieldView>, bool) {
    let object = field_change::with_unknown(change);
    let is_manifest = is_manifest(&object);
    let mut body = object.as_object().cloned().unwrap_or_default();
    body.retain(|name, value| {
        let is_identity = is_manifest && IDENTITY.contains(&name.as_str());
        !is_identity && !field_change::is_blank(Some(value))
    });

    let has_data = matches!(change.id.kind.as_str(), "ConfigMap" | "Secret");
    let is_small = body.values().map(count_values).sum::<usize>() <= MAX_SMALL_VALUES;
    if !is_manifest
        || PERMISSION_KINDS.contains(&change.id.kind.as_str())
        || (is_small && change.id.kind != "Secret")
    {
        return (members_as_fields(change, body), true);
    }

    let mut found = Vec::new();
    if has_data {
        let maps = body.values().filter_map(Value::as_object);
        found.extend(
            maps.flat_map(Map::keys).map(|key| ("keys", format_value(&key.as_str().into()))),
        );
    } else if change.id.kind != "CustomResourceDefinition" {
        found.extend(object.pointer("/spec/type").map(|value| ("type", format_value(value))));
        body.values().for_each(|value| find_essentials(value, &mut found));
    }
    let mut fields: Vec<FieldView> = group_by(found)
        .into_iter()
        .map(|(name, values)| {
            let distinct = group_by(values.into_iter().map(|value| (value, ())));
            let values: Vec<String> = distinct.into_iter().map(|(value, _)| value).collect();
            added(name, values.join(", "))
        })
        .collect();
    for cause in causes.iter().chain(&dangerous_parts(&change.id, &change.after)) {
        let members = cause.segments().filter(|segment| segment.parse::<usize>().is_err());
        let name = members.last().unwrap_or_default();
        let value =
            object.pointer(cause.as_str()).filter(|value| count_values(value) <= MAX_SMALL_VALUES);
        if let Some(value) =
            value.filter(|_| !has_data && fields.iter().all(|field| field.label != name))
        {
            fields.push(added(&name, format_value(value)));
        }
    }
    (fields, false)
}

/// Each member as an added field. Those of `spec` and `Properties` are taken one by one.
fn members_as_fields(change: &Change, body: Map<String, Value>) -> Vec<FieldView> {
    let containers = ["spec", "Properties"].into_iter().filter(|name| body.contains_key(*name));
    let empty: Map<String, Value> =
        containers.map(|name| (name.to_owned(), Map::new().into())).collect();
    field_change::changed_fields(&Change {
        before: Value::Object(empty).into(),
        after: Value::Object(body).into(),
        ..change.clone()
    })
}

fn find_essentials(value: &Value, found: &mut Vec<(&'static str, String)>) {
    for item in value.as_array().into_iter().flatten() {
        find_essentials(item, found);
    }
    for (name, member) in value.as_object().into_iter().flatten() {
        let essential = ESSENTIALS.into_iter().find(|essential| essential == name);
        match essential {
            // A probe has a port too, but opens none.
            _ if name.ends_with("Probe") || name == "metadata" => {}
            Some(name) if is_flat(member) => found.push((name, format_value(member))),
            Some(_) | None => find_essentials(member, found),
        }
    }
}

/// Whether it is a value, or a list or map of values.
fn is_flat(value: &Value) -> bool {
    let items = value.as_array().into_iter().flatten();
    let members = value.as_object().into_iter().flat_map(Map::values);
    items.chain(members).all(|inner| !inner.is_array() && !inner.is_object())
}

fn count_values(value: &Value) -> usize {
    match value {
        Value::Array(items) => items.iter().map(count_values).sum(),
        Value::Object(members) => members.values().map(count_values).sum(),
        Value::String(text) => text.lines().count().max(1),
        Value::Null | Value::Bool(_) | Value::Number(_) => 1,
    }
}

fn added(label: &str, value: String) -> FieldView {
    FieldView {
        path: Pointer::default().join(label),
        label: label.to_owned(),
        before: None,
        after: Some(value),
        is_text: false,
    }
}

/// The whole text of a new or deleted object.
pub(super) fn body(change: &Change) -> FieldView {
    let text_of = |side: &Value| (!side.is_null()).then(|| field_change::to_text(side));
    FieldView {
        path: Pointer::default(),
        label: String::new(),
        before: text_of(&change.before),
        after: text_of(&field_change::with_unknown(change)),
        is_text: true,
    }
}

/// The annotations with which Helm, Flux and Argo CD keep an object that leaves Git.
const KEEP_ANNOTATIONS: [&str; 3] = [
    "helm.sh/resource-policy",
    "kustomize.toolkit.fluxcd.io/prune",
    "argocd.argoproj.io/sync-options",
];

/// What tells a reader which object is deleted, such as the size of a claim or the name of a cloud
/// resource, and whether its controller may keep it.
pub(super) fn of_deleted(change: &Change) -> Vec<FieldView> {
    let size = claimed_size(change).map(|size| ("storage", size));
    let names = ["name", "id"].map(|name| (name, text(&change.before, &format!("/{name}"))));
    let guards = KEEP_ANNOTATIONS.map(|name| (name, annotation(&change.before, name)));
    let mut shown: Vec<_> = size.into_iter().chain(names).chain(guards).collect();
    shown.retain(|(_, value)| !value.is_empty());
    shown.dedup_by_key(|(_, value)| *value);
    let removed = |(label, value): (&str, &str)| {
        let field = added(label, format_value(&value.into()));
        FieldView { before: field.after, after: None, ..field }
    };
    shown.into_iter().map(removed).collect()
}

/// The size that a volume claim had before the change.
pub(super) fn claimed_size(change: &Change) -> Option<&str> {
    change.before.pointer("/spec/resources/requests/storage")?.as_str()
}
