//! Field ownership. Resolves `managedFields` and the API's two field path notations against an
//! object.

use countersign_core::document::ids::Pointer;
use countersign_manifest::path::split_at_bracket;
use serde_json::{Map, Value};

/// Who owns which fields of one object, from its `metadata.managedFields`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ManagedFields {
    /// One per manager, operation and subresource.
    pub entries: Vec<ManagedEntry>,
}

/// What one manager owns.
#[derive(Clone, Debug, PartialEq)]
pub struct ManagedEntry {
    /// Name of the manager.
    pub manager: String,
    /// `Apply` or `Update`.
    pub operation: String,
    /// `status`, `scale` ...; empty for the object itself.
    pub subresource: String,
    /// When the manager last changed one of its fields; may be empty.
    pub time: String,
    /// The leaf fields, resolved against the object so that list keys become indexes.
    pub fields: Vec<Pointer>,
}

impl ManagedFields {
    /// Parses an object's `managedFields`. Fields that cannot be resolved are skipped.
    pub fn from_object(object: &Value) -> Self {
        let managed = object.pointer("/metadata/managedFields").and_then(Value::as_array);
        let text = |entry: &Value, name| {
            entry.get(name).and_then(Value::as_str).unwrap_or_default().to_owned()
        };
        let entry = |entry: &Value| {
            let mut fields = Vec::new();
            if let Some(Value::Object(owned)) = entry.get("fieldsV1") {
                collect_leaves(owned, object, &Pointer::default(), &mut fields);
            }
            fields.sort();
            ManagedEntry {
                manager: text(entry, "manager"),
                operation: text(entry, "operation"),
                subresource: text(entry, "subresource"),
                time: text(entry, "time"),
                fields,
            }
        };
        Self { entries: managed.map_or_else(Vec::new, |all| all.iter().map(entry).collect()) }
    }

    /// Converts a conflict's field path (`.spec.template.spec.containers[name="web"].image`) to a
    /// pointer into `object`. Uses the segments literally if the object lacks the field.
    pub fn pointer(field: &str, object: &Value) -> Pointer {
        resolve(field, object).unwrap_or_else(|| parse_field_path(field))
    }
}

/// Converts a field path from a validation error (`spec.containers[0].image`, `data[key]`) or a
/// conflict to a pointer, splitting at dots and brackets.
pub(super) fn parse_field_path(field: &str) -> Pointer {
    let mut at = Pointer::default();
    let mut rest = field;
    loop {
        rest = rest.strip_prefix('.').unwrap_or(rest);
        if rest.is_empty() {
            return at;
        }
        let (segment, after) = match rest.strip_prefix('[') {
            Some(inner) => split_at_bracket(inner).unwrap_or((inner, "")),
            None => rest.split_at(rest.find(['.', '[']).unwrap_or(rest.len())),
        };
        at = at.join(segment);
        rest = after;
    }
}

/// Collects the owned leaf fields below a value.
fn collect_leaves(
    owned: &Map<String, Value>,
    value: &Value,
    at: &Pointer,
    found: &mut Vec<Pointer>,
) {
    let beneath = owned.iter().filter(|(name, _)| name.as_str() != ".");
    let mut parent = false;
    for (name, inner) in beneath {
        parent = true;
        let Some((segment, child)) = resolve_element(name, value) else {
            continue;
        };
        let at = at.join(&segment);
        match inner.as_object() {
            Some(inner) => collect_leaves(inner, child, &at, found),
            None => found.push(at),
        }
    }
    if !parent && *at != Pointer::default() {
        found.push(at.clone());
    }
}

/// Removes the fields that `which` selects (by pointer into the object) from a `fieldsV1` set and
/// returns them as a new set. A list item or map that is left empty moves with them.
pub fn extract_fields(
    fields: &mut Value,
    object: &Value,
    which: &dyn Fn(&Pointer) -> bool,
) -> Value {
    let Some(owned) = fields.as_object_mut() else { return Map::new().into() };
    extract_from_map(owned, object, &Pointer::default(), which).into()
}

fn extract_from_map(
    owned: &mut Map<String, Value>,
    value: &Value,
    at: &Pointer,
    which: &dyn Fn(&Pointer) -> bool,
) -> Map<String, Value> {
    let is_bare = |inner: &Map<String, Value>| inner.keys().all(|name| name == ".");
    let mut taken = Map::new();
    for name in owned.keys().cloned().collect::<Vec<_>>() {
        let (Some((segment, child)), Some(Value::Object(inner))) =
            (resolve_element(&name, value), owned.get_mut(&name))
        else {
            continue;
        };
        let at = at.join(&segment);
        let mut more = Map::new();
        if !is_bare(inner) {
            more = extract_from_map(inner, child, &at, which);
            if more.is_empty() {
                continue;
            }
        } else if !which(&at) {
            continue;
        }
        if is_bare(inner) {
            more.append(inner);
            owned.remove(&name);
        }
        taken.insert(name, more.into());
    }
    taken
}

