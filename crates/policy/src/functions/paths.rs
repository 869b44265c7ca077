//! `json.remove` and `json.filter`. A path that continues past a scalar leaves the scalar in place.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use regorus::Value;

use super::{CallError, elements};

/// A tree of paths. A leaf selects the whole value.
#[derive(Debug, Default)]
struct PathTree(BTreeMap<Value, PathTree>);

impl PathTree {
    fn read(value: Option<&Value>) -> Result<Self, CallError> {
        const WANTED: &str = "a list or a set of paths: \"a/b\", or [\"a\", \"b\"]";
        let paths = value.and_then(elements).ok_or(CallError::Operand(2, WANTED))?;
        let mut root = Self::default();
        for path in paths {
            let steps: Vec<Value> = match (path.as_array(), path.as_string()) {
                (Ok(steps), _) => steps.iter().cloned().collect(),
                (_, Ok(path)) => {
                    let path = path.trim_start_matches('/');
                    let plain = |step: &str| step.replace("~1", "/").replace("~0", "~");
                    path.split('/').map(|step| Value::from(plain(step))).collect()
                }
                (Err(_), Err(_)) => return Err(CallError::Operand(2, WANTED)),
            };
            root.add(&steps);
        }
        Ok(root)
    }

    fn add(&mut self, steps: &[Value]) {
        let Some((first, rest)) = steps.split_first() else { return };
        if rest.is_empty() {
            self.0.insert(first.clone(), Self::default());
            return;
        }
        let known = self.0.contains_key(first);
        let inner = self.0.entry(first.clone()).or_default();
        // A shorter path already selects the whole value.
        if !known || !inner.0.is_empty() {
            inner.add(rest);
        }
    }

    fn at(&self, index: usize) -> Option<&Self> {
        self.0.get(&Value::from(index.to_string()))
    }
}

fn object(arguments: &[Value]) -> Result<&Value, CallError> {
    let object = arguments.first().filter(|value| value.as_object().is_ok());
    object.ok_or(CallError::Operand(1, "an object"))
}

pub(super) fn remove(arguments: &[Value]) -> Result<Value, CallError> {
    let object = object(arguments)?;
    let paths = PathTree::read(arguments.get(1))?;
    Ok(if paths.0.is_empty() { object.clone() } else { remove_paths(object, &paths) })
}

/// Returns `value` without the selected members.
fn remove_paths(value: &Value, paths: &PathTree) -> Value {
    map_members(value, paths, |value, paths| match paths {
        None => Some(value.clone()),
        Some(all) if all.0.is_empty() => None,
        Some(some) => Some(remove_paths(value, some)),
    })
}

/// Replaces each member by what `left` makes of it and of the paths that select it.
fn map_members(
    value: &Value,
    paths: &PathTree,
    left: fn(&Value, Option<&PathTree>) -> Option<Value>,
) -> Value {
    match value {
        Value::Object(members) => {
            let members = members.iter();
            let members = members
                .filter_map(|(name, value)| Some((name.clone(), left(value, paths.0.get(name))?)));
            Value::from(members.collect_map())
        }
        Value::Array(items) => {
            let items = items.iter().enumerate();
            let items = items.filter_map(|(index, item)| left(item, paths.at(index)));
            Value::from(items.collect::<Vec<Value>>())
        }
        Value::Set(items) => {
            let items = items.iter().filter_map(|item| left(item, paths.0.get(item)));
            Value::from(items.collect::<BTreeSet<Value>>())
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Undefined => {
            value.clone()
        }
    }
}

pub(super) fn filter(arguments: &[Value]) -> Result<Value, CallError> {
    let object = object(arguments)?;
    let paths = PathTree::read(arguments.get(1))?;
    Ok(if paths.0.is_empty() { Value::new_object() } else { keep_paths(object, &paths) })
}

/// Returns only the selected members of `value`.
fn keep_paths(value: &Value, paths: &PathTree) -> Value {
    if paths.0.is_empty() {
        return value.clone();
    }
    map_members(value, paths, |value, paths| Some(keep_paths(value, paths?)))
}
