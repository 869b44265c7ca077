//! The schemas of custom kinds. Source: Kubernetes documentation, "Extend the Kubernetes API with
//! CustomResourceDefinitions".

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::json::{is_true_at, list, members, strings, text};
use serde_json::{Map, Value, json};

use super::Mismatch;
use super::validator::Schema;

const KEEPS_UNKNOWN: &str = "x-kubernetes-preserve-unknown-fields";

/// What one definition says about one version of a kind.
pub(crate) enum CustomKind {
    /// The version has this schema.
    Served(Box<Schema>),
    /// The definition serves only these other versions.
    NotServed(Vec<String>),
}

impl CustomKind {
    /// Reads a CustomResourceDefinition; `None` if it defines another kind, or cannot be used.
    pub(crate) fn from_definition(
        definition: &Value,
        api_version: &str,
        kind: &str,
    ) -> Option<Self> {
        let (group, version) = api_version.split_once('/')?;
        if text(definition, "/apiVersion") != "apiextensions.k8s.io/v1"
            || text(definition, "/spec/group") != group
            || text(definition, "/spec/names/kind") != kind
            || is_true_at(definition, "/spec/preserveUnknownFields")
        {
            return None;
        }
        let versions = list(definition, "/spec/versions").iter();
        let served: BTreeMap<&str, &Value> = versions
            .filter(|version| is_true_at(version, "/served"))
            .map(|version| (text(version, "/name"), version))
            .collect();
        match served.get(version) {
            Some(version) => Self::from_schema(version.pointer("/schema/openAPIV3Schema")?.clone()),
            None if served.is_empty() => None,
            None => Some(Self::NotServed(served.into_keys().map(str::to_owned).collect())),
        }
    }

    /// Takes the schema of a version, as a definition or a catalog has it.
    pub(crate) fn from_schema(mut schema: Value) -> Option<Self> {
        adapt(&mut schema, Unknown::Refused);
        // The server ignores a `status` that is sent with the object.
        allow_members(schema.as_object_mut()?, &["apiVersion", "kind", "metadata", "status"]);
        Schema::compile(schema).map(Box::new).map(Self::Served)
    }

    pub(super) fn mismatches(&self, object: &Value) -> Vec<Mismatch> {
        match self {
            Self::Served(schema) => {
                let mut found = schema.mismatches(object);
                find_duplicates(schema.document(), object, &Pointer::default(), &mut found);
                found
            }
            Self::NotServed(versions) => vec![Mismatch::new(
                Pointer::default().join("apiVersion"),
                format!("the definition does not serve {}", text(object, "/apiVersion")),
                format!("it serves {}", versions.join(", ")),
            )],
        }
    }
}

/// What a schema means for the fields that it does not name.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Unknown {
    Refused,
    /// Below `anyOf` and its like, a schema only adds conditions.
    Ignored,
}

/// Rewrites a schema so that a JSON Schema validator reads it as the API server does.
fn adapt(schema: &mut Value, unknown: Unknown) {
    let Some(schema) = schema.as_object_mut() else { return };
    // Formats such as `duration` mean something else in Kubernetes.
    schema.remove("format");
    schema.remove("description");
    let pattern = schema.get("pattern").and_then(Value::as_str);
    if pattern.is_some_and(|pattern| regex::Regex::new(pattern).is_err()) {
        schema.remove("pattern");
    }
    for (keyword, inner) in schema.iter_mut() {
        match (keyword.as_str(), inner) {
            ("properties" | "definitions", Value::Object(members)) => {
                members.values_mut().for_each(|member| adapt(member, unknown));
            }
            ("items" | "additionalProperties", inner) => adapt(inner, unknown),
            ("allOf" | "anyOf" | "oneOf", Value::Array(forms)) => {
                forms.iter_mut().for_each(|form| adapt(form, Unknown::Ignored));
            }
            ("not", inner) => adapt(inner, Unknown::Ignored),
            _ => {}
        }
    }
    // The server fills in defaults before it validates.
    let properties = members(schema.get("properties").unwrap_or(&Value::Null), "");
    let defaulted = properties.filter(|(_, member)| member.get("default").is_some());
    let defaulted: Vec<String> = defaulted.map(|(name, _)| name.to_owned()).collect();
    make_optional(schema, &defaulted);

    if schema.get(KEEPS_UNKNOWN) == Some(&Value::Bool(true)) {
        // Catalogs close every map, even such a one.
        schema.retain(|keyword, inner| keyword != "additionalProperties" || *inner != false);
    } else if unknown == Unknown::Refused && schema.get("type").is_some_and(|kind| kind == "object")
    {
        schema.entry("additionalProperties").or_insert(false.into());
    }
    if schema.get("x-kubernetes-int-or-string") == Some(&Value::Bool(true)) {
        schema.insert("type".to_owned(), json!(["integer", "string"]));
    }
    if schema.get("x-kubernetes-embedded-resource") == Some(&Value::Bool(true)) {
        allow_members(schema, &["apiVersion", "kind", "metadata"]);
    }
}

