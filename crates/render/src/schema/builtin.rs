//! Turns the table of built-in kinds into JSON Schemas, each when it is first needed.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::{Arc, LazyLock, Mutex, PoisonError};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use boon::Format;
use serde_json::{Map, Value, json};

use super::Mismatch;
use super::types::{FieldType, ObjectType};
use super::validator::Schema;

pub(super) const BASE64: &str = "base64";
pub(super) const QUANTITY: &str = "quantity";
pub(super) const INTEGER_OR_NAME: &str = "integer-or-name";

/// The forms of strings that only Kubernetes has.
pub(super) const FORMATS: [Format; 3] = [
    Format { name: BASE64, func: |value| check_string(value, is_base64) },
    Format { name: QUANTITY, func: |value| check_string(value, is_quantity) },
    Format { name: INTEGER_OR_NAME, func: |value| check_string(value, is_no_number) },
];

/// The schemas so far, by API version and kind.
static COMPILED: Mutex<BTreeMap<String, Arc<Schema>>> = Mutex::new(BTreeMap::new());

/// The schema of what all kinds have in common.
static METADATA: LazyLock<Option<Schema>> = LazyLock::new(|| {
    let mut definitions = Map::new();
    let metadata = field_schema("meta.v1.ObjectMeta", &mut definitions);
    Schema::compile(json!({"properties": {"metadata": metadata}, "definitions": definitions}))
});

/// The schema of a kind; `None` if it is not built in.
pub(super) fn schema(api_version: &str, kind: &str) -> Option<Arc<Schema>> {
    compile(ObjectType::of_kind(api_version, kind)?, api_version, kind)
}

/// The schema of a kind of Flux, Argo CD or cert-manager; `None` for any other.
pub(super) fn controller_schema(api_version: &str, kind: &str) -> Option<Arc<Schema>> {
    compile(ObjectType::of_controller_kind(api_version, kind)?, api_version, kind)
}

fn compile(object: ObjectType, api_version: &str, kind: &str) -> Option<Arc<Schema>> {
    let key = format!("{api_version} {kind}");
    let mut compiled = COMPILED.lock().unwrap_or_else(PoisonError::into_inner);
    if !compiled.contains_key(&key) {
        let mut definitions = Map::new();
        let mut document = object_schema(object, &mut definitions);
        document.insert("definitions".to_owned(), definitions.into());
        compiled.insert(key.clone(), Arc::new(Schema::compile(document.into())?));
    }
    compiled.get(&key).cloned()
}

/// What is wrong with the `metadata` of an object of any kind.
pub(super) fn metadata_mismatches(object: &Value) -> Vec<Mismatch> {
    let common = json!({"kind": object.get("kind"), "metadata": object.get("metadata")});
    METADATA.iter().flat_map(|schema| schema.mismatches(&common)).collect()
}

fn object_schema(object: ObjectType, definitions: &mut Map<String, Value>) -> Map<String, Value> {
    let (mut properties, mut required) = (Map::new(), Vec::new());
    for member in object.members() {
        properties.insert(member.name.to_owned(), field_schema(member.form, definitions));
        if member.required {
            required.push(member.name);
        }
    }
    let mut schema = Map::from_iter([
        ("type".to_owned(), "object".into()),
        ("properties".to_owned(), properties.into()),
        ("additionalProperties".to_owned(), false.into()),
    ]);
    if !required.is_empty() {
        schema.insert("required".to_owned(), required.into());
    }
    schema
}

/// The schema for a notation of the table. Adds the types that it refers to.
fn field_schema(form: &'static str, definitions: &mut Map<String, Value>) -> Value {
    match FieldType::parse(form) {
        FieldType::Any => json!({}),
        FieldType::Text => json!({"type": "string"}),
        FieldType::OneOf(values) => {
            // An empty string stands for the default.
            let named = values.split('|').filter(|value| !value.is_empty());
            json!({"type": "string", "enum": Vec::from_iter(named.chain([""]))})
        }
        FieldType::Bool => json!({"type": "boolean"}),
        FieldType::Integer(least, most) => {
            json!({"type": "integer", "minimum": least, "maximum": most})
        }
        FieldType::Number => json!({"type": "number"}),
        FieldType::Base64 => json!({"type": "string", "format": BASE64}),
        FieldType::Quantity => json!({"type": ["string", "number"], "format": QUANTITY}),
        FieldType::IntegerOrText => {
            json!({"type": ["string", "integer"], "format": INTEGER_OR_NAME})
        }
        FieldType::List(item) => json!({"type": "array", "items": field_schema(item, definitions)}),
        FieldType::Map(value) => {
            json!({"type": "object", "additionalProperties": field_schema(value, definitions)})
        }
        FieldType::Object(object) => {
            if !definitions.contains_key(form) {
                // A type may contain itself, so its name is taken first.
                definitions.insert(form.to_owned(), Value::Null);
                let schema = object_schema(object, definitions);
                definitions.insert(form.to_owned(), schema.into());
            }
            json!({"$ref": format!("#/definitions/{form}")})
        }
    }
}

fn check_string(value: &Value, is_valid: fn(&str) -> bool) -> Result<(), Box<dyn Error>> {
    if value.as_str().is_none_or(is_valid) { Ok(()) } else { Err("wrong form".into()) }
}

fn is_base64(text: &str) -> bool {
    STANDARD.decode(text.replace(['\r', '\n'], "")).is_ok()
}

/// A quoted number would be parsed as a name or a percentage, but is neither.
fn is_no_number(text: &str) -> bool {
    text.is_empty() || !text.bytes().all(|c| c.is_ascii_digit())
}

/// Source: apimachinery, `resource.ParseQuantity`.
fn is_quantity(text: &str) -> bool {
    let text = text.trim();
    let text = text.strip_prefix(['+', '-']).unwrap_or(text);
    let number = text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(text.len());
    let (number, unit) = text.split_at(number);
    let digits = number.bytes().any(|c| c.is_ascii_digit()) && number.matches('.').count() <= 1;
    let exponent = unit.strip_prefix(['e', 'E']).is_some_and(|e| e.parse::<i32>().is_ok());
    let units =
        ["", "n", "u", "m", "k", "M", "G", "T", "P", "E", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei"];
    digits && (exponent || units.contains(&unit))
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_kind_whose_types_contain_themselves_has_a_schema() {
        assert!(super::schema("apiextensions.k8s.io/v1", "CustomResourceDefinition").is_some());
        assert!(super::METADATA.is_some());
    }
}
