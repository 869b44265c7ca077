//! Functions of Rego v0 that v1 does not have.

use regorus::Value;

use super::{CallError, collection_arg};

/// Whether every element is true.
pub(super) fn all(arguments: &[Value]) -> Result<Value, CallError> {
    Ok(Value::from(collection_arg(arguments)?.into_iter().all(|value| *value == Value::from(true))))
}

/// Whether an element is true.
pub(super) fn any(arguments: &[Value]) -> Result<Value, CallError> {
    Ok(Value::from(collection_arg(arguments)?.into_iter().any(|value| *value == Value::from(true))))
}

/// The elements of the first set that the second lacks.
pub(super) fn set_diff(arguments: &[Value]) -> Result<Value, CallError> {
    let set = |index: usize| {
        let set = arguments.get(index).and_then(|value| value.as_set().ok());
        set.ok_or(CallError::Operand(index + 1, "a set"))
    };
    let (from, less) = (set(0)?, set(1)?);
    let left = from.iter().filter(|value| !less.contains(value)).cloned();
    Ok(Value::from(left.collect::<std::collections::BTreeSet<Value>>()))
}
