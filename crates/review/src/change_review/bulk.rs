//! Folds what is too long to read: the schemas of definitions, dashboards, and ciphertext.

use std::sync::Arc;

use countersign_manifest::document::effect::Change;
use countersign_manifest::document::json::{list, walk};
use serde_json::Value;

use super::edits::count_changed_lines;
use super::group_by;
use super::noise::{Omission, Omitted};
use super::object::Part;
use crate::field_change::FieldView;
use crate::span::Span;

/// A schema is folded if more of its lines change.
const MAX_SCHEMA_LINES: usize = 5;
/// A dashboard is folded if more of its lines change.
const MAX_DASHBOARD_LINES: usize = 60;
/// The same for other JSON, which may be the settings of a program.
const MAX_JSON_LINES: usize = 300;

pub(super) fn is_definition(change: &Change) -> bool {
    change.id.group == "apiextensions.k8s.io" && change.id.kind == "CustomResourceDefinition"
}

/// The fields that `fields_of` finds in a change, with notes in place of bulk.
pub(super) fn fold(
    change: &Change,
    mut fields_of: impl FnMut(&Change) -> Vec<FieldView>,
    omitted: &mut Omitted,
) -> Vec<Part> {
    let fields = fields_of(change);
    if change.resource.is_secret() {
        return fold_ciphertext(change, fields);
    }
    if !is_definition(change) {
        return fold_texts(change, fields);
    }
    let mut shown = fields_of(&without_schemas(change));
    let schema_lines = count_lines(&fields).saturating_sub(count_lines(&shown));
    if schema_lines <= MAX_SCHEMA_LINES {
        return fields.into_iter().map(by_property).collect();
    }
    // What can make an existing object invalid stays, if it is short.
    let mut constraints = Vec::from_iter(fields.into_iter().filter(is_constraint));
    if change.before.is_null() || count_lines(&constraints) > MAX_SCHEMA_LINES {
        constraints.clear();
    }
    omitted.insert(Omission::SchemaLine, schema_lines.saturating_sub(count_lines(&constraints)));
    shown.append(&mut constraints);
    let mut parts: Vec<Part> = shown.into_iter().map(by_property).collect();
    // Without a size, the definitions of a chart can share a row.
    if !change.before.is_null() {
        parts.push(Part::Counted(vec![Span::text("The schema changes (--full shows it).")]));
    }
    parts
}

fn without_schemas(change: &Change) -> Change {
    let [old_names, new_names] = [&change.before, &change.after].map(|side| {
        Vec::from_iter(list(side, "/spec/versions").iter().map(|version| version.get("name")))
    });
    let mut stripped = change.clone();
    for side in [&mut stripped.before, &mut stripped.after] {
        let versions = Arc::make_mut(side).pointer_mut("/spec/versions");
        let versions = versions.and_then(Value::as_array_mut).into_iter().flatten();
        for version in versions.filter_map(Value::as_object_mut) {
            version.remove("schema");
            let name = version.get("name");
            let comes_or_goes = !old_names.contains(&name) || !new_names.contains(&name);
            if comes_or_goes {
                version.remove("additionalPrinterColumns");
            }
        }
    }
    stripped
}

/// Whether a field of a schema is neither a new property nor a description.
fn is_constraint(field: &FieldView) -> bool {
    let path = field.path.as_str();
    // A property may itself be named `description`.
    let is_property = path.rsplit('/').nth(1) == Some("properties");
    // Generators spell out that a list is atomic, which it is anyway.
    let is_default = path.ends_with("/x-kubernetes-list-type")
        && (field.before.as_deref(), field.after.as_deref()) == (None, Some("atomic"));
    let is_addition =
        if is_property { field.before.is_none() } else { field.is_description() || is_default };
    path.contains("/schema/") && !is_addition
}

/// Labels a field of a schema by the property that it describes.
fn by_property(field: FieldView) -> Part {
    let label = field.label.replace(".schema.openAPIV3Schema.properties.", ".");
    Part::Field(FieldView { label: label.replace(".properties.", "."), ..field })
}

/// An edit with SOPS keeps the ciphertext of the other values. If none is kept, the file was encrypted
/// anew, and the list of its keys would not tell which values change.
fn fold_ciphertext(change: &Change, mut fields: Vec<FieldView>) -> Vec<Part> {
    let is_ciphertext = |value: &Value| value.as_str().is_some_and(|text| text.starts_with("ENC["));
    let is_renewed = |field: &FieldView| {
        let sides = [&change.before, &change.after];
        sides.iter().all(|side| side.pointer(field.path.as_str()).is_some_and(is_ciphertext))
    };
    let [old, new] = [&change.before, &change.after].map(|side| {
        let maps =
            ["data", "stringData"].into_iter().filter_map(|name| side.get(name)?.as_object());
        Vec::from_iter(maps.flat_map(|map| map.values()).filter(|value| is_ciphertext(value)))
    });
    let count = fields.iter().filter(|field| is_renewed(field)).count();
    let keeps_none = !old.iter().any(|value| new.contains(value));
    if !keeps_none || (count == 1 && data_keys(&change.before) == data_keys(&change.after)) {
        return fields.into_iter().map(Part::Field).collect();
    }
    let renewed = Vec::from_iter(fields.extract_if(.., |field| is_renewed(field)));
    let note = match renewed.as_slice() {
        [] => None,
        [only] => {
            let end = Span::text(" is encrypted anew, and may change.");
            Some(vec![Span::name(&only.label), end])
        }
        _ => Some(vec![Span::text(format!(
            "{count} values are encrypted anew, and any may change (--full names them)."
        ))]),
    };
    fields.into_iter().map(Part::Field).chain(note.map(Part::Counted)).collect()
}

/// The key of a SOPS file, as it is encrypted for each recipient. An edit keeps it.
fn data_keys(secret: &Value) -> Vec<&Value> {
    secret.get("sops").into_iter().flat_map(walk).filter_map(|part| part.get("enc")).collect()
}

/// The fields of JSON or YAML inside a text all have the path of that text.
fn fold_texts(change: &Change, fields: Vec<FieldView>) -> Vec<Part> {
    if !matches!(change.id.kind.as_str(), "ConfigMap" | "GrafanaDashboard") {
        return fields.into_iter().map(Part::Field).collect();
    }
    let mut parts = Vec::new();
    for (path, fields) in group_by(fields.into_iter().map(|field| (field.path.clone(), field))) {
        let mut sides = [&change.after, &change.before].into_iter();
        let text = sides.find_map(|side| side.pointer(path.as_str())?.as_str());
        let name = path.segments().last().unwrap_or_default();
        let lines = count_lines(&fields);
        let is_json = name.ends_with(".json");
        let limit = match text {
            Some(_) if change.id.kind == "GrafanaDashboard" => MAX_DASHBOARD_LINES,
            Some(text) if is_json && text.contains("\"panels\"") => MAX_DASHBOARD_LINES,
            Some(_) if is_json => MAX_JSON_LINES,
            // Any other text may be a script or a list of permissions, however long it is.
            Some(_) | None => usize::MAX,
        };
        if lines > limit {
            let size = Span::text(format!(": {lines} lines (--full shows them)"));
            parts.push(Part::Counted(vec![Span::name(name), size]));
        } else {
            parts.extend(fields.into_iter().map(Part::Field));
        }
    }
    parts
}

/// How many lines come or go.
fn count_lines(fields: &[FieldView]) -> usize {
    let count = |field: &FieldView| {
        if !field.is_text {
            return 1;
        }
        count_changed_lines(field.before.as_deref(), field.after.as_deref())
    };
    fields.iter().map(count).sum()
}