/// Resolves one `fieldsV1` path element: a field, or a list item by keys, value or index.
fn resolve_element<'v>(name: &str, value: &'v Value) -> Option<(String, &'v Value)> {
    let (sort, text) = name.split_once(':')?;
    let (index, child) = match sort {
        "f" => return Some((text.to_owned(), value.as_object()?.get(text)?)),
        "k" => {
            let keys: Map<String, Value> = serde_json::from_str(text).ok()?;
            let same = |item: &Value| keys.iter().all(|(key, value)| item.get(key) == Some(value));
            value.as_array()?.iter().enumerate().find(|(_, item)| same(item))?
        }
        "v" => {
            let wanted: Value = serde_json::from_str(text).ok()?;
            value.as_array()?.iter().enumerate().find(|(_, item)| **item == wanted)?
        }
        "i" => {
            let index: usize = text.parse().ok()?;
            (index, value.as_array()?.get(index)?)
        }
        _ => return None,
    };
    Some((index.to_string(), child))
}

/// Resolves a conflict's field path. Names may contain dots, so splitting it requires the object.
fn resolve(field: &str, value: &Value) -> Option<Pointer> {
    let mut segments = Vec::new();
    resolve_segments(field, value, &mut segments)
        .then(|| segments.iter().fold(Pointer::default(), |at, segment: &String| at.join(segment)))
}

fn resolve_segments(field: &str, value: &Value, segments: &mut Vec<String>) -> bool {
    if field.is_empty() {
        return true;
    }
    if let Some(rest) = field.strip_prefix('.') {
        let Some(object) = value.as_object() else {
            return false;
        };
        let begins = |name: &&String| {
            let after = rest.strip_prefix(name.as_str());
            after.is_some_and(|after| after.is_empty() || after.starts_with(['.', '[']))
        };
        let mut names: Vec<_> = object.keys().filter(begins).collect();
        names.sort_by_key(|name| std::cmp::Reverse(name.len()));
        return names.into_iter().any(|name| {
            let (Some(after), Some(child)) = (rest.strip_prefix(name.as_str()), object.get(name))
            else {
                return false;
            };
            segments.push(name.clone());
            let found = resolve_segments(after, child, segments);
            if !found {
                segments.pop();
            }
            found
        });
    }
    let Some((inner, after)) = field.strip_prefix('[').and_then(split_at_bracket) else {
        return false;
    };
    let Some((index, child)) = find_list_item(inner, value) else {
        return false;
    };
    let before = segments.len();
    segments.push(index.to_string());
    let found = resolve_segments(after, child, segments);
    if !found {
        segments.truncate(before);
    }
    found
}

