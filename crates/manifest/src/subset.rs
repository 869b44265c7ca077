//! Checks that an object contains every requested value. It may have extra fields, and values may
//! differ only in ways that the API server normalizes.

use countersign_core::document::ids::Pointer;
use serde_json::{Map, Value};

use crate::object::is_builtin;

/// The paths of requested values that are missing or different in `found`.
pub fn missing(asked: &Value, found: &Value) -> Vec<Pointer> {
    let mut paths = Vec::new();
    let asked = to_stored_form(asked);
    let group = text_of(&asked, "/apiVersion").and_then(|version| version.split_once('/'));
    let omits = is_builtin(group.map_or("", |(group, _)| group));
    collect_missing((&asked, omits), found, &Pointer::default(), &mut paths);
    paths
}

/// Converts a request body to its stored form by merging a Secret's `stringData` into `data`.
pub fn to_stored_form(asked: &Value) -> Value {
    let mut asked = asked.clone();
    if (text_of(&asked, "/apiVersion"), text_of(&asked, "/kind")) != (Some("v1"), Some("Secret")) {
        return asked;
    }
    if let Value::Object(members) = &mut asked
        && let Some(Value::Object(plain)) = members.remove("stringData")
        && let Value::Object(data) =
            members.entry("data").or_insert_with(|| Value::Object(Map::new()))
    {
        data.extend(plain);
    }
    asked
}

fn text_of<'v>(object: &'v Value, pointer: &str) -> Option<&'v str> {
    object.pointer(pointer).and_then(Value::as_str)
}

/// `omits` is true if the API server may drop zero values. For custom resources, it does so only
/// in `metadata`.
fn collect_missing(
    (asked, omits): (&Value, bool),
    found: &Value,
    at: &Pointer,
    paths: &mut Vec<Pointer>,
) {
    match (asked, found) {
        (Value::Object(asked), Value::Object(found)) => {
            for (member, asked) in asked {
                let omits = omits || (at.as_str().is_empty() && member == "metadata");
                match found.get(member) {
                    Some(found) => collect_missing((asked, omits), found, &at.join(member), paths),
                    None if asked.is_null() => {}
                    None if omits
                        && is_zero_value(asked)
                        && !KEEP_ZERO_FIELDS.contains(&member.as_str()) => {}
                    None => paths.push(at.join(member)),
                }
            }
        }
        (Value::Array(asked), Value::Array(found)) if asked.len() == found.len() => {
            for (index, (asked, found)) in asked.iter().zip(found).enumerate() {
                collect_missing((asked, omits), found, &at.join(&index.to_string()), paths);
            }
        }
        _ if asked == found || same_quantity(asked, found, at) => {}
        _ => paths.push(at.clone()),
    }
}

/// Whether this is a zero value, which the API server omits when serializing.
fn is_zero_value(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Bool(yes) => !yes,
        Value::Number(number) => number.as_f64() == Some(0.0),
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(members) => members.values().all(is_zero_value),
    }
}

/// Fields for which the zero value differs from being absent. The API server preserves it, so a
/// missing field is a real change. Source: k8s.io/api, optional pointer fields.
const KEEP_ZERO_FIELDS: [&str; 12] = [
    "allowPrivilegeEscalation",
    "automountServiceAccountToken",
    "enableServiceLinks",
    "fsGroup",
    "hostUsers",
    "labelSelector",
    "namespaceSelector",
    "podSelector",
    "runAsGroup",
    "runAsNonRoot",
    "runAsUser",
    "ttlSecondsAfterFinished",
];

/// Fields under which the API server normalizes quantities: `1000m` becomes `1`.
const QUANTITY_FIELDS: [&str; 13] = [
    "limits",
    "requests",
    "resources",
    "capacity",
    "hard",
    "min",
    "max",
    "default",
    "defaultRequest",
    "maxLimitRequestRatio",
    "overhead",
    "sizeLimit",
    "averageValue",
];

/// Top-level fields that never contain quantities, whatever their keys are called.
const STRING_FIELDS: [&str; 4] = ["metadata", "data", "stringData", "binaryData"];

/// Whether `at` is a quantity field and both values are the same quantity.
fn same_quantity(asked: &Value, found: &Value, at: &Pointer) -> bool {
    let texts = at.segments().next().is_some_and(|first| STRING_FIELDS.contains(&first.as_str()));
    let amounts = !texts && at.segments().any(|part| QUANTITY_FIELDS.contains(&part.as_str()));
    let (asked, found) = (quantity_in_nanos(asked), quantity_in_nanos(found));
    amounts && asked.is_some() && asked == found
}

