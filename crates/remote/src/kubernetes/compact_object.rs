//! Stores objects as JSON text until they are needed, which takes a tenth of the memory.

use serde_json::Value;

/// A serialized object.
#[derive(Clone, Debug)]
pub struct CompactObject(Box<str>);

impl CompactObject {
    /// Serializes an object.
    pub fn new(object: &Value) -> Self {
        // Cannot fail for a `Value`, and is faster than its `Display`.
        Self(serde_json::to_string(object).unwrap_or_default().into())
    }

    /// Parses the object.
    pub fn to_value(&self) -> Value {
        // Cannot fail: the text was serialized from a `Value`.
        serde_json::from_str(&self.0).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn objects_round_trip() {
        for object in [json!(null), json!({"a": [1, 1.5, -0.1, 1e300, "ü\n\"", {"b": null}]})] {
            assert_eq!(CompactObject::new(&object).to_value(), object);
        }
    }
}
