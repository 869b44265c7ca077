//! Pure diff functions: objects by field with JSON pointers, and texts by line like `diff -u`.

mod embedded;
mod list_items;
mod structure;

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::json::item_name;
use serde_json::{Map, Value};
use similar::{Algorithm, DiffOp, capture_diff_slices, group_diff_ops};

pub use embedded::json_in;
pub use structure::{Aspect, Difference, Segment, structural};

/// Lines of context around a change, as in `diff -u`.
const CONTEXT: usize = 3;

/// A changed field. In a list of named items, a removed item is reported at its old index and
/// everything else at its new one.
#[derive(Clone, Debug, PartialEq)]
pub struct FieldChange {
    /// The field's location.
    pub path: Pointer,
    /// The old value; `None` if the field is added.
    pub before: Option<Value>,
    /// The new value; `None` if the field is removed.
    pub after: Option<Value>,
}

/// The changed fields, sorted by pointer, as fine-grained as possible without hiding a reordering.
/// Objects are compared by member. Lists are compared by `name` if all names are unique and the
/// remaining items keep their order, else by index if the lengths match, else as a whole.
pub fn fields(before: &Value, after: &Value) -> Vec<FieldChange> {
    let mut found = Vec::new();
    compare(&Pointer::default(), before, after, &mut found);
    found.sort_by(|a, b| a.path.cmp(&b.path));
    found
}

fn compare(path: &Pointer, before: &Value, after: &Value, found: &mut Vec<FieldChange>) {
    match (before, after) {
        (Value::Object(old), Value::Object(new)) => compare_objects(path, old, new, found),
        (Value::Array(old), Value::Array(new)) => compare_arrays(path, old, new, found),
        _ if before == after => {}
        _ => found.push(FieldChange {
            path: path.clone(),
            before: Some(before.clone()),
            after: Some(after.clone()),
        }),
    }
}

fn compare_objects(
    path: &Pointer,
    old: &Map<String, Value>,
    new: &Map<String, Value>,
    found: &mut Vec<FieldChange>,
) {
    let names: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
    for name in names {
        compare_optional(&path.join(name), old.get(name), new.get(name), found);
    }
}

fn compare_optional(
    path: &Pointer,
    old: Option<&Value>,
    new: Option<&Value>,
    found: &mut Vec<FieldChange>,
) {
    match (old, new) {
        (Some(old), Some(new)) => compare(path, old, new, found),
        (None, None) => {}
        (old, new) => found.push(FieldChange {
            path: path.clone(),
            before: old.cloned(),
            after: new.cloned(),
        }),
    }
}

fn compare_arrays(path: &Pointer, old: &[Value], new: &[Value], found: &mut Vec<FieldChange>) {
    if let (Some(old_names), Some(new_names)) = (index_by_name(old), index_by_name(new))
        && same_order(old, &new_names)
    {
        for (index, item) in new.iter().enumerate() {
            let twin =
                item_name(item).and_then(|name| old_names.get(name)).and_then(|at| old.get(*at));
            compare_optional(&path.join(&index.to_string()), twin, Some(item), found);
        }
        for (index, item) in old.iter().enumerate() {
            if item_name(item).is_some_and(|name| !new_names.contains_key(name)) {
                compare_optional(&path.join(&index.to_string()), Some(item), None, found);
            }
        }
    } else if old.len() == new.len() {
        for (index, (old, new)) in old.iter().zip(new).enumerate() {
            compare(&path.join(&index.to_string()), old, new, found);
        }
    } else {
        found.push(FieldChange {
            path: path.clone(),
            before: Some(old.into()),
            after: Some(new.into()),
        });
    }
}

/// Index by name; `None` if an item has no name or two share one.
fn index_by_name(list: &[Value]) -> Option<BTreeMap<&str, usize>> {
    let names: BTreeMap<_, _> = list
        .iter()
        .enumerate()
        .map(|(at, item)| Some((item_name(item)?, at)))
        .collect::<Option<_>>()?;
    (!names.is_empty() && names.len() == list.len()).then_some(names)
}

/// Whether the items that stay keep their order.
fn same_order(old: &[Value], new: &BTreeMap<&str, usize>) -> bool {
    old.iter().filter_map(|item| new.get(item_name(item)?)).is_sorted()
}

/// The kind of a line in a unified diff.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Side {
    /// Unchanged.
    Both,
    /// Removed.
    Before,
    /// Added.
    After,
}

impl Side {
    /// The first character of the line.
    pub fn sign(self) -> char {
        match self {
            Self::Both => ' ',
            Self::Before => '-',
            Self::After => '+',
        }
    }
}

/// One line of a hunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HunkLine<'a> {
    /// Whether it is unchanged, removed or added.
    pub side: Side,
    /// The line, without its line feed. A carriage return is part of it.
    pub text: &'a str,
    /// Its number, from 1: in the old text if it is removed, else in the new one.
    pub number: usize,
    /// Whether the text ends here without a line feed.
    pub missing_newline: bool,
}

/// A group of nearby changes with their context lines.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hunk<'a> {
    /// `@@ -1,2 +1,3 @@`.
    pub header: String,
    /// The lines.
    pub lines: Vec<HunkLine<'a>>,
}

/// The hunks that turn `before` into `after`, in order; none if they are equal. The work is
/// bounded by a heuristic and not by a clock, so the same texts always give the same hunks.
pub fn hunks<'a>(before: &'a str, after: &'a str) -> Vec<Hunk<'a>> {
    let old: Vec<&str> = before.split_inclusive('\n').collect();
    let new: Vec<&str> = after.split_inclusive('\n').collect();
    let operations = capture_diff_slices(Algorithm::Myers, &old, &new);
    group_diff_ops(operations, CONTEXT).iter().map(|group| hunk(group, &old, &new)).collect()
}

fn hunk<'a>(group: &[DiffOp], old: &[&'a str], new: &[&'a str]) -> Hunk<'a> {
    let mut lines = Vec::new();
    let mut add = |side, text: &[&'a str], start: usize| {
        lines.extend(text.iter().zip(start + 1..).map(|(line, number)| {
            let ended = line.strip_suffix('\n');
            HunkLine { side, text: ended.unwrap_or(line), number, missing_newline: ended.is_none() }
        }));
    };
    for operation in group {
        let removed = old.get(operation.old_range()).unwrap_or_default();
        let added = new.get(operation.new_range()).unwrap_or_default();
        match operation {
            DiffOp::Equal { .. } => add(Side::Both, removed, operation.new_range().start),
            DiffOp::Delete { .. } | DiffOp::Insert { .. } | DiffOp::Replace { .. } => {
                add(Side::Before, removed, operation.old_range().start);
                add(Side::After, added, operation.new_range().start);
            }
        }
    }
    let range = |first: Option<usize>, last: Option<usize>| {
        let (start, end) = (first.unwrap_or_default(), last.unwrap_or_default());
        // An empty range names the line before it, and a length of one is left out.
        match end.saturating_sub(start) {
            0 => format!("{start},0"),
            1 => format!("{}", start + 1),
            length => format!("{},{length}", start + 1),
        }
    };
    let (first, last) = (group.first(), group.last());
    let removed = range(first.map(|o| o.old_range().start), last.map(|o| o.old_range().end));
    let added = range(first.map(|o| o.new_range().start), last.map(|o| o.new_range().end));
    Hunk { header: format!("@@ -{removed} +{added} @@"), lines }
}
