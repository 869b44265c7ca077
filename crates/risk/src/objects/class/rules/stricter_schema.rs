//! Tells whether the new schema of a custom kind may refuse an object that the old one accepted.
//!
//! Source: Kubernetes documentation, "Extend the Kubernetes API with CustomResourceDefinitions".

use std::collections::BTreeSet;

use serde_json::Value;

use crate::objects::object_fields::{list, members};

/// A keyword that is not known here counts as stricter if it is added or changed. Fields that only
/// one side has do not count: an unknown field is pruned, and not refused.
// Recursion is bounded by the depth limit that applies when the document is parsed.
pub(super) fn is_stricter(old: &Value, new: &Value) -> bool {
    let (Some(before), Some(after)) = (old.as_object(), new.as_object()) else {
        return old != new;
    };
    let keywords: BTreeSet<&String> = before.keys().chain(after.keys()).collect();
    keywords.into_iter().any(|keyword| {
        let old = before.get(keyword).unwrap_or(&Value::Null);
        let new = after.get(keyword).unwrap_or(&Value::Null);
        old != new && is_stricter_in(keyword, old, new)
    })
}

/// Compares two values of a keyword that differ. Null stands for an absent one.
fn is_stricter_in(keyword: &str, old: &Value, new: &Value) -> bool {
    match keyword {
        "default" | "description" | "example" | "externalDocs" | "title" => false,
        "x-kubernetes-map-type" => false,
        "nullable" | "x-kubernetes-int-or-string" | "x-kubernetes-preserve-unknown-fields" => {
            *old == true
        }
        "properties" => members(old, "")
            .any(|(name, field)| new.get(name).is_some_and(|now| is_stricter(field, now))),
        "additionalProperties" if old.is_null() => false,
        "additionalProperties" | "items" => is_stricter(old, new),
        // Each of the other keywords only adds a condition.
        _ if new.is_null() => false,
        "exclusiveMaximum" | "exclusiveMinimum" | "uniqueItems" => *new == true,
        "maximum" | "maxItems" | "maxLength" | "maxProperties" => !is_at_most(old, new),
        "minimum" | "minItems" | "minLength" | "minProperties" => !is_at_most(new, old),
        "enum" | "anyOf" => old.is_null() || !is_subset(old, new),
        "required" | "allOf" => !is_subset(new, old),
        "type" => old != "integer" || new != "number",
        "x-kubernetes-list-type" => new != "atomic",
        // The message of a rule refuses nothing.
        "x-kubernetes-validations" => list(new, "").iter().any(|validation| {
            list(old, "").iter().all(|other| condition(other) != condition(validation))
        }),
        _ => true,
    }
}

fn is_at_most(low: &Value, high: &Value) -> bool {
    low.as_f64().zip(high.as_f64()).is_some_and(|(low, high)| low <= high)
}

fn is_subset(part: &Value, whole: &Value) -> bool {
    list(part, "").iter().all(|item| list(whole, "").contains(item))
}

fn condition(validation: &Value) -> [Option<&Value>; 2] {
    ["rule", "optionalOldSelf"].map(|member| validation.get(member))
}
