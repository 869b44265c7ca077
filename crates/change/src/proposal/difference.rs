//! Writes the difference between two versions of an object as a patch. The patch has only the new
//! values, but an item of a list whose key changes is new as a whole.

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::operation::Patch;
use serde_json::{Map, Value, json};

/// Members that identify an item of a list.
const ITEM_KEYS: [&str; 6] = ["mountPath", "name", "containerPort", "port", "topologyKey", "ip"];

/// A merge patch, or a JSON patch if an existing list changes. The latter tests the key of each item
/// that it changes, so that it cannot hit another item when it is planned again.
pub fn patch_between(before: &Value, after: &Value) -> Patch {
    merge_patch(before, after)
        .map_or_else(|| Patch::Operations(steps_between(before, after).into()), Patch::Merge)
}

/// The operations of a JSON patch.
pub fn steps_between(before: &Value, after: &Value) -> Vec<Value> {
    let mut steps = Vec::new();
    compare(&Pointer::default(), before, after, &mut steps);
    steps
}

fn merge_patch(before: &Value, after: &Value) -> Option<Value> {
    let (Value::Object(old), Value::Object(new)) = (before, after) else {
        return (!before.is_array()).then(|| after.clone());
    };
    let mut patch: Map<String, Value> = old
        .keys()
        .filter(|name| !new.contains_key(*name))
        .map(|name| (name.clone(), Value::Null))
        .collect();
    for (name, value) in new.iter().filter(|(name, value)| old.get(*name) != Some(value)) {
        patch.insert(name.clone(), merge_patch(old.get(name).unwrap_or(&Value::Null), value)?);
    }
    Some(Value::Object(patch))
}

fn compare(at: &Pointer, before: &Value, after: &Value, steps: &mut Vec<Value>) {
    match (before, after) {
        _ if before == after => {}
        (Value::Object(old), Value::Object(new)) => {
            steps.extend(
                old.keys()
                    .filter(|name| !new.contains_key(*name))
                    .map(|name| json!({"op": "remove", "path": at.join(name)})),
            );
            for (name, value) in new {
                match old.get(name) {
                    Some(old) => compare(&at.join(name), old, value, steps),
                    None => steps.push(json!({"op": "add", "path": at.join(name), "value": value})),
                }
            }
        }
        (Value::Array(old), Value::Array(new)) => compare_lists(at, old, new, steps),
        _ => steps.push(json!({"op": "replace", "path": at, "value": after})),
    }
}

fn compare_lists(at: &Pointer, old: &[Value], new: &[Value], steps: &mut Vec<Value>) {
    let item = |index: usize| at.join(&index.to_string());
    let key =
        ITEM_KEYS.into_iter().find(|key| old.iter().chain(new).all(|one| one.get(key).is_some()));
    if key.is_none() && old.len() == new.len() && old.iter().all(Value::is_object) {
        return old
            .iter()
            .zip(new)
            .enumerate()
            .for_each(|(index, (old, new))| compare(&item(index), old, new, steps));
    }
    let same = |a: &Value, b: &Value| key.map_or_else(|| a == b, |key| a.get(key) == b.get(key));
    let test = |index: usize, one: &Value| {
        key.map(|key| json!({"op": "test", "path": item(index).join(key), "value": one.get(key)}))
    };
    let mut current: Vec<&Value> = old.iter().collect();
    for (index, one) in
        old.iter().enumerate().rev().filter(|(_, one)| !new.iter().any(|other| same(one, other)))
    {
        steps.extend(
            test(index, one).into_iter().chain([json!({"op": "remove", "path": item(index)})]),
        );
        current.remove(index);
    }
    for (index, one) in new.iter().enumerate() {
        let Some(found) = current
            .iter()
            .skip(index)
            .position(|other| same(one, other))
            .map(|ahead| index + ahead)
        else {
            steps.push(json!({"op": "add", "path": item(index), "value": one}));
            current.insert(index, one);
            continue;
        };
        let old = current.remove(found);
        steps.extend(test(found, old).filter(|_| old != one || found != index));
        steps.extend(
            (found != index)
                .then(|| json!({"op": "move", "from": item(found), "path": item(index)})),
        );
        compare(&item(index), old, one, steps);
        current.insert(index, one);
    }
    steps.extend(
        (new.len()..current.len()).rev().map(|index| json!({"op": "remove", "path": item(index)})),
    );
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn object() -> impl Strategy<Value = Value> {
        let named = prop::collection::vec(
            (0..4, 0..2).prop_map(|(name, value)| json!({"name": name, "value": value})),
            0..5,
        );
        (named, prop::collection::vec(0..3, 0..4), prop::collection::btree_map("[ab/]", 0..2, 0..3))
            .prop_map(|(env, args, labels)| json!({"env": env, "args": args, "labels": labels}))
    }

    proptest! {
        #[test]
        fn the_patch_gives_the_second_version(mut before in object(), after in object()) {
            match patch_between(&before, &after) {
                Patch::Merge(patch) => json_patch::merge(&mut before, &patch),
                Patch::Operations(steps) => {
                    json_patch::patch(&mut before, &serde_json::from_value::<json_patch::Patch>(steps).unwrap()).unwrap();
                }
            }
            prop_assert_eq!(before, after);
        }
    }
}
