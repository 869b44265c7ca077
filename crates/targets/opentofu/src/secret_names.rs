//! Applies the target's `not-secret` to the names of attributes and variables.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::secrets::names;
pub(crate) use crate::secrets::text::contains_secret;

/// Whether a value is secret by its name.
pub(crate) fn is_secret(name: &str, value: &Value, plain: &BTreeSet<String>) -> bool {
    !plain.contains(name) && names::is_secret(name, value)
}
