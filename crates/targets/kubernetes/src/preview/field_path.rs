//! Field paths that survive list reordering. A list item is identified by its key if it has one,
//! otherwise by its index.

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::json::item_name;
use countersign_manifest::document::operation::{Action, Patch};
use serde_json::Value;

/// One step of a path.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum PathStep {
    /// A member of a map, or the index of an item without a key.
    Key(String),
    /// An item of a list, by its [`item_key`].
    Named(String),
}

/// A path from the root of an object.
pub(super) type ManagedPath = Vec<PathStep>;

/// What identifies a list item: its name or, because a volume can be mounted twice, its mount path.
pub(super) fn item_key(item: &Value) -> Option<&str> {
    item.get("mountPath").and_then(Value::as_str).or_else(|| item_name(item))
}

/// The member or item at one step.
fn child<'v>(value: &'v Value, step: &PathStep) -> Option<&'v Value> {
    match (value, step) {
        (Value::Object(map), PathStep::Key(key)) => map.get(key),
        (Value::Array(items), PathStep::Key(key)) => items.get(key.parse::<usize>().ok()?),
        (Value::Array(items), PathStep::Named(wanted)) => {
            items.iter().find(|item| item_key(item) == Some(wanted))
        }
        (Value::Object(_), PathStep::Named(_)) => None,
        (Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_), _) => None,
    }
}

/// Converts a pointer into `object` to a field path. Missing items keep their index.
pub(super) fn from_pointer(pointer: &Pointer, object: &Value) -> ManagedPath {
    let mut at = Some(object);
    let mut steps = Vec::new();
    for segment in pointer.segments() {
        let key = PathStep::Key(segment);
        let next = at.and_then(|value| child(value, &key));
        let named = at.filter(|value| value.is_array()).and(next).and_then(item_key);
        steps.push(named.map_or(key, |name| PathStep::Named(name.to_owned())));
        at = next;
    }
    steps
}

/// Converts a field path to a pointer into `object`; `None` if the field is missing.
pub(super) fn to_pointer(steps: &[PathStep], object: &Value) -> Option<Pointer> {
    let mut at = object;
    let mut pointer = Pointer::default();
    for step in steps {
        let next = child(at, step)?;
        pointer = match (at, step) {
            (Value::Array(items), PathStep::Named(wanted)) => {
                let index = items.iter().position(|item| item_key(item) == Some(wanted))?;
                pointer.join(&index.to_string())
            }
            (_, PathStep::Key(key) | PathStep::Named(key)) => pointer.join(key),
        };
        at = next;
    }
    Some(pointer)
}

/// The value of a field; `None` if it is missing.
pub(super) fn value_at<'v>(steps: &[PathStep], object: &'v Value) -> Option<&'v Value> {
    object.pointer(to_pointer(steps, object)?.as_str())
}

/// Whether an operation sets a field, one of its children or one of its parents. JSON Patch indexes
/// are resolved against `live`.
pub(super) fn sets_field(action: &Action, place: &[PathStep], live: &Value) -> bool {
    match action {
        Action::Apply(body) => body_sets_field(body, place, false),
        Action::Patch(body) => match &body.patch {
            Patch::Merge(patch) => body_sets_field(patch, place, true),
            Patch::Operations(operations) => {
                written_paths(operations).any(|path| overlaps(&from_pointer(&path, live), place))
            }
        },
        Action::Delete(_) | Action::Stack(_) | Action::Module(_) | Action::Edit(_) => false,
    }
}

/// Whether one path is a prefix of the other.
fn overlaps(a: &[PathStep], b: &[PathStep]) -> bool {
    a.starts_with(b) || b.starts_with(a)
}

/// The paths that a JSON Patch writes.
fn written_paths(operations: &Value) -> impl Iterator<Item = Pointer> + '_ {
    let all = operations.as_array().into_iter().flatten();
    let writing = all.filter(|one| one.get("op").and_then(Value::as_str) != Some("test"));
    writing.flat_map(|one| {
        let moves = one.get("op").and_then(Value::as_str) == Some("move");
        let from = one.get("from").filter(|_| moves);
        [one.get("path"), from].into_iter().flatten().filter_map(|at| at.as_str()?.parse().ok())
    })
}

