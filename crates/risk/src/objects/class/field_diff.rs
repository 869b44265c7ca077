//! Diffs two objects field by field, treating a list as one value.

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::operation::ResourceRef;
use serde_json::Value;

use super::immutable;
use crate::objects::defaults;

/// The diff of one change, computed once and shared.
#[derive(Clone, Debug, Default)]
pub struct ObjectDiff<'a> {
    /// The changed fields, sorted by path. Empty unless the object exists on both sides.
    pub changed: Vec<ChangedField<'a>>,
    /// See [`ObjectDiff::immutable_paths`].
    immutable_paths: Vec<Pointer>,
    /// The new object with its defaults spelled like those of the old one, if they differ.
    pub(super) respelled: Option<Value>,
}

impl<'a> ObjectDiff<'a> {
    /// Diffs two versions of an object. Null means that the object does not exist.
    pub fn between(resource: &ResourceRef, before: &'a Value, after: &'a Value) -> Self {
        if before.is_null() || after.is_null() {
            return Self::default();
        }
        let changed = changed_fields(before, after);
        let respelled = defaults::spell_like(resource, before, after);
        let immutable_paths = match &respelled {
            Some(after) => {
                immutable::changed_paths(resource, before, after, &changed_fields(before, after))
            }
            None => immutable::changed_paths(resource, before, after, &changed),
        };
        Self { changed, immutable_paths, respelled }
    }

    /// The changed immutable paths, sorted. Any of them turns an update into a replacement.
    pub fn immutable_paths(&self) -> &[Pointer] {
        &self.immutable_paths
    }
}

/// One changed field.
#[derive(Clone, Debug)]
pub struct ChangedField<'a> {
    /// The path of the field.
    pub pointer: Pointer,
    /// The same, as unescaped segments.
    pub segments: Vec<String>,
    /// The old value.
    pub(crate) before: Option<&'a Value>,
    /// The new value.
    pub(crate) after: Option<&'a Value>,
}

/// The changed fields, sorted by path.
fn changed_fields<'a>(before: &'a Value, after: &'a Value) -> Vec<ChangedField<'a>> {
    let mut found = Vec::new();
    descend(&mut Vec::new(), Some(before), Some(after), &mut found);
    found
}

fn descend<'a>(
    path: &mut Vec<String>,
    before: Option<&'a Value>,
    after: Option<&'a Value>,
    found: &mut Vec<ChangedField<'a>>,
) {
    if before == after {
        return;
    }
    let full = |side: Option<&'a Value>| side.and_then(Value::as_object).filter(|m| !m.is_empty());
    let (old, new) = (full(before), full(after));
    // Report an added or removed map leaf by leaf, so that the rules for its leaves apply.
    let open = |side: Option<&Value>| side.is_none_or(|value| value.is_object());
    if (old.is_some() || new.is_some()) && open(before) && open(after) {
        let keys = old.into_iter().chain(new).flat_map(|map| map.keys());
        let keys: std::collections::BTreeSet<&String> = keys.collect();
        for key in keys {
            path.push(key.clone());
            descend(path, old.and_then(|m| m.get(key)), new.and_then(|m| m.get(key)), found);
            path.pop();
        }
        return;
    }
    let pointer = path.iter().fold(Pointer::default(), |pointer, part| pointer.join(part));
    found.push(ChangedField { pointer, segments: path.clone(), before, after });
}
