//! Recognizes secrets by name or content, even if the provider does not mark them as sensitive.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::custody::vault::is_masked;
use crate::document::ids::Pointer;
use crate::targets::cloudformation::template::{secret_names, secret_text};

/// Whether an attribute's value is secret. If so, everything nested in it is too.
pub(crate) fn is_secret(name: &str, value: &Value, plain: &BTreeSet<String>) -> bool {
    !plain.contains(name) && secret_names::is_secret(name, value)
}

/// Whether a string's content looks like a secret, such as a private key or a URL with a password.
pub(crate) fn contains_secret(text: &str) -> bool {
    secret_text::contains_secret(text)
}

/// Returns the path of the first secret string that is not masked.
pub(crate) fn find_unmasked(value: &Value, plain: &BTreeSet<String>) -> Option<Pointer> {
    search((value, &Pointer::default()), "", false, plain)
}

fn search(
    (value, at): (&Value, &Pointer),
    name: &str,
    within: bool,
    plain: &BTreeSet<String>,
) -> Option<Pointer> {
    match value {
        Value::Null | Value::Bool(_) | Value::Number(_) => None,
        Value::String(text) => {
            let secret = within || is_secret(name, value, plain) || contains_secret(text);
            (secret && !text.is_empty() && !is_masked(value)).then(|| at.clone())
        }
        Value::Array(items) => items.iter().enumerate().find_map(|(index, item)| {
            search((item, &at.join(&index.to_string())), name, within, plain)
        }),
        Value::Object(members) => {
            let within = within || (!name.is_empty() && is_secret(name, value, plain));
            members
                .iter()
                .find_map(|(name, item)| search((item, &at.join(name)), name, within, plain))
        }
    }
}
