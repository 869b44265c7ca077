//! Canonical JSON has no integers beyond 2^53, because many readers round them. A plan has each as a
//! string, and lists their pointers in `largeNumbers`.

use countersign_core::document::canonical::is_unsafe_integer;
use countersign_core::document::ids::Pointer;
use serde_json::{Number, Value};

use super::{LARGE_NUMBERS, UnpackError};

/// Quotes the integers of up to 64 bits, and with `has_exact_floats` the larger ones too.
pub(super) fn quote(stored: &mut Value, has_exact_floats: bool) {
    let mut pointers = Vec::new();
    quote_below(stored, has_exact_floats, &mut pointers);
    let pointers = pointers.iter().map(|segments| {
        let pointer = segments.iter().rev().fold(Pointer::default(), |at, name| at.join(name));
        Value::from(pointer.as_str())
    });
    if let Some(members) = stored.as_object_mut() {
        members.insert(LARGE_NUMBERS.to_owned(), pointers.collect());
    }
}

/// Adds the path of each quoted number, innermost segment first, so that other values cost nothing.
fn quote_below(value: &mut Value, has_exact_floats: bool, paths: &mut Vec<Vec<String>>) {
    let mut descend = |inner: &mut Value, segment: &dyn ToString| {
        let known = paths.len();
        quote_below(inner, has_exact_floats, paths);
        paths.iter_mut().skip(known).for_each(|path| path.push(segment.to_string()));
    };
    match value {
        Value::Array(items) => {
            items.iter_mut().enumerate().for_each(|(index, item)| descend(item, &index));
        }
        Value::Object(members) => members.iter_mut().for_each(|(name, item)| descend(item, name)),
        Value::Number(number) if is_unsafe_integer(number) => {
            *value = match number.as_f64().filter(|_| number.is_f64()) {
                // With an exponent, it is read as a float again.
                Some(float) if has_exact_floats => format!("{float:e}").into(),
                Some(_) => return,
                None => number.to_string().into(),
            };
            paths.push(Vec::new());
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

pub(super) fn restore(stored: &mut Value) -> Result<(), UnpackError> {
    let listed = stored.as_object_mut().and_then(|members| members.remove(LARGE_NUMBERS));
    let Some(listed) = listed else { return Ok(()) };
    let pointers =
        listed.as_array().ok_or_else(|| UnpackError { at: format!("/{LARGE_NUMBERS}") })?;
    for (position, pointer) in pointers.iter().enumerate() {
        restore_one(stored, pointer)
            .ok_or_else(|| UnpackError { at: format!("/{LARGE_NUMBERS}/{position}") })?;
    }
    Ok(())
}

fn restore_one(stored: &mut Value, pointer: &Value) -> Option<()> {
    let value = stored.pointer_mut(pointer.as_str()?)?;
    let number: Number = value.as_str()?.parse().ok().filter(is_unsafe_integer)?;
    *value = number.into();
    Some(())
}
