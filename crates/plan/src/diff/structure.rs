//! Compares two values as a person would: list items by key, IAM policies as sets, and JSON or YAML
//! inside strings by field. For display only; [`super::fields`] is the exact comparison.

use std::collections::BTreeSet;

use countersign_core::document::ids::Pointer;
use countersign_risk::rules::pattern::items;
use serde_json::{Map, Value};

use super::embedded::{self, Format};
use super::list_items::{self, ItemPair};

/// How deep documents inside strings are followed.
const MAX_EMBEDDING: usize = 3;

/// Members that say what a list item is about, although they do not identify it.
const DESCRIBING_MEMBERS: [&str; 4] = ["Effect", "resources", "from_port", "FromPort"];

/// One step from an object to a difference.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Segment {
    /// A member of a map.
    Member(String),
    /// A list item by key or position: `web`, `2`, `0:Allow`.
    Item(String),
    /// The one item that a list has before and after.
    OnlyItem(String),
}

/// What differs at one place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Aspect {
    /// The value.
    Value,
    /// The order of a list's items. Both sides name the items that stay.
    Order,
    /// Only how the JSON in a string is written.
    Layout,
}

/// One difference between two values.
#[derive(Clone, Debug, PartialEq)]
pub struct Difference {
    /// Its location, as in [`super::FieldChange`]. Inside a string, that of the string.
    pub path: Pointer,
    /// The way to it, which goes on inside strings.
    pub segments: Vec<Segment>,
    /// What differs.
    pub aspect: Aspect,
    /// The old value; `None` if it is added.
    pub before: Option<Value>,
    /// The new value; `None` if it is removed.
    pub after: Option<Value>,
}

/// The differences between two values. There is none only if they are equal, or differ in nothing
/// but the notation of an IAM policy.
pub fn structural(before: &Value, after: &Value) -> Vec<Difference> {
    let mut found = Vec::new();
    Place::default().compare(Some(before), Some(after), &mut found);
    found
}

/// A position in both values.
#[derive(Clone, Default)]
struct Place {
    path: Pointer,
    segments: Vec<Segment>,
    /// The number of strings around it.
    embedding: usize,
    /// Inside IAM statements, where lists are sets and one value is a set of one.
    in_policy: bool,
}

impl Place {
    fn join(&self, name: &str, segment: Segment) -> Self {
        let mut place = self.clone();
        if self.embedding == 0 {
            place.path = self.path.join(name);
        }
        place.segments.push(segment);
        place
    }

    fn difference(
        &self,
        aspect: Aspect,
        before: Option<Value>,
        after: Option<Value>,
    ) -> Difference {
        Difference {
            path: self.path.clone(),
            segments: self.segments.clone(),
            aspect,
            before,
            after,
        }
    }

    fn compare(&self, before: Option<&Value>, after: Option<&Value>, found: &mut Vec<Difference>) {
        match (before, after) {
            _ if before == after => {}
            (Some(Value::Object(old)), Some(Value::Object(new))) => self.maps(old, new, found),
            (Some(old), Some(new)) if self.in_policy && (old.is_array() || new.is_array()) => {
                match items(old).iter().chain(items(new)).any(Value::is_object) {
                    true => self.lists(items(old), items(new), found),
                    false => self.sets(items(old), items(new), found),
                }
            }
            (Some(Value::Array(old)), Some(Value::Array(new))) => self.lists(old, new, found),
            (Some(Value::String(old)), Some(Value::String(new)))
                if self.documents(old, new, found) => {}
            _ => found.push(self.difference(Aspect::Value, before.cloned(), after.cloned())),
        }
    }

    fn maps(
        &self,
        old: &Map<String, Value>,
        new: &Map<String, Value>,
        found: &mut Vec<Difference>,
    ) {
        for name in old.keys().chain(new.keys()).collect::<BTreeSet<_>>() {
            let (before, after) = (old.get(name), new.get(name));
            if before == after {
                continue;
            }
            let mut place = self.join(name, Segment::Member(name.clone()));
            place.in_policy = match name.as_str() {
                "Statement" => [before, after].into_iter().flatten().all(is_statements),
                // The arguments of a CloudFormation function have an order.
                name => self.in_policy && !name.starts_with("Fn::"),
            };
            place.compare(before, after, found);
        }
    }

