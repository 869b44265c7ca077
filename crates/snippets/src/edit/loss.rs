//! Finds the fields that a new version of an object lacks.

use countersign_manifest::document::json::scalars;
use serde_json::Value;

/// The fields that one version has and the next lacks.
#[derive(Clone, Debug, Default)]
pub struct Loss {
    /// Their paths.
    pub paths: Vec<String>,
}

impl Loss {
    /// Compares two versions. What identifies an object does not count.
    pub fn between(before: &Value, after: &Value) -> Self {
        let mut loss = Self::default();
        loss.compare("", before, Some(after));
        loss
    }

    fn compare(&mut self, path: &str, before: &Value, after: Option<&Value>) {
        if matches!(path, "/apiVersion" | "/kind" | "/metadata/name" | "/metadata/namespace")
            && after.is_some()
        {
            return;
        }
        let inner: Vec<(String, &Value, Option<&Value>)> = match (before, after) {
            (Value::Object(members), Some(Value::Object(new))) => {
                members.iter().map(|(name, one)| (name.clone(), one, new.get(name))).collect()
            }
            (Value::Array(items), Some(Value::Array(new))) => {
                // An item without a name may have been changed, so it is lost only if the list shrinks.
                let counterpart = |at: usize, item: &Value| match item.get("name") {
                    Some(name) => new.iter().find(|one| one.get("name") == Some(name)),
                    None => new
                        .iter()
                        .find(|one| *one == item)
                        .or(new.get(at).filter(|_| new.len() >= items.len())),
                };
                items
                    .iter()
                    .enumerate()
                    .map(|(at, item)| (at.to_string(), item, counterpart(at, item)))
                    .collect()
            }
            _ => {
                if count_values(before) > 0 && after.is_none() {
                    self.paths.push(path.to_owned());
                }
                return;
            }
        };
        inner.into_iter().for_each(|(name, before, after)| {
            self.compare(&format!("{path}/{name}"), before, after)
        });
    }
}

fn count_values(value: &Value) -> usize {
    scalars(value).filter(|scalar| !scalar.is_null()).count()
}
