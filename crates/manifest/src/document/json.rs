//! Typed JSON lookups by pointer. A missing or wrongly typed value yields a default, never an
//! error.

use countersign_core::document::ids::at;
use serde_json::Value;

/// The string at a pointer; empty if there is none.
pub fn text<'a>(value: &'a Value, pointer: &str) -> &'a str {
    at(value, pointer).and_then(Value::as_str).unwrap_or_default()
}

/// The integer at a pointer.
pub fn number(value: &Value, pointer: &str) -> Option<i64> {
    at(value, pointer).and_then(Value::as_i64)
}

/// Whether the value at a pointer is `true`.
pub fn is_true_at(value: &Value, pointer: &str) -> bool {
    at(value, pointer) == Some(&Value::Bool(true))
}

/// Like [`is_true_at`], but also accepts the string `"true"`, as templates do.
pub fn is_on(value: &Value, pointer: &str) -> bool {
    is_true_at(value, pointer) || text(value, pointer) == "true"
}

/// The items of the list at a pointer.
pub fn list<'a>(value: &'a Value, pointer: &str) -> &'a [Value] {
    at(value, pointer).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// The members of the object at a pointer.
pub fn members<'a>(
    value: &'a Value,
    pointer: &str,
) -> impl Iterator<Item = (&'a str, &'a Value)> + use<'a> {
    let map = at(value, pointer).and_then(Value::as_object);
    map.into_iter().flatten().map(|(key, value)| (key.as_str(), value))
}

/// The strings in the list at a pointer.
pub fn strings<'a>(value: &'a Value, pointer: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    list(value, pointer).iter().filter_map(Value::as_str)
}

/// A string without quotes, and any other value as JSON.
pub fn to_text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// Every string in a value, at any depth.
pub fn all_strings(value: &Value) -> Vec<&str> {
    match value {
        Value::String(text) => vec![text],
        Value::Array(items) => items.iter().flat_map(all_strings).collect(),
        Value::Object(members) => members.values().flat_map(all_strings).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) => Vec::new(),
    }
}