    fn sets(&self, old: &[Value], new: &[Value], found: &mut Vec<Difference>) {
        let only = |these: &[Value], others: &[Value]| {
            let others: BTreeSet<String> = others.iter().map(Value::to_string).collect();
            let only = these.iter().filter(|one| !others.contains(&one.to_string()));
            match only.collect::<Vec<_>>().as_slice() {
                [] => None,
                [one] => Some((*one).clone()),
                several => Some(several.iter().copied().cloned().collect()),
            }
        };
        let sides = match (only(old, new), only(new, old)) {
            (Some(gone), Some(come)) if !gone.is_array() && !come.is_array() => {
                vec![(Some(gone), Some(come))]
            }
            (gone, come) => vec![(gone, None), (None, come)],
        };
        let sides = sides.into_iter().filter(|(gone, come)| gone != come);
        found.extend(sides.map(|(gone, come)| self.difference(Aspect::Value, gone, come)));
    }

    fn lists(&self, old: &[Value], new: &[Value], found: &mut Vec<Difference>) {
        let pairs = list_items::pair(old, new);
        for ItemPair { key, before, after, .. } in &pairs {
            let (was, is) = (before.and_then(|at| old.get(at)), after.and_then(|at| new.get(at)));
            if was == is {
                continue;
            }
            let index = after.or(*before).unwrap_or_default().to_string();
            let mut name = key.clone().unwrap_or_else(|| index.clone());
            let about = was.and(is).and_then(describe_item);
            name.extend(about.iter().map(|about| format!(":{about}")));
            let is_only = pairs.len() == 1 && about.is_none() && was.and(is).is_some();
            let segment = if is_only { Segment::OnlyItem(name) } else { Segment::Item(name) };
            self.join(&index, segment).compare(was, is, found);
        }
        let mut kept: Vec<_> =
            pairs.iter().filter(|one| one.before.and(one.after).is_some()).collect();
        if self.in_policy || kept.is_sorted_by_key(|one| one.before) {
            return;
        }
        let names: BTreeSet<_> = old.iter().filter_map(name_in).collect();
        // An item that moves may also be edited, so each side has its own names.
        let name = |one: &ItemPair, key: &Option<String>, item: Option<&Value>| match (key, item) {
            (Some(key), _) => key.as_str().into(),
            (None, Some(item)) if !item.is_object() => item.clone(),
            (None, Some(item)) if names.len() == old.len() => name_in(item).into(),
            (None, _) => format!("item {}", one.before.unwrap_or_default()).into(),
        };
        let new_name = |one: &&ItemPair| name(one, &one.key, one.after.and_then(|at| new.get(at)));
        let old_name =
            |one: &&ItemPair| name(one, &one.old_key, one.before.and_then(|at| old.get(at)));
        let after = kept.iter().map(new_name).collect();
        kept.sort_by_key(|one| one.before);
        let before = kept.iter().map(old_name).collect();
        found.push(self.difference(Aspect::Order, Some(before), Some(after)));
    }

    /// Compares the documents in two strings, and returns whether that tells all that differs.
    fn documents(&self, old: &str, new: &str, found: &mut Vec<Difference>) -> bool {
        let parsed = (self.embedding < MAX_EMBEDDING).then(|| embedded::parse_both(old, new));
        let Some((format, before, after)) = parsed.flatten() else { return false };
        let known = found.len();
        let inside = Self { embedding: self.embedding + 1, in_policy: false, ..self.clone() };
        inside.compare(Some(&before), Some(&after), found);
        if found.len() == known && format == Format::Json {
            found.push(self.difference(Aspect::Layout, None, None));
        }
        found.len() > known
    }
}

fn is_statements(value: &Value) -> bool {
    items(value).iter().all(|statement| statement.get("Effect").is_some())
}

/// `Allow`, `pods,secrets`, `22`.
fn describe_item(item: &Value) -> Option<String> {
    let about = DESCRIBING_MEMBERS.iter().find_map(|name| item.get(name))?;
    let words: Option<Vec<String>> = items(about).iter().map(list_items::key_text).collect();
    words.filter(|words| (1..=4).contains(&words.len())).map(|words| words.join(","))
}

/// The value of a member such as `model_name`.
fn name_in(item: &Value) -> Option<&str> {
    let members = item.as_object()?.iter();
    members.filter(|(key, _)| key.ends_with("_name")).find_map(|(_, value)| value.as_str())
}