/// Parses a quantity into an exact number of billionths. Returns `None` if it is invalid, too
/// precise or too large. Format: k8s.io/apimachinery, `resource.Quantity`.
pub fn quantity_in_nanos(value: &Value) -> Option<i128> {
    const ONE: i128 = 1_000_000_000;
    let text = match value {
        Value::String(text) => text.clone(),
        Value::Number(number) => number.to_string(),
        Value::Null | Value::Bool(_) | Value::Array(_) | Value::Object(_) => return None,
    };
    let end = text.find(|c: char| !matches!(c, '0'..='9' | '.' | '+' | '-'));
    let (number, suffix) = text.split_at(end.unwrap_or(text.len()));
    let unit: i128 = match suffix {
        "n" => 1,
        "u" => 1_000,
        "m" => 1_000_000,
        "" => ONE,
        "k" => ONE * 1_000,
        "M" => ONE * 1_000_000,
        "G" => ONE * 1_000_000_000,
        "T" => ONE * 1_000_000_000_000,
        "P" => ONE * 1_000_000_000_000_000,
        "E" => ONE * 1_000_000_000_000_000_000,
        "Ki" => ONE << 10,
        "Mi" => ONE << 20,
        "Gi" => ONE << 30,
        "Ti" => ONE << 40,
        "Pi" => ONE << 50,
        "Ei" => ONE << 60,
        exponent => {
            let power: u32 = exponent.strip_prefix(['e', 'E'])?.parse().ok()?;
            ONE.checked_mul(10_i128.checked_pow(power)?)?
        }
    };
    let (whole, part) = number.split_once('.').unwrap_or((number, ""));
    let digits: i128 = format!("{whole}{part}").parse().ok()?;
    let scale = 10_i128.checked_pow(u32::try_from(part.len()).ok()?)?;
    let amount = digits.checked_mul(unit)?;
    (amount % scale == 0).then_some(amount / scale)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn texts(paths: &[Pointer]) -> Vec<&str> {
        paths.iter().map(Pointer::as_str).collect()
    }

    #[test]
    fn a_result_may_hold_more_than_was_asked_for_and_never_less() {
        let pod = |container: Value| json!({"spec": {"containers": [container]}});
        let asked = pod(json!({"name": "a", "args": ["x"], "stdin": false, "env": []}));
        let more = pod(json!({"name": "a", "args": ["x"], "image": "b"}));
        assert!(missing(&asked, &more).is_empty());
        for (found, at) in [
            (pod(json!({"name": "b", "args": ["x"]})), "/spec/containers/0/name"),
            (pod(json!({"name": "a"})), "/spec/containers/0/args"),
            (pod(json!({"name": "a", "args": ["x", "y"]})), "/spec/containers/0/args"),
            (pod(json!({"name": "a", "args": ["x"], "stdin": true})), "/spec/containers/0/stdin"),
            (json!({"spec": {}}), "/spec/containers"),
            (json!({}), "/spec"),
        ] {
            assert_eq!(texts(&missing(&asked, &found)), [at], "{found}");
        }
    }

    #[test]
    fn what_looks_like_nothing_may_be_left_out_only_where_that_says_the_same() {
        let pod = |spec: Value| json!({"apiVersion": "v1", "kind": "Pod", "spec": spec});
        let bare = pod(json!({}));
        for (spec, at) in [
            (json!({"hostNetwork": false, "tolerations": [], "hostname": ""}), ""),
            (json!({"automountServiceAccountToken": false}), "/spec/automountServiceAccountToken"),
            (json!({"hostUsers": false}), "/spec/hostUsers"),
        ] {
            assert_eq!(texts(&missing(&pod(spec.clone()), &bare)).join(""), at, "{spec}");
        }
        let widget = |spec: Value| {
            json!({"apiVersion": "a.example.invalid/v1", "kind": "Widget",
                "metadata": {"name": "a", "labels": {}}, "spec": spec})
        };
        let mut bare = widget(json!({}));
        bare["metadata"] = json!({"name": "a"});
        for (spec, at) in [
            (json!({"open": false}), "/spec/open"),
            (json!({"from": []}), "/spec/from"),
            (json!({"left": null}), ""),
        ] {
            assert_eq!(texts(&missing(&widget(spec.clone()), &bare)).join(""), at, "{spec}");
        }
    }

    #[test]
    fn an_amount_in_another_spelling_is_the_same_where_there_are_amounts() {
        let limits = |cpu: Value| json!({"spec": {"resources": {"limits": {"cpu": cpu}}}});
        for (asked, found, same) in [
            (json!("1000m"), json!("1"), true),
            (json!(1), json!("1"), true),
            (json!("1024Mi"), json!("1Gi"), true),
            (json!("0.5"), json!("500m"), true),
            (json!("1e3"), json!("1k"), true),
            (json!("1000m"), json!("2"), false),
            (json!("1G"), json!("1Gi"), false),
            (json!("x"), json!("y"), false),
            (json!("1e99"), json!("1e98"), false),
        ] {
            let lacks = missing(&limits(asked.clone()), &limits(found.clone()));
            assert_eq!(lacks.is_empty(), same, "{asked} {found}");
        }
        let data = |text: &str| json!({"data": {"limits": text}});
        assert_eq!(texts(&missing(&data("1000m"), &data("1"))), ["/data/limits"]);
    }

    #[test]
    fn string_data_of_a_secret_is_stored_as_data() {
        let secret = |members: Value| {
            let mut secret = json!({"apiVersion": "v1", "kind": "Secret"});
            secret.as_object_mut().unwrap().extend(members.as_object().unwrap().clone());
            secret
        };
        let asked = secret(json!({"stringData": {"a": "hmac-sha256:1"}, "data": {"b": "x"}}));
        let found = secret(json!({"data": {"a": "hmac-sha256:1", "b": "x"}, "type": "Opaque"}));
        assert!(missing(&asked, &found).is_empty());
        let other = secret(json!({"data": {"a": "hmac-sha256:2", "b": "x"}}));
        assert_eq!(texts(&missing(&asked, &other)), ["/data/a"]);
    }
}
