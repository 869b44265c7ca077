//! Paths that name a field in any version of an object, and the differences between versions.
//! A list item is named by its key, so that a path stays valid when other items come or go.

use std::collections::BTreeSet;
use std::fmt;

use countersign_core::document::ids::Pointer;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::document::operation::SECRET_REF_KEY;

/// Members that identify the items of a list, in the order in which they are tried.
const ITEM_KEYS: [&str; 4] = ["mountPath", "name", "containerPort", "port"];

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
enum Step {
    Member(String),
    /// The item of a list that has this member with this value.
    Item(String, Value),
}

impl Step {
    fn index(&self, list: &Value) -> Option<usize> {
        let Self::Item(key, value) = self else { return None };
        list.as_array()?.iter().position(|item| item.get(key) == Some(value))
    }

    fn get<'v>(&self, value: &'v Value) -> Option<&'v Value> {
        match self {
            Self::Member(name) => value.get(name),
            Self::Item(..) => value.get(self.index(value)?),
        }
    }
}

/// A path from the root of an object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FieldPath(Vec<Step>);

impl FieldPath {
    /// The path through these members.
    pub fn of<S: Into<String>>(members: impl IntoIterator<Item = S>) -> Self {
        Self(members.into_iter().map(|name| Step::Member(name.into())).collect())
    }

    /// The value at this path.
    pub fn get<'v>(&self, object: &'v Value) -> Option<&'v Value> {
        self.0.iter().try_fold(object, |value, step| step.get(value))
    }

    /// Whether one path is the other or leads to it.
    pub fn overlaps(&self, other: &Self) -> bool {
        self.0.starts_with(&other.0) || other.0.starts_with(&self.0)
    }

    /// The paths that lead to this one, outermost first, and the path itself.
    pub fn prefixes(&self) -> impl Iterator<Item = Self> {
        (1..=self.0.len()).map(|length| Self(self.0.iter().take(length).cloned().collect()))
    }

    /// Whether `object` has the list items that this path leads through.
    pub fn has_place_in(&self, object: &Value) -> bool {
        let is_item =
            |outer: &Self| outer != self && matches!(outer.0.last(), Some(Step::Item(..)));
        self.prefixes().filter(is_item).all(|item| item.get(object).is_some())
    }

    /// Whether two objects have the same value at this path, or both have none.
    pub fn is_same(&self, a: &Value, b: &Value) -> bool {
        let mut found = Vec::new();
        compare(self.get(a), self.get(b), &mut Vec::new(), &mut found);
        found.is_empty()
    }

    /// Where the field is in `object`; `None` if it is absent.
    pub fn pointer(&self, object: &Value) -> Option<Pointer> {
        let (mut value, mut pointer) = (object, Pointer::default());
        for step in &self.0 {
            pointer = match step {
                Step::Member(name) => pointer.join(name),
                Step::Item(..) => pointer.join(&step.index(value)?.to_string()),
            };
            value = step.get(value)?;
        }
        Some(pointer)
    }

    /// Gives the field in `to` the value that it has in `from`, or removes it.
    pub fn copy(&self, from: &Value, to: &mut Value) {
        self.set(self.get(from).cloned(), from, to);
    }

    /// Sets or removes the field in `to`. `like` says where in its list a new item goes, and which
    /// maps and lists stay when they become empty.
    pub fn set(&self, value: Option<Value>, like: &Value, to: &mut Value) {
        match value {
            Some(value) => insert(&self.0, value, Some(like), to),
            None => remove(&self.0, Some(like), to),
        }
    }

    /// Like [`FieldPath::set`], and returns the JSON Patch that does the same. The patch has no other
    /// value of `to` than the keys of its items.
    pub fn patch(&self, value: Option<Value>, like: &Value, to: &mut Value) -> Vec<Value> {
        let before: Vec<_> = self.prefixes().map(|path| path.pointer(to)).collect();
        self.set(value, like, to);
        let mut steps = Vec::new();
        for (path, was) in self.prefixes().zip(before) {
            if let (Some(Step::Item(key, value)), Some(item)) = (path.0.last(), &was) {
                // Items are addressed by position, so the patch must fail if they have moved.
                steps.push(json!({"op": "test", "path": item.join(key), "value": value}));
            }
            steps.push(match (was, path.pointer(to)) {
                (None, None) => break,
                (Some(at), None) => json!({"op": "remove", "path": at}),
                (None, Some(at)) => json!({"op": "add", "path": at, "value": path.get(to)}),
                (Some(_), Some(_)) if path != *self => continue,
                (Some(at), Some(_)) => json!({"op": "replace", "path": at, "value": path.get(to)}),
            });
            break;
        }
        steps
    }
}

fn insert(steps: &[Step], value: Value, like: Option<&Value>, to: &mut Value) {
    let Some((step, rest)) = steps.split_first() else { return *to = value };
    let inner = match step {
        Step::Member(name) => {
            if !to.is_object() {
                *to = json!({});
            }
            to.as_object_mut().map(|members| members.entry(name).or_insert(Value::Null))
        }
        Step::Item(key, id) => {
            if !to.is_array() {
                *to = json!([]);
            }
            let found = step.index(to);
            to.as_array_mut().and_then(|items| {
                let at = found.unwrap_or_else(|| {
                    let at = position_for(step, like, items);
                    items.insert(at, json!({key: id}));
                    at
                });
                items.get_mut(at)
            })
        }
    };
    if let Some(inner) = inner {
        insert(rest, value, like.and_then(|like| step.get(like)), inner);
    }
}

