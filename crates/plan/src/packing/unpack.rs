//! Restores the members that a plan leaves out. Its bytes are untrusted.

use std::collections::BTreeSet;

use countersign_manifest::{emit, parallel};
use serde_json::Value;

use super::{
    AFTER_LINES, AFTER_PATCH, BODY_OF, BODY_PATCH, CHANGES, FILES, OPERATIONS, PARSED_FROM,
    UnpackError, YAML_OF, line_delta, list_mut, object_patch, parse_only_document,
};

/// The members `before` and `after` of a change or a file.
type Sides = [Value; 2];

pub(super) fn unpack(stored: &mut Value) -> Result<(), UnpackError> {
    restore_after(stored, CHANGES, AFTER_PATCH, object_patch::apply)?;
    restore_after(stored, FILES, AFTER_LINES, |before, pieces| {
        line_delta::apply(before.as_str()?, &pieces).map(Value::String)
    })?;
    // Both are computed before either is inserted, so that nothing is restored from what is restored.
    let objects = convert_sides(stored, CHANGES, PARSED_FROM, FILES, |text| {
        parse_only_document(if text.is_null() { None } else { Some(text.as_str()?) })
    })?;
    let texts =
        convert_sides(stored, FILES, YAML_OF, CHANGES, |object| Some(to_yaml(object).into()))?;
    insert_sides(stored, CHANGES, PARSED_FROM, objects)?;
    insert_sides(stored, FILES, YAML_OF, texts)?;
    restore_bodies(stored)
}

/// The text of the file that has an object; `None` if there is no object.
pub(super) fn to_yaml(object: &Value) -> Option<String> {
    (!object.is_null()).then(|| emit::document(object))
}

/// Replaces `member` in each item of a list by the `after` that it makes of `before`.
fn restore_after(
    stored: &mut Value,
    list: &str,
    member: &str,
    apply: impl Fn(&Value, Value) -> Option<Value>,
) -> Result<(), UnpackError> {
    for (position, item) in list_mut(stored, list).iter_mut().enumerate() {
        let Some(difference) = take(item, member) else { continue };
        let after = item.get("before").and_then(|before| apply(before, difference));
        after
            .and_then(|after| insert(item, "after", after))
            .ok_or_else(|| UnpackError::new(list, position, member))?;
    }
    Ok(())
}

/// Takes `member` out of each item of a list. It names an item of `other_list`, and no two name the same.
fn take_references(
    stored: &mut Value,
    list: &str,
    member: &str,
    other_list: &str,
) -> Result<Vec<(usize, usize)>, UnpackError> {
    let count = list_mut(stored, other_list).len();
    let (mut references, mut used) = (Vec::new(), BTreeSet::new());
    for (position, item) in list_mut(stored, list).iter_mut().enumerate() {
        let Some(reference) = take(item, member) else { continue };
        let other = reference.as_u64().and_then(|other| usize::try_from(other).ok());
        let other = other.filter(|other| *other < count && used.insert(*other));
        references.push((position, other.ok_or_else(|| UnpackError::new(list, position, member))?));
    }
    Ok(references)
}

/// Computes the sides of the items with `member` from those of the items that they name.
fn convert_sides(
    stored: &mut Value,
    list: &str,
    member: &str,
    other_list: &str,
    convert: impl Fn(&Value) -> Option<Value> + Send + Sync,
) -> Result<Vec<(usize, Sides)>, UnpackError> {
    let references = take_references(stored, list, member, other_list)?;
    let others = &*list_mut(stored, other_list);
    let converted = parallel::map(&references, |(position, other)| {
        let side = |name: &str| convert(others.get(*other)?.get(name)?);
        match side("before").zip(side("after")) {
            Some((before, after)) => Ok((*position, [before, after])),
            None => Err(UnpackError::new(list, *position, member)),
        }
    });
    converted.into_iter().collect()
}

fn insert_sides(
    stored: &mut Value,
    list: &str,
    member: &str,
    restored: Vec<(usize, Sides)>,
) -> Result<(), UnpackError> {
    let items = list_mut(stored, list);
    for (position, [before, after]) in restored {
        items
            .get_mut(position)
            .and_then(|item| insert(item, "before", before).and(insert(item, "after", after)))
            .ok_or_else(|| UnpackError::new(list, position, member))?;
    }
    Ok(())
}

fn restore_bodies(stored: &mut Value) -> Result<(), UnpackError> {
    for (position, change) in take_references(stored, OPERATIONS, BODY_OF, CHANGES)? {
        restore_body(stored, position, change)
            .ok_or_else(|| UnpackError::new(OPERATIONS, position, BODY_PATCH))?;
    }
    Ok(())
}

fn restore_body(stored: &mut Value, operation: usize, change: usize) -> Option<()> {
    let patch = take(list_mut(stored, OPERATIONS).get_mut(operation)?, BODY_PATCH)?;
    let body = object_patch::apply(list_mut(stored, CHANGES).get(change)?.get("after")?, patch)?;
    insert(list_mut(stored, OPERATIONS).get_mut(operation)?, "body", body)
}

fn take(item: &mut Value, member: &str) -> Option<Value> {
    item.as_object_mut()?.remove(member)
}

/// Fails if the item has the member already: other readers would see that one.
fn insert(item: &mut Value, member: &str, value: Value) -> Option<()> {
    item.as_object_mut()?.insert(member.to_owned(), value).is_none().then_some(())
}
