//! Chooses what a review shows of an object that is created or deleted.

use countersign_core::document::ids::Pointer;
use countersign_core::document::source_edit::{SourceEdit, SourceLine};
use countersign_manifest::document::build_gap::BuildGap;
use countersign_manifest::document::effect::Change;
use countersign_manifest::document::json::{is_blank, list, text, walk};
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::mask::SECRET_DATA_FIELDS;
use countersign_risk::objects::class::dangerous_parts;
use countersign_risk::objects::object_fields::annotation;
use serde_json::{Map, Value};

use super::object::Part;
use crate::built;
use crate::field_change::{self, FieldView, format_value};
use crate::span::Span;

/// The maps that only lead to the fields of a workload, however short they are.
const FRAMES: [&str; 3] = ["spec", "template", "jobTemplate"];
/// The lists whose items are shown field by field.
const CONTAINER_LISTS: [&str; 2] = ["containers", "initContainers"];

/// The members that identify an object, and that a row has in its first line.
const IDENTITY: [&str; 3] = ["apiVersion", "kind", "metadata"];

/// The labels with which charts describe every object. Others may have an effect of their own.
const DESCRIPTIVE_LABELS: [&str; 6] =
    ["app", "app.kubernetes.io", "chart", "helm.sh", "heritage", "release"];

/// The metadata of a new object that may have an effect, and whether that is all.
pub(super) fn metadata_fields(change: &Change) -> (Vec<FieldView>, bool) {
    let mut fields = Vec::new();
    let metadata = change.after.get("metadata").filter(|_| is_manifest(&change.after));
    let mut is_whole_metadata = true;
    for (name, value) in metadata.and_then(Value::as_object).into_iter().flatten() {
        match (name.as_str(), value.as_object()) {
            ("name" | "namespace", _) => {}
            _ if is_blank(value) => {}
            ("labels" | "annotations", Some(map)) => {
                for (key, value) in map {
                    let prefix = key.split('/').next().unwrap_or_default();
                    let is_descriptive = name == "labels"
                        && DESCRIPTIVE_LABELS.contains(&prefix)
                        && !is_selected_by(key, change);
                    let has_lines =
                        value.as_str().is_some_and(|text| text.trim_end().contains('\n'));
                    if is_descriptive || key.starts_with("checksum") {
                        is_whole_metadata = false;
                    } else if has_lines {
                        let field = added(&format!("{name}[{key}]"), field_change::to_text(value));
                        fields.push(FieldView { is_text: true, ..field });
                    } else {
                        fields.push(added(&format!("{name}[{key}]"), format_value(value)));
                    }
                }
            }
            _ => fields.push(added(name, format_value(value))),
        }
    }
    (fields, is_whole_metadata)
}

/// Prometheus commonly takes only the rules and monitors that have its own `release`.
fn is_selected_by(label: &str, change: &Change) -> bool {
    label == "release" && change.id.group == "monitoring.coreos.com"
}

fn is_manifest(object: &Value) -> bool {
    object.get("apiVersion").is_some() && object.get("kind").is_some()
}

/// Whether only the keys of a new object are shown.
pub(super) fn is_secret(change: &Change) -> bool {
    is_manifest(&change.after) && change.id.kind == "Secret"
}

/// The other fields of a new object. Those at `causes`, which risk rules are about, come first.
pub(super) fn body_fields(change: &Change, causes: &[Pointer]) -> Vec<FieldView> {
    let object = field_change::with_unknown(change);
    let is_manifest = is_manifest(&object);
    let mut body = object.as_object().cloned().unwrap_or_default();
    body.retain(|name, value| {
        let is_identity = is_manifest && IDENTITY.contains(&name.as_str());
        !is_identity && !is_blank(value)
    });
    if is_secret(change) {
        return fields_of_secret(&body);
    }

    // Compared with its own empty frame, the body falls into the fields that an update would have.
    let frame: Map<String, Value> = if is_manifest {
        frames_of_members(&body)
    } else {
        let names = ["spec", "Properties"].into_iter().filter(|name| body.contains_key(*name));
        names.map(|name| (name.to_owned(), Map::new().into())).collect()
    };
    let mut fields = field_change::changed_fields(&Change {
        before: Value::Object(frame).into(),
        after: Value::Object(body).into(),
        ..change.clone()
    });
    if is_manifest {
        let dangers = dangerous_parts(&change.id, &change.after);
        fields.sort_by_key(|field| !field.touches(causes.iter().chain(&dangers)));
    }
    fields
}

/// A root often gives the same patches to each Flux Kustomization. They say nothing about a new one.
pub(super) fn fold_inherited_patches(parts: &mut Vec<Part>, change: &Change, plan: &PlanDocument) {
    let count = list(&change.after, "/spec/patches").len();
    if change.id.group != "kustomize.toolkit.fluxcd.io"
        || count == 0
        || !plan.effect.target.is_entry_point()
        || plan.proposal.sources.iter().any(may_edit_patches)
        || !plan.proposal.sources.iter().any(|edit| adds_manifest_of(edit, change))
        || plan.effect.gap_records().any(|gap| BuildGap::of_side(&gap.after).is_about(&change.id))
    {
        return;
    }
    let is_patch = |field: &FieldView| field.path.as_str().starts_with("/spec/patches");
    parts.retain(|part| !part.field().is_some_and(is_patch));
    let says = format!("patches: {count} (--full shows them)");
    parts.push(Part::Counted(vec![Span::text(says)]));
}

