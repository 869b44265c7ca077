//! The markers that stand for free text which only a cluster has, and which a plan leaves alone.

use serde_json::Value;

/// What a plan has in place of live text.
pub const MARKER: &str = "(left alone)";

/// What a report of drift has in place of such a text, if somebody has written it since.
pub const EDITED_MARKER: &str = "(edited since)";

/// Whether any string in a value is [`MARKER`].
pub fn occurs_in(value: &Value) -> bool {
    has_string(value, &[MARKER])
}

/// Whether any string in a value is [`MARKER`] or [`EDITED_MARKER`].
pub(crate) fn has_any_marker(value: &Value) -> bool {
    has_string(value, &[MARKER, EDITED_MARKER])
}

fn has_string(value: &Value, wanted: &[&str]) -> bool {
    match value {
        Value::Null | Value::Bool(_) | Value::Number(_) => false,
        Value::String(text) => wanted.contains(&text.as_str()),
        Value::Array(items) => items.iter().any(|item| has_string(item, wanted)),
        Value::Object(members) => members.values().any(|member| has_string(member, wanted)),
    }
}
