//! The difference of two objects as a JSON patch (RFC 6902). It only replaces values, and adds or removes
//! members of maps. Copies could multiply an object, and insertions into a list take quadratic time.

use countersign_core::document::canonical::MAX_DEPTH;
use serde::{Deserialize, Serialize};
use serde_json::Value;

#[derive(Serialize, Deserialize)]
#[serde(tag = "op", rename_all = "lowercase", deny_unknown_fields)]
enum Step<V> {
    Add { path: String, value: V },
    Replace { path: String, value: V },
    Remove { path: String },
}

/// The patch that turns `from` into `to`, if it is shorter than `to`.
pub(super) fn between(from: &Value, to: &Value) -> Option<Value> {
    if !from.is_object() || !to.is_object() {
        return None;
    }
    let mut steps = Vec::new();
    compare(from, to, &mut String::new(), &mut steps);
    let length = serde_json::to_vec(&steps).ok()?.len();
    // Writing stops as soon as the buffer is full.
    let is_longer = serde_json::to_writer(vec![0; length].as_mut_slice(), to).is_err();
    is_longer.then(|| serde_json::to_value(steps).ok()).flatten()
}

fn compare<'v>(from: &Value, to: &'v Value, path: &mut String, steps: &mut Vec<Step<&'v Value>>) {
    let length = path.len();
    match (from, to) {
        (Value::Object(old), Value::Object(new)) => {
            for name in old.keys().filter(|name| !new.contains_key(*name)) {
                push_segment(path, name);
                steps.push(Step::Remove { path: path.clone() });
                path.truncate(length);
            }
            for (name, value) in new {
                push_segment(path, name);
                match old.get(name) {
                    Some(old_value) => compare(old_value, value, path, steps),
                    None => steps.push(Step::Add { path: path.clone(), value }),
                }
                path.truncate(length);
            }
        }
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() => {
            for (index, (old_item, item)) in old.iter().zip(new).enumerate() {
                push_segment(path, &index.to_string());
                compare(old_item, item, path, steps);
                path.truncate(length);
            }
        }
        _ if from == to => {}
        _ => steps.push(Step::Replace { path: path.clone(), value: to }),
    }
}

fn push_segment(path: &mut String, name: &str) {
    path.push('/');
    if name.contains(['~', '/']) {
        path.push_str(&name.replace('~', "~0").replace('/', "~1"));
    } else {
        path.push_str(name);
    }
}

/// The patched object; `None` if a step does not fit.
pub(super) fn apply(from: &Value, patch: Value) -> Option<Value> {
    let mut object = from.clone();
    for step in serde_json::from_value::<Vec<Step<Value>>>(patch).ok()? {
        let (Step::Add { path, .. } | Step::Replace { path, .. } | Step::Remove { path }) = &step;
        // Otherwise each step could nest the object deeper, until walking it overflows the stack.
        if path.matches('/').count() > MAX_DEPTH {
            return None;
        }
        match step {
            Step::Replace { path, value } => *object.pointer_mut(&path)? = value,
            Step::Add { path, value } => {
                let (members, name) = parent_map(&mut object, &path)?;
                members.insert(name, value);
            }
            Step::Remove { path } => {
                let (members, name) = parent_map(&mut object, &path)?;
                members.remove(&name)?;
            }
        }
    }
    Some(object)
}

fn parent_map<'v>(
    object: &'v mut Value,
    path: &str,
) -> Option<(&'v mut serde_json::Map<String, Value>, String)> {
    let (parent, name) = path.rsplit_once('/')?;
    let members = object.pointer_mut(parent)?.as_object_mut()?;
    Some((members, name.replace("~1", "/").replace("~0", "~")))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    fn any_value() -> impl Strategy<Value = Value> {
        let leaf = prop_oneof![Just(Value::Null), (0..3).prop_map(Value::from)];
        leaf.prop_recursive(4, 24, 3, |inner| {
            let members = prop::collection::btree_map("[a~/01]{0,2}", inner.clone(), 0..4);
            prop_oneof![
                prop::collection::vec(inner, 0..3).prop_map(Value::from),
                members.prop_map(|members| json!(members)),
            ]
        })
    }

    proptest! {
        #[test]
        fn a_patch_restores_the_object_as_any_json_patch_library_does(
            from in any_value(),
            to in any_value(),
        ) {
            let [from, to] = [from, to].map(|spec| json!({"spec": spec, "text": "x".repeat(4000)}));
            let patch = between(&from, &to).unwrap();
            let mut theirs = from.clone();
            let steps: json_patch::Patch = serde_json::from_value(patch.clone()).unwrap();
            json_patch::patch(&mut theirs, &steps).unwrap();
            prop_assert_eq!(&theirs, &to);
            prop_assert_eq!(apply(&from, patch), Some(to));
        }
    }

    #[test]
    fn steps_that_are_not_linear_or_do_not_fit_are_refused() {
        let mut deep = json!({});
        for _ in 0..=MAX_DEPTH {
            deep = json!({"d": deep});
        }
        let object = json!({"list": [1], "d": deep});
        for step in [
            json!({"op": "copy", "from": "", "path": "/twice"}),
            json!({"op": "add", "path": "/list/0", "value": 0}),
            json!({"op": "remove", "path": "/list/0"}),
            json!({"op": "remove", "path": "/absent"}),
            json!({"op": "replace", "path": "/absent", "value": 0}),
            json!({"op": "add", "path": "/d".repeat(MAX_DEPTH + 1), "value": 0}),
        ] {
            assert_eq!(apply(&object, json!([step])), None, "{step}");
        }
    }
}