/// Where a new item goes: behind the nearest one that precedes it in `like`.
fn position_for(step: &Step, like: Option<&Value>, items: &[Value]) -> usize {
    let (Step::Item(key, _), Some(like)) = (step, like) else { return items.len() };
    let Some(own) = step.index(like) else { return items.len() };
    let earlier = like.as_array().into_iter().flatten().take(own);
    let find = |one: &Value| items.iter().position(|item| item.get(key) == one.get(key));
    earlier.filter_map(find).last().map_or(0, |at| at + 1)
}

fn remove(steps: &[Step], like: Option<&Value>, to: &mut Value) {
    let Some((step, rest)) = steps.split_first() else { return };
    let (index, like) = (step.index(to), like.and_then(|like| step.get(like)));
    let inner = match (step, index) {
        (Step::Member(name), _) => to.get_mut(name),
        (Step::Item(..), Some(index)) => to.get_mut(index),
        (Step::Item(..), None) => None,
    };
    let Some(inner) = inner else { return };
    if !rest.is_empty() {
        remove(rest, like, inner);
        if like.is_some() || (*inner != json!({}) && *inner != json!([])) {
            return;
        }
    }
    match (step, to, index) {
        (Step::Member(name), Value::Object(members), _) => drop(members.remove(name)),
        (Step::Item(..), Value::Array(items), Some(index)) => drop(items.remove(index)),
        _ => {}
    }
}

impl fmt::Display for FieldPath {
    /// The notation of `kubectl`: `.spec.containers[name=web].image`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|step| match step {
            Step::Member(name) => write!(f, ".{name}"),
            Step::Item(key, Value::String(text)) => write!(f, "[{key}={text}]"),
            Step::Item(key, value) => write!(f, "[{key}={value}]"),
        })
    }
}

/// The paths at which two versions of an object differ. Maps are compared by member and lists by
/// key. A list without keys, or whose items changed their order, differs as a whole.
pub fn differences(a: &Value, b: &Value) -> Vec<FieldPath> {
    let mut found = Vec::new();
    compare(Some(a), Some(b), &mut Vec::new(), &mut found);
    found
}

fn compare(a: Option<&Value>, b: Option<&Value>, at: &mut Vec<Step>, found: &mut Vec<FieldPath>) {
    // Canonical JSON does not tell 1.0 from 1.
    let number = |side: Option<&Value>| side.and_then(Value::as_f64);
    let has_float = [a, b].into_iter().flatten().any(Value::is_f64);
    if a == b || (has_float && number(a) == number(b)) {
        return;
    }
    let is_new_item = matches!(at.last(), Some(Step::Item(..))) && a.and(b).is_none();
    let steps = if is_new_item { None } else { members(a, b).or_else(|| items(a, b)) };
    let Some(steps) = steps.filter(|steps| !steps.is_empty()) else {
        return found.push(FieldPath(at.clone()));
    };
    for step in steps {
        let (a, b) = (a.and_then(|a| step.get(a)), b.and_then(|b| step.get(b)));
        at.push(step);
        compare(a, b, at, found);
        at.pop();
    }
}

fn members(a: Option<&Value>, b: Option<&Value>) -> Option<Vec<Step>> {
    let maps = [a, b].into_iter().flatten().map(Value::as_object);
    let maps: Vec<&Map<String, Value>> = maps.collect::<Option<_>>()?;
    let names: BTreeSet<&String> = maps.iter().flat_map(|map| map.keys()).collect();
    let is_secret = names.iter().any(|name| *name == SECRET_REF_KEY);
    (!is_secret).then(|| names.into_iter().cloned().map(Step::Member).collect())
}

fn items(a: Option<&Value>, b: Option<&Value>) -> Option<Vec<Step>> {
    ITEM_KEYS.into_iter().find_map(|key| {
        let (old, new) = (item_keys(a, key)?, item_keys(b, key)?);
        if !old.iter().filter(|id| new.contains(id)).eq(new.iter().filter(|id| old.contains(id))) {
            return None;
        }
        let all = old.iter().chain(new.iter().filter(|id| !old.contains(id)));
        Some(all.map(|id| Step::Item(key.to_owned(), (*id).clone())).collect())
    })
}

/// The value of `key` in each item; `None` unless it tells all items apart.
fn item_keys<'v>(list: Option<&'v Value>, key: &str) -> Option<Vec<&'v Value>> {
    let Some(list) = list else { return Some(Vec::new()) };
    let id = |item: &'v Value| item.get(key).filter(|id| id.is_string() || id.is_number());
    let ids: Vec<&Value> = list.as_array()?.iter().map(id).collect::<Option<_>>()?;
    let distinct: BTreeSet<String> = ids.iter().map(ToString::to_string).collect();
    (distinct.len() == ids.len()).then_some(ids)
}

/// Splits the text after a `[` at its closing bracket, ignoring brackets inside quotes.
pub fn split_at_bracket(inner: &str) -> Option<(&str, &str)> {
    let mut quoted = false;
    let mut escaped = false;
    for (at, letter) in inner.char_indices() {
        match letter {
            _ if escaped => escaped = false,
            '\\' if quoted => escaped = true,
            '"' => quoted = !quoted,
            ']' if !quoted => return Some((inner.get(..at)?, inner.get(at + 1..)?)),
            _ => {}
        }
    }
    None
}
