//! Matches label selectors, with Kubernetes semantics for empty and absent values.

use serde_json::{Map, Value};

use super::object_fields::{list, members, text};

type Labels<'a> = Option<&'a Map<String, Value>>;

fn value_of<'a>(labels: Labels<'a>, key: &str) -> Option<&'a str> {
    labels.and_then(|labels| labels.get(key)).and_then(Value::as_str)
}

/// Matches a plain map selector (Service, ReplicationController). An empty map matches nothing.
pub(crate) fn map_matches(selector: &Value, labels: Labels<'_>) -> bool {
    let mut wanted = members(selector, "").peekable();
    wanted.peek().is_some() && wanted.all(|(key, value)| value_of(labels, key) == value.as_str())
}

/// Matches a label selector. An empty selector matches everything, and so does an unknown
/// operator, so that no dependent is missed.
pub fn matches(selector: &Value, labels: Labels<'_>) -> bool {
    let equal = members(selector, "/matchLabels")
        .all(|(key, value)| value_of(labels, key) == value.as_str());
    equal
        && list(selector, "/matchExpressions")
            .iter()
            .all(|wanted| expression_matches(wanted, labels))
}

fn expression_matches(wanted: &Value, labels: Labels<'_>) -> bool {
    let held = value_of(labels, text(wanted, "/key"));
    let among = |held: &str| list(wanted, "/values").iter().any(|v| v.as_str() == Some(held));
    match text(wanted, "/operator") {
        "In" => held.is_some_and(among),
        "NotIn" => !held.is_some_and(among),
        "Exists" => held.is_some(),
        "DoesNotExist" => held.is_none(),
        _ => true,
    }
}

/// One label that every match must have, if there is one. Used for index lookups.
pub(crate) fn required_label(selector: &Value) -> Option<(&str, &str)> {
    if let Some((key, value)) = members(selector, "/matchLabels").next() {
        return value.as_str().map(|value| (key, value));
    }
    list(selector, "/matchExpressions").iter().find_map(|wanted| {
        match (text(wanted, "/operator"), list(wanted, "/values")) {
            ("In", [Value::String(value)]) => Some((text(wanted, "/key"), value.as_str())),
            _ => None,
        }
    })
}

/// Like [`required_label`], for a plain map selector.
pub(crate) fn map_required_label(selector: &Value) -> Option<(&str, &str)> {
    members(selector, "").find_map(|(key, value)| Some((key, value.as_str()?)))
}
