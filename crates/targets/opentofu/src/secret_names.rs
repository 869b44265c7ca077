//! Applies the target's `not-secret` to the names of attributes and variables.

use std::collections::BTreeSet;

use countersign_project::secrets::names;
pub(crate) use countersign_project::secrets::text::contains_secret;
use serde_json::Value;

/// Whether a value is secret by its name.
pub(crate) fn is_secret(name: &str, value: &Value, plain: &BTreeSet<String>) -> bool {
    !plain.contains(name) && names::is_secret(name, value)
}