/// Lets a map have these members, with any content.
fn allow_members(schema: &mut Map<String, Value>, names: &[&str]) {
    if let Value::Object(properties) = schema.entry("properties").or_insert(json!({})) {
        properties.extend(names.iter().map(|name| ((*name).to_owned(), json!({}))));
    }
    make_optional(schema, names);
}

fn make_optional(schema: &mut Map<String, Value>, names: &[impl AsRef<str>]) {
    if let Some(Value::Array(required)) = schema.get_mut("required") {
        required.retain(|required| names.iter().all(|name| required != name.as_ref()));
        // An empty list is no valid schema.
        if required.is_empty() {
            schema.remove("required");
        }
    }
}

/// Finds the items that repeat a key in a list of type `map`, or a value in one of type `set`.
fn find_duplicates(schema: &Value, value: &Value, pointer: &Pointer, found: &mut Vec<Mismatch>) {
    for (name, member) in members(value, "") {
        let declared = schema.get("properties").and_then(|known| known.get(name));
        if let Some(inner) = declared.or(schema.get("additionalProperties")) {
            find_duplicates(inner, member, &pointer.join(name), found);
        }
    }
    let Some(item_schema) = schema.get("items") else { return };
    let keys: Vec<&str> = strings(schema, "/x-kubernetes-list-map-keys").collect();
    let is_set = text(schema, "/x-kubernetes-list-type") == "set";
    let mut seen = BTreeSet::new();
    for (index, item) in list(value, "").iter().enumerate() {
        let pointer = pointer.join(&index.to_string());
        find_duplicates(item_schema, item, &pointer, found);
        let key_value = |key: &&str| {
            item.get(key).or_else(|| item_schema.get("properties")?.get(key)?.get("default"))
        };
        let (what, identity) = match (is_set, keys.is_empty()) {
            (true, _) => ("value".to_owned(), item.to_string()),
            (false, false) => {
                (keys.join(" and "), json!(Vec::from_iter(keys.iter().map(key_value))).to_string())
            }
            (false, true) => continue,
        };
        if !seen.insert(identity) {
            let message = format!("an earlier item has the same {what}");
            found.push(Mismatch::new(pointer, message, "keep one of them"));
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::schema::custom_mismatches;

    #[test]
    fn field_names_types_and_enums_are_validated() {
        let schema = json!({"type": "object", "properties": {"spec": {"type": "object", "properties": {
            "size": {"type": "integer"}, "port": {"x-kubernetes-int-or-string": true},
            "color": {"type": "string", "enum": ["red", "blue"]},
            "labels": {"type": "object", "additionalProperties": {"type": "string"}},
            "any": {"type": "object", "x-kubernetes-preserve-unknown-fields": true},
            "list": {"type": "array", "items": {"type": "object", "properties": {"a": {}}}},
        }}}});
        for (spec, expected) in [
            (json!({"size": 3, "port": "http", "color": "red", "any": {"a": 1}}), None),
            (json!({"labels": {"a": "b"}, "list": [{"a": {"b": 1}}], "size": null}), None),
            (json!({"sise": 3}), Some("/spec/sise")),
            (json!({"size": "3"}), Some("/spec/size")),
            (json!({"color": "green"}), Some("/spec/color")),
            (json!({"labels": {"a": 1}}), Some("/spec/labels/a")),
            (json!({"list": [{"a": 1}, {"b": 1}]}), Some("/spec/list/1/b")),
        ] {
            let object =
                json!({"apiVersion": "a/v1", "kind": "A", "metadata": {"x": 1}, "spec": spec});
            let found = custom_mismatches(&schema, &object);
            assert_eq!(found.first().map(|first| first.pointer.as_str()), expected, "{spec}");
        }
    }
}