/// An older file may have patches of its own.
fn adds_manifest_of(edit: &SourceEdit, change: &Change) -> bool {
    let hunks = edit.hunks().filter(|_| edit.before.is_none()).unwrap_or_default();
    let lines =
        Vec::from_iter(hunks.iter().flat_map(|hunk| hunk.lines).filter_map(SourceLine::visible));
    [&change.id.group, &change.id.name]
        .iter()
        .all(|word| lines.iter().any(|line| line.contains(*word)))
}

/// A file that is hidden as a whole may have anything.
fn may_edit_patches(edit: &SourceEdit) -> bool {
    let Some(hunks) = edit.hunks() else { return true };
    let mut lines = hunks.iter().flat_map(|hunk| hunk.lines);
    lines.any(|line| line.visible().is_some_and(|text| text.contains("patch")))
}

fn frames_of_members(members: &Map<String, Value>) -> Map<String, Value> {
    members.iter().filter_map(|(name, member)| Some((name.clone(), frame(name, member)?))).collect()
}

/// A map or list without its values; `None` if it is shown as one field.
fn frame(name: &str, value: &Value) -> Option<Value> {
    let is_long = || field_change::needs_lines(value);
    match value {
        Value::Object(members) if FRAMES.contains(&name) || is_long() => {
            Some(frames_of_members(members).into())
        }
        Value::Array(items) if CONTAINER_LISTS.contains(&name) => {
            items.iter().map(frame_of_container).collect()
        }
        Value::Array(items) if items.iter().all(Value::is_object) && is_long() => {
            Some(Value::Array(Vec::new()))
        }
        Value::Null
        | Value::Bool(_)
        | Value::Number(_)
        | Value::String(_)
        | Value::Array(_)
        | Value::Object(_) => None,
    }
}

/// It keeps its name, by which containers are paired.
fn frame_of_container(container: &Value) -> Option<Value> {
    let mut frame = frames_of_members(container.as_object()?);
    frame.insert("name".to_owned(), container.get("name")?.clone());
    Some(frame.into())
}

/// The keys and the type. The values are hidden or encrypted.
fn fields_of_secret(body: &Map<String, Value>) -> Vec<FieldView> {
    let maps = SECRET_DATA_FIELDS.into_iter().filter_map(|name| body.get(name)?.as_object());
    let keys =
        Vec::from_iter(maps.flat_map(Map::keys).map(|key| format_value(&key.as_str().into())));
    let keys = (!keys.is_empty()).then(|| added("keys", keys.join(", ")));
    let kind = body.get("type").map(|kind| added("type", format_value(kind)));
    keys.into_iter().chain(kind).collect()
}

/// The messages of a `check` block that fails.
pub(super) fn problems_of_check(change: &Change) -> Vec<FieldView> {
    let problems = list(&change.after, "/problems").iter();
    problems.map(|problem| added("problem", format_value(problem))).collect()
}

fn added(label: &str, value: String) -> FieldView {
    FieldView {
        path: Pointer::default().join(label),
        label: label.to_owned(),
        option: None,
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
        option: None,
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
    let fields = shown.into_iter().map(|(label, value)| removed(label, &value.into()));
    fields.chain(way_into_cluster(change)).collect()
}

/// Where no rule knows what a deletion does, its reader needs the `spec` to judge it.
pub(super) fn deleted_spec(change: &Change) -> Option<FieldView> {
    const MAX_LINES: usize = 40;
    let spec = change.before.get("spec").filter(|_| !built::is_application(&change.id))?;
    let text = field_change::to_text(spec);
    let holds_secret = walk(spec).any(|part| part.get("kind").is_some_and(|kind| kind == "Secret"));
    (text.lines().count() <= MAX_LINES && !holds_secret).then(|| FieldView {
        before: Some(text),
        is_text: true,
        ..removed("spec", &Value::Null)
    })
}

/// How clients outside the cluster reach a deleted Service. No other object names those clients.
fn way_into_cluster(change: &Change) -> Vec<FieldView> {
    let service = &change.before;
    if change.id.kind != "Service"
        || !matches!(text(service, "/spec/type"), "LoadBalancer" | "NodePort")
    {
        return Vec::new();
    }
    let ports = list(service, "/spec/ports").iter().filter_map(|port| port.get("port")).cloned();
    let ports = Value::from_iter(ports);
    let fields = [
        ("type", service.pointer("/spec/type")),
        ("loadBalancerIP", service.pointer("/spec/loadBalancerIP")),
        ("ports", Some(&ports)),
    ];
    fields.into_iter().filter_map(|(label, value)| Some(removed(label, value?))).collect()
}

fn removed(label: &str, value: &Value) -> FieldView {
    let field = added(label, format_value(value));
    FieldView { before: field.after, after: None, ..field }
}

/// The size that a volume claim had before the change.
pub(super) fn claimed_size(change: &Change) -> Option<&str> {
    change.before.pointer("/spec/resources/requests/storage")?.as_str()
}