/// The item of a list that `name="web",port=80`, `="value"` or `3` names.
fn find_list_item<'v>(inner: &str, list: &'v Value) -> Option<(usize, &'v Value)> {
    let list = list.as_array()?;
    if let Ok(index) = inner.parse::<usize>() {
        return Some((index, list.get(index)?));
    }
    if let Some(text) = inner.strip_prefix('=') {
        let wanted: Value = serde_json::from_str(text).ok()?;
        return list.iter().enumerate().find(|(_, item)| **item == wanted);
    }
    let mut keys = Vec::new();
    let mut rest = inner;
    while !rest.is_empty() {
        let (key, after) = rest.split_once('=')?;
        let mut values = serde_json::Deserializer::from_str(after).into_iter::<Value>();
        let value = values.next()?.ok()?;
        rest = after.get(values.byte_offset()..)?;
        rest = rest.strip_prefix(',').unwrap_or(rest);
        keys.push((key, value));
    }
    let same = |item: &Value| keys.iter().all(|(key, value)| item.get(key) == Some(value));
    list.iter().enumerate().find(|(_, item)| same(item))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn deployment() -> Value {
        json!({
            "metadata": {
                "labels": {"app": "web", "app.kubernetes.io/name": "web", "a.b": "c"},
                "finalizers": ["x/y", "z"],
                "managedFields": [
                    {"manager": "countersign", "operation": "Apply", "fieldsV1": {
                        "f:metadata": {"f:labels": {".": {}, "f:app.kubernetes.io/name": {}},
                            "f:finalizers": {".": {}, "v:\"z\"": {}}},
                        "f:spec": {"f:template": {"f:spec": {
                            "f:containers": {"k:{\"name\":\"web\"}": {".": {}, "f:image": {},
                                "f:ports": {"k:{\"containerPort\":80,\"protocol\":\"TCP\"}": {
                                    ".": {}, "f:containerPort": {}}}}},
                            "f:volumes": {"k:{\"name\":\"gone\"}": {".": {}}}}}},
                    }},
                    {"manager": "hpa", "operation": "Update", "subresource": "scale",
                        "fieldsV1": {"f:spec": {"f:replicas": {}, "f:args": {"i:1": {}},
                            "f:selector": {".": {}}}}},
                    {"manager": "odd"},
                ],
            },
            "spec": {
                "replicas": 2, "args": ["a", "b"], "selector": {},
                "template": {"spec": {"containers": [
                    {"name": "side", "image": "b"},
                    {"name": "web", "image": "a", "ports": [
                        {"containerPort": 80, "protocol": "UDP"},
                        {"containerPort": 80, "protocol": "TCP"}]},
                ]}},
            },
        })
    }

    #[test]
    fn every_managers_fields_are_found_in_the_object() {
        let managed = ManagedFields::from_object(&deployment());
        let shown: Vec<_> = managed
            .entries
            .iter()
            .map(|entry| {
                let fields = entry.fields.iter().map(Pointer::as_str).collect::<Vec<_>>();
                (entry.manager.as_str(), entry.subresource.as_str(), fields)
            })
            .collect();
        let ours = vec![
            "/metadata/finalizers/1",
            "/metadata/labels/app.kubernetes.io~1name",
            "/spec/template/spec/containers/1/image",
            "/spec/template/spec/containers/1/ports/1/containerPort",
        ];
        let theirs = vec!["/spec/args/1", "/spec/replicas", "/spec/selector"];
        assert_eq!(
            shown,
            [("countersign", "", ours), ("hpa", "scale", theirs), ("odd", "", vec![])]
        );
    }

    #[test]
    fn extracting_fields_also_moves_emptied_parents() {
        let object = deployment();
        let mut fields = object["metadata"]["managedFields"][0]["fieldsV1"].clone();
        let image = |at: &Pointer| at.as_str().ends_with("/image") || at.as_str().ends_with("/1");
        let taken = extract_fields(&mut fields, &object, &image);
        let of = |fields: &Value| fields["f:spec"]["f:template"]["f:spec"]["f:containers"].clone();
        assert_eq!(of(&taken), json!({"k:{\"name\":\"web\"}": {"f:image": {}}}));
        assert_eq!(taken["f:metadata"], json!({"f:finalizers": {".": {}, "v:\"z\"": {}}}));
        assert_eq!(
            fields["f:metadata"],
            json!({"f:labels": {".": {}, "f:app.kubernetes.io/name": {}}})
        );
        assert!(of(&fields)["k:{\"name\":\"web\"}"]["f:ports"].is_object());
    }

    #[test]
    fn conflict_paths_resolve_despite_dots_and_brackets() {
        let cases = [
            (".spec.replicas", "/spec/replicas"),
            (
                ".spec.template.spec.containers[name=\"web\"].image",
                "/spec/template/spec/containers/1/image",
            ),
            (
                ".spec.template.spec.containers[name=\"web\"].ports[containerPort=80,protocol=\"TCP\"].protocol",
                "/spec/template/spec/containers/1/ports/1/protocol",
            ),
            (".metadata.labels.app.kubernetes.io/name", "/metadata/labels/app.kubernetes.io~1name"),
            (".metadata.labels.a.b", "/metadata/labels/a.b"),
            (".metadata.finalizers[=\"x/y\"]", "/metadata/finalizers/0"),
            (".spec.args[1]", "/spec/args/1"),
            // Fields that the object lacks.
            (".spec.paused", "/spec/paused"),
            (".spec.containers[name=\"a]b\"].image", "/spec/containers/name=\"a]b\"/image"),
            ("", ""),
        ];
        for (field, pointer) in cases {
            assert_eq!(ManagedFields::pointer(field, &deployment()).as_str(), pointer, "{field}");
        }
    }

    #[test]
    fn validation_paths_split_at_dots_and_brackets() {
        let cases = [
            ("spec.selector", "/spec/selector"),
            ("spec.containers[0].image", "/spec/containers/0/image"),
            ("data[a.b/c]", "/data/a.b~1c"),
            ("spec[", "/spec/"),
            ("", ""),
        ];
        for (field, pointer) in cases {
            assert_eq!(parse_field_path(field).as_str(), pointer, "{field}");
        }
    }
}