/// Whether a body sets a field. With `whole`, its lists replace those of the object.
fn body_sets_field(body: &Value, place: &[PathStep], whole: bool) -> bool {
    let mut at = body;
    for step in place {
        match at {
            Value::Object(_) => {}
            Value::Array(items) if whole || !items.iter().all(Value::is_object) => return true,
            Value::Array(_) => {}
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => return true,
        }
        let Some(next) = child(at, step) else { return false };
        at = next;
    }
    true
}

/// Removes the value at a pointer, and any maps that this leaves empty. A list item becomes null,
/// so that the others keep their indexes.
pub fn remove(object: &mut Value, pointer: &Pointer) {
    let segments: Vec<String> = pointer.segments().collect();
    remove_at(object, &segments);
}

/// Returns whether the removal left `value` empty.
fn remove_at(value: &mut Value, segments: &[String]) -> bool {
    let Some((first, rest)) = segments.split_first() else { return false };
    match value {
        Value::Object(map) => {
            let Some(inner) = map.get_mut(first) else { return false };
            if rest.is_empty() || remove_at(inner, rest) {
                map.remove(first);
                return map.is_empty();
            }
            false
        }
        Value::Array(items) => {
            let index = first.parse::<usize>().ok();
            if let Some(inner) = index.and_then(|index| items.get_mut(index))
                && (rest.is_empty() || remove_at(inner, rest))
            {
                *inner = Value::Null;
            }
            false
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn at(text: &str) -> Pointer {
        text.parse().unwrap()
    }

    #[test]
    fn a_named_item_is_found_wherever_it_moved() {
        let before = json!({"spec": {"containers": [{"name": "web", "image": "a"}]}});
        let after =
            json!({"spec": {"containers": [{"name": "new"}, {"name": "web", "image": "b"}]}});
        let path = from_pointer(&at("/spec/containers/0/image"), &before);
        assert_eq!(to_pointer(&path, &after), Some(at("/spec/containers/1/image")));
        assert_eq!(to_pointer(&path, &json!({"spec": {}})), None);
    }

    #[test]
    fn operation_sets_only_the_fields_in_its_body() {
        let live = json!({"spec": {"replicas": 3, "template": {"spec": {"containers": [
            {"name": "side"}, {"name": "web", "resources": {"limits": {"cpu": "1"}}}]}}}});
        let replicas = from_pointer(&at("/spec/replicas"), &live);
        let limit =
            from_pointer(&at("/spec/template/spec/containers/1/resources/limits/cpu"), &live);
        let body = |spec: Value| Action::Apply(json!({"spec": spec}));
        let cases = [
            (body(json!({"paused": true})), false, false),
            (body(json!({"replicas": 3})), true, false),
            (
                body(
                    json!({"template": {"spec": {"containers": [{"name": "web", "image": "x"}]}}}),
                ),
                false,
                false,
            ),
            (
                body(json!({"template": {"spec": {"containers": [
                {"name": "web", "resources": {"limits": {"cpu": "2"}}}]}}})),
                false,
                true,
            ),
        ];
        for (action, sets_replicas, sets_limit) in cases {
            assert_eq!(sets_field(&action, &replicas, &live), sets_replicas, "{action:?}");
            assert_eq!(sets_field(&action, &limit, &live), sets_limit, "{action:?}");
        }
    }

    #[test]
    fn remove_also_drops_emptied_maps() {
        let mut object = json!({"a": {"b": {"c": 1}}, "d": {}, "e": [{"f": 1}, 2]});
        remove(&mut object, &at("/a/b/c"));
        remove(&mut object, &at("/e/0"));
        remove(&mut object, &at("/x/y"));
        assert_eq!(object, json!({"d": {}, "e": [null, 2]}));
    }

    #[test]
    fn two_mounts_of_one_volume_have_different_paths() {
        let mount = |path| json!({"name": "data", "mountPath": path, "readOnly": true});
        let mounts = json!([mount("/a"), mount("/b")]);
        let path = from_pointer(&at("/1/readOnly"), &mounts);
        assert_eq!(to_pointer(&path, &mounts), Some(at("/1/readOnly")));
        assert_eq!(to_pointer(&path, &json!([mount("/a")])), None);
    }
}
