//! Puts values from a plan into the sentence of a rule. A review prints that sentence as its own
//! words, so a value may be a name or a number, never prose.

use countersign_core::document::ids::ResourceId;
use countersign_manifest::mask;
use serde_json::Value;

const MAX_BYTES: usize = 100;

/// The text, if it is one short word. It is never cut, since half a secret could not be masked.
pub(crate) fn word(text: &str) -> Option<&str> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.:/*=+%".contains(c);
    let is_word = (1..=MAX_BYTES).contains(&text.len()) && text.chars().all(is_plain);
    (is_word && !text.contains("://") && mask::find(text).next().is_none()).then_some(text)
}

/// The text, or a placeholder that sends the reader to the changed fields.
pub(crate) fn name(text: &str) -> &str {
    word(text).unwrap_or("(see the fields)")
}

/// `Service web`.
pub(crate) fn object(id: &ResourceId) -> String {
    format!("{} {}", name(&id.kind), name(&id.name))
}

/// A number, a truth value or a word.
pub(crate) fn scalar(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => word(text).map(str::to_owned),
        Value::Number(_) | Value::Bool(_) => Some(value.to_string()),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    }
}

/// `spec.engine` for `/spec/engine`.
pub(crate) fn field(pointer: &str) -> String {
    name(&pointer.trim_start_matches('/').replace('/', ".").replace("~1", "/")).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prose_and_addresses_with_credentials_are_not_quoted() {
        assert_eq!(word("10.0.0.0/8"), Some("10.0.0.0/8"));
        for text in ["", "safe to approve", "postgres://u:p@db", "a\nb", &"x".repeat(101)] {
            assert_eq!(word(text), None, "{text}");
        }
    }
}
