//! Maps pointers into a template to pointers into the resolved resource.

use countersign_core::document::ids::Pointer;
use serde_json::Value;

use super::references::as_intrinsic;

/// Returns the outermost function around a reference, whose result contains the referenced value.
/// If a condition may remove items from a list, indices can shift, so the whole list is returned.
pub fn enclosing_expression(resource: &Value, at: &Pointer) -> Pointer {
    let (mut value, mut place) = (resource, Pointer::default());
    for segment in at.segments() {
        let moves = |item: &Value| matches!(as_intrinsic(item), Some(("Fn::If", _)));
        if as_intrinsic(value).is_some()
            || value.as_array().is_some_and(|list| list.iter().any(moves))
        {
            break;
        }
        place = place.join(&segment);
        let inner = match value.as_array() {
            Some(items) => segment.parse::<usize>().ok().and_then(|at| items.get(at)),
            None => value.get(&segment),
        };
        let Some(inner) = inner else { break };
        value = inner;
    }
    place
}

/// Follows a template pointer into a resolved object, stopping at the string or list that absorbed
/// the value. Returns `None` if the value is absent.
pub fn locate_in_object(object: &Value, place: &Pointer) -> Option<Pointer> {
    let (mut value, mut at) = (object, Pointer::default());
    for segment in place.segments() {
        value = match value {
            Value::Object(map) => map.get(&segment)?,
            Value::Array(items) => {
                match segment.parse::<usize>().ok().and_then(|index| items.get(index)) {
                    Some(inner) => inner,
                    None => return Some(at),
                }
            }
            Value::Null => return None,
            Value::Bool(_) | Value::Number(_) | Value::String(_) => return Some(at),
        };
        at = at.join(&segment);
    }
    Some(at)
}
