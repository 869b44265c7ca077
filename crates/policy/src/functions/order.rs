//! `sort`, `min` and `max`. OPA and the engine disagree on whether sets sort before objects, so
//! mixing the two is an error.

use regorus::Value;

use super::{CallError, collection_arg};

fn elements(arguments: &[Value]) -> Result<Vec<Value>, CallError> {
    let elements: Vec<Value> = collection_arg(arguments)?.into_iter().cloned().collect();
    if elements.iter().any(has_set) && elements.iter().any(has_object) {
        return Err(CallError::Operand(
            1,
            "without both sets and objects, which have no order here",
        ));
    }
    Ok(elements)
}

/// Whether a value is a set, or has one in it.
fn has_set(value: &Value) -> bool {
    if let Value::Array(list) = value {
        list.iter().any(has_set)
    } else if let Value::Object(members) = value {
        members.iter().any(|(_, value)| has_set(value))
    } else {
        matches!(value, Value::Set(_))
    }
}

/// Whether a value is an object, or has one in it.
fn has_object(value: &Value) -> bool {
    if let Value::Array(list) = value {
        list.iter().any(has_object)
    } else if let Value::Set(set) = value {
        set.iter().any(has_object)
    } else {
        matches!(value, Value::Object(_))
    }
}

pub(super) fn sort(arguments: &[Value]) -> Result<Value, CallError> {
    let mut elements = elements(arguments)?;
    elements.sort();
    Ok(Value::from(elements))
}

pub(super) fn max(arguments: &[Value]) -> Result<Value, CallError> {
    Ok(elements(arguments)?.into_iter().max().unwrap_or(Value::Undefined))
}

pub(super) fn min(arguments: &[Value]) -> Result<Value, CallError> {
    Ok(elements(arguments)?.into_iter().min().unwrap_or(Value::Undefined))
}
