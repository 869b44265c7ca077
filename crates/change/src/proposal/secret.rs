//! Rejects literal secret values. Sensitive fields must reference an entry of the trusted
//! configuration, `{"$secret": "name"}`, and references are invalid anywhere else. Messages never
//! include a value.

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::json::walk;
use countersign_manifest::document::operation::{ResourceRef, SECRET_REF_KEY};
use countersign_project::secrets::values::is_sops_ciphertext;
use serde_json::Value;

use super::source_text::{DocumentReporter, describe_type};
pub(super) use countersign_manifest::mask::SECRET_DATA_FIELDS;
use countersign_manifest::mask::reference;

const HINT: &str = "write `{\"$secret\": \"name\"}`, an entry of countersign.toml; a directory of manifests takes no secrets";

/// Checks an object, or a merge patch of one.
pub(super) fn check_body(
    value: &Value,
    resource: &ResourceRef,
    at: &Pointer,
    reporter: &mut DocumentReporter<'_>,
) {
    let Value::Object(map) = value else { return reject_references(value, at, reporter) };
    let secret = resource.is_secret();
    for (name, value) in map {
        let at = at.join(name);
        if secret && SECRET_DATA_FIELDS.contains(&name.as_str()) {
            check_data_map(value, &at, reporter);
        } else {
            reject_references(value, &at, reporter);
        }
    }
    if value.pointer("/sops/mac").is_some() {
        reporter.note(format!("{} is encrypted with sops, whose MAC depends on the order of keys. A proposal sorts new keys; if yours are not sorted and the MAC is checked, copy the file into the directory and plan that edit", resource.name));
    }
    // kubectl stores a copy of the whole object here, including its values.
    let copy = "/metadata/annotations/kubectl.kubernetes.io~1last-applied-configuration";
    if secret && value.pointer(copy).is_some() {
        let place = ["metadata", "annotations", "kubectl.kubernetes.io/last-applied-configuration"]
            .iter()
            .fold(at.clone(), |at, part| at.join(part));
        reporter.refuse_member(
            &place,
            "an annotation that holds the values of a Secret",
            "leave it out",
        );
    }
}

/// Checks `data` or `stringData`: every value is a reference, sops ciphertext, or null.
pub(super) fn check_data_map(value: &Value, at: &Pointer, reporter: &mut DocumentReporter<'_>) {
    match value {
        Value::Null => {}
        Value::Object(map) => {
            for (name, value) in map {
                require_reference(value, &at.join(name), reporter);
            }
        }
        Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Array(_) => {
            reporter.expected(at, value, "a map");
        }
    }
}

/// Checks one value at a sensitive pointer.
pub(super) fn require_reference(value: &Value, at: &Pointer, reporter: &mut DocumentReporter<'_>) {
    match reference(value) {
        _ if value.is_null() || value.as_str().is_some_and(is_sops_ciphertext) => {}
        Some(Ok(_)) => {}
        Some(Err(_)) => reporter.refuse(at, "`$secret` does not name one entry", HINT),
        None => reporter.refuse(at, "a literal secret value", HINT),
    }
}

/// Reports every secret reference in a value that must not contain any.
pub(super) fn reject_references(value: &Value, at: &Pointer, reporter: &mut DocumentReporter<'_>) {
    if !contains_reference(value) {
        return;
    }
    match value {
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                reject_references(item, &at.join(&index.to_string()), reporter);
            }
        }
        Value::Object(map) => {
            for (name, item) in map {
                let at = at.join(name);
                if name == SECRET_REF_KEY {
                    let hint = "only values of a Secret and NoEcho parameters take one";
                    reporter.refuse_member(&at, "`$secret` where no secret belongs", hint);
                } else {
                    reject_references(item, &at, reporter);
                }
            }
        }
    }
}

/// Whether a value contains a reference. A fast check that allocates no pointers.
fn contains_reference(value: &Value) -> bool {
    walk(value).any(|inner| inner.get(SECRET_REF_KEY).is_some())
}

/// Converts a stack parameter to the string that CloudFormation expects. Null keeps the previous
/// value. Returns `None` if the value is invalid.
pub(super) fn parse_parameter(
    value: Value,
    hidden: bool,
    at: &Pointer,
    reporter: &mut DocumentReporter<'_>,
) -> Option<Value> {
    if hidden {
        require_reference(&value, at, reporter);
        return (value.is_object() || value.is_null()).then_some(value);
    }
    match value {
        Value::Null => Some(Value::Null),
        Value::String(text) => Some(Value::String(text)),
        Value::Bool(_) => Some(Value::String(value.to_string())),
        Value::Number(ref number) if number.is_i64() || number.is_u64() => {
            Some(Value::String(number.to_string()))
        }
        Value::Number(_) | Value::Array(_) | Value::Object(_) => {
            reject_references(&value, at, reporter);
            reporter.refuse(
                at,
                format!("{}, where a text is expected", describe_type(&value)),
                "quote it",
            );
            None
        }
    }
}
