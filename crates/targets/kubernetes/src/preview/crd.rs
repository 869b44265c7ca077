//! Validates custom resources against CRDs in the same plan, which the cluster does not have yet.

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::json::list;
use countersign_manifest::document::operation::Action;
use countersign_manifest::subset;
use serde_json::Value;

use super::error::ObserveError;
use super::observer::Observer;
use super::resolve::{PlannedCrd, ResolvedOperation};

/// Whether the plan changes the object's CRD, so that an object that the cluster rejects now may
/// become valid.
///
/// # Errors
/// [`ObserveError`].
pub(super) async fn is_changed_by_plan(
    observer: &Observer,
    subject: &ResolvedOperation,
) -> Result<bool, ObserveError> {
    let applies = matches!(subject.operation.action, Action::Apply(_));
    let Some(definition) = subject.definition.as_ref().filter(|_| applies) else {
        return Ok(false);
    };
    let Some(place) = &definition.place else { return Ok(false) };
    let Some(live) = observer.read(place).await? else { return Ok(true) };
    let (planned, name) = (&definition.version, definition.version.get("name"));
    let mut versions = list(&live, "/spec/versions").iter();
    let same = |live: &Value| {
        subset::missing(planned, live).is_empty() && subset::missing(live, planned).is_empty()
    };
    Ok(!versions.any(|live| live.get("name") == name && same(live)))
}

/// Describes the first way in which an object violates its CRD.
pub(super) fn describe_violation(definition: &PlannedCrd, object: &Value) -> Option<String> {
    let schema = definition.version.pointer("/schema/openAPIV3Schema")?;
    let found = find_violation(schema, object, &Pointer::default(), true);
    found.map(|(at, why)| format!("{at} {why}, by the definition that the plan applies"))
}

/// Fields that every object has, even if its schema omits them.
const IMPLICIT_FIELDS: [&str; 3] = ["apiVersion", "kind", "metadata"];

/// The first path that violates a schema, and why. Checks the common mistakes (field names, types
/// and enums) and leaves the rest to the cluster.
fn find_violation(
    schema: &Value,
    value: &Value,
    at: &Pointer,
    whole: bool,
) -> Option<(Pointer, String)> {
    let yes = |name: &str| schema.get(name).and_then(Value::as_bool) == Some(true);
    if value.is_null() {
        return None;
    }
    let kind = schema.get("type").and_then(Value::as_str).unwrap_or_default();
    let either = yes("x-kubernetes-int-or-string") && (value.is_string() || value.is_i64());
    let fits = match kind {
        "object" => value.is_object(),
        "array" => value.is_array(),
        "string" => value.is_string(),
        "boolean" => value.is_boolean(),
        "number" => value.is_number(),
        "integer" => value.as_f64().is_some_and(|number| number.fract() == 0.0),
        _ => true,
    };
    if !fits && !either {
        return Some((at.clone(), format!("is not of type {kind}")));
    }
    let choices = schema.get("enum").and_then(Value::as_array);
    if choices.is_some_and(|choices| !choices.contains(value)) {
        return Some((at.clone(), "is not an allowed value".to_owned()));
    }
    match value {
        Value::Array(items) => {
            let schema = schema.get("items")?;
            let mut items = items.iter().enumerate();
            items.find_map(|(index, item)| {
                find_violation(schema, item, &at.join(&index.to_string()), false)
            })
        }
        Value::Object(members) => {
            let properties = schema.get("properties").and_then(Value::as_object);
            let others = schema.get("additionalProperties").filter(|others| **others != false);
            let any = kind.is_empty() || others.is_some();
            let open = any || yes("x-kubernetes-preserve-unknown-fields");
            let own = whole || yes("x-kubernetes-embedded-resource");
            members.iter().find_map(|(name, value)| {
                let at = at.join(name);
                if own && IMPLICIT_FIELDS.contains(&name.as_str()) {
                    return None;
                }
                match properties.and_then(|properties| properties.get(name)).or(others) {
                    Some(schema) => find_violation(schema, value, &at, false),
                    None if open => None,
                    None => Some((at, "is not there".to_owned())),
                }
            })
        }
        Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Null => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn field_names_types_and_enums_are_validated() {
        let schema = json!({"type": "object", "properties": {"spec": {"type": "object", "properties": {
            "size": {"type": "integer"}, "port": {"x-kubernetes-int-or-string": true},
            "color": {"type": "string", "enum": ["red", "blue"]},
            "labels": {"type": "object", "additionalProperties": {"type": "string"}},
            "any": {"type": "object", "x-kubernetes-preserve-unknown-fields": true},
            "list": {"type": "array", "items": {"type": "object", "properties": {"a": {}}}},
        }}}});
        for (spec, expected) in [
            (json!({"size": 3, "port": "http", "color": "red", "any": {"a": 1}}), None),
            (json!({"labels": {"a": "b"}, "list": [{"a": {"b": 1}}], "size": null}), None),
            (json!({"sise": 3}), Some("/spec/sise")),
            (json!({"size": "3"}), Some("/spec/size")),
            (json!({"color": "green"}), Some("/spec/color")),
            (json!({"labels": {"a": 1}}), Some("/spec/labels/a")),
            (json!({"list": [{"a": 1}, {"b": 1}]}), Some("/spec/list/1/b")),
        ] {
            let object =
                json!({"apiVersion": "a/v1", "kind": "A", "metadata": {"x": 1}, "spec": spec});
            let found = find_violation(&schema, &object, &Pointer::default(), true);
            let found = found.as_ref().map(|(at, _)| at.as_str());
            assert_eq!(found, expected, "{spec}");
        }
    }
}
