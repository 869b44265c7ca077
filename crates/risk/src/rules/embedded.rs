//! Assembles a document that a resource embeds, such as the values of a Helm release.

use countersign_manifest::{Limits, read};
use serde_json::{Value, json};

use super::format::Embedded;

/// The most segments in the name of a parameter.
const MAX_DEPTH: usize = 32;

impl Embedded {
    /// Merges the parts. Returns `None` if one cannot be read.
    pub(crate) fn assemble(&self, resource: &Value) -> Option<Value> {
        let mut whole = json!({});
        for part in self.paths.iter().flat_map(|path| path.find(resource)) {
            json_patch::merge(&mut whole, &parse(part.value).filter(Value::is_object)?);
        }
        Some(whole)
    }
}

fn parse(part: &Value) -> Option<Value> {
    if let Value::String(text) = part {
        let [only] = <[_; 1]>::try_from(read::documents(text, &Limits::default()).ok()?).ok()?;
        return Some(only.value);
    }
    let is_parameter = |key: &String| ["name", "value", "type", "forceString"].contains(&&**key);
    match (part.get("name").and_then(Value::as_str), part.get("value")) {
        (Some(name), Some(value)) if part.as_object()?.keys().all(is_parameter) => {
            Some(name.rsplitn(MAX_DEPTH, '.').fold(value.clone(), |inner, key| json!({key: inner})))
        }
        _ => Some(part.clone()),
    }
}
