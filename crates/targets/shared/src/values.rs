//! Reads, compares and describes values in the same way for all kinds of target.

use countersign_core::document::canonical;
use countersign_core::document::ids::{Digest, Pointer};
pub use countersign_manifest::document::json::{is_blank, to_text};
use countersign_manifest::mask::PREFIX;
use countersign_risk::objects::observed::ObservedChange;
use serde::Serialize;
use serde_json::Value;

pub use countersign_project::files::join_path;

/// A member of an object; null if there is none.
pub fn member<'v>(value: &'v Value, name: &str) -> &'v Value {
    value.get(name).unwrap_or(&Value::Null)
}

/// A member that is a string; empty if there is none.
pub fn str_field<'v>(value: &'v Value, name: &str) -> &'v str {
    member(value, name).as_str().unwrap_or_default()
}

/// The items of a member that is a list.
pub fn items<'v>(value: &'v Value, name: &str) -> std::slice::Iter<'v, Value> {
    member(value, name).as_array().map(|all| all.iter()).unwrap_or_default()
}

/// The entries of a member that is an object.
pub fn entries<'v>(
    value: &'v Value,
    name: &str,
) -> impl Iterator<Item = (&'v String, &'v Value)> + use<'v> {
    member(value, name).as_object().into_iter().flatten()
}

/// Digest of an object as a plan has it; `None` if it is null or has no canonical form.
pub fn digest(object: &Value) -> Option<Digest> {
    if object.is_null() {
        return None;
    }
    canonical::value_to_exact(object).ok().map(|bytes| Digest::of(&bytes))
}

/// Whether a path is within one of `others`, or contains one.
pub fn overlaps<'p>(at: &Pointer, others: impl IntoIterator<Item = &'p Pointer>) -> bool {
    others.into_iter().any(|one| at.is_within(one) || one.is_within(at))
}

/// Whether anything in an observation is masked, so that the key matters.
pub fn has_masks(content: &impl Serialize, changes: &[ObservedChange]) -> bool {
    let held = |value: &Value| value.to_string().contains(PREFIX);
    serde_json::to_string(content).is_ok_and(|text| text.contains(PREFIX))
        || changes.iter().any(|change| held(&change.before) || held(&change.after))
}

/// Lists the first `most` items for a message and counts the rest: `a, b, 3 more`.
pub fn list_some<T>(all: &[T], most: usize, describe: impl Fn(&T) -> String) -> String {
    let mut words: Vec<String> = all.iter().take(most).map(describe).collect();
    if let rest @ 1.. = all.len().saturating_sub(most) {
        words.push(format!("{rest} more"));
    }
    words.join(", ")
}
