//! Measures the depth and size of a value before it is copied.

use countersign_core::document::canonical::MAX_DEPTH;
use serde_json::Value;

/// The maximum nesting of an object, chosen so that the enclosing plan stays within its own limit.
pub const MAX_BODY_DEPTH: usize = MAX_DEPTH - 8;

/// The nesting depth of lists and maps.
pub fn depth(value: &Value) -> usize {
    match value {
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => 0,
        Value::Array(items) => 1 + items.iter().map(depth).max().unwrap_or_default(),
        Value::Object(members) => 1 + members.values().map(depth).max().unwrap_or_default(),
    }
}

/// Estimates the memory used by a value, in bytes. Returns `None` as soon as it exceeds `limit`.
pub fn estimate_size(value: &Value, limit: usize) -> Option<usize> {
    fn subtract_size(value: &Value, left: usize) -> Option<usize> {
        let left = left.checked_sub(size_of::<Value>())?;
        match value {
            Value::Null | Value::Bool(_) | Value::Number(_) => Some(left),
            Value::String(text) => left.checked_sub(text.len()),
            Value::Array(items) => {
                items.iter().try_fold(left, |left, item| subtract_size(item, left))
            }
            Value::Object(members) => members.iter().try_fold(left, |left, (name, item)| {
                subtract_size(item, left.checked_sub(size_of::<String>() + name.len())?)
            }),
        }
    }
    subtract_size(value, limit).map(|left| limit - left)
}
