//! Decides whether a snippet is all of something or a part of it. The difference is what happens to
//! the fields that it leaves out.

use serde_json::Value;

use super::EditError;
use crate::intake::Cues;

/// The fields that one version has and the next lacks.
#[derive(Clone, Debug, Default)]
pub struct Loss {
    /// Their paths.
    pub paths: Vec<String>,
    /// How many values are lost, and how many there were.
    lost: usize,
    total: usize,
}

/// How a snippet is meant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reading {
    /// It takes the place of what is there.
    Whole,
    /// It is merged into what is there.
    Part,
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
                let count = count_values(before);
                self.total += count;
                if count > 0 && after.is_none() {
                    self.lost += count;
                    self.paths.push(path.to_owned());
                }
                return;
            }
        };
        inner.into_iter().for_each(|(name, before, after)| {
            self.compare(&format!("{path}/{name}"), before, after)
        });
    }

    /// Chooses the reading. `could_be_whole` says that the snippet has the form of a whole.
    ///
    /// # Errors
    /// Both readings are likely, and they differ.
    pub fn reading(&self, could_be_whole: bool, cues: Cues) -> Result<Reading, EditError> {
        let is_most = self.lost * 2 > self.total;
        match () {
            () if self.lost == 0 || (cues.is_whole && (cues.removes || !is_most)) => {
                Ok(Reading::Whole)
            }
            () if !cues.is_whole && (is_most || !could_be_whole) => Ok(Reading::Part),
            () if cues.removes => Ok(Reading::Whole),
            () => Err(EditError::Unclear(self.describe())),
        }
    }

    /// Names the first lost fields.
    pub fn describe(&self) -> String {
        let more = if self.paths.len() > 3 { " and more" } else { "" };
        let paths: Vec<&str> = self.paths.iter().take(3).map(String::as_str).collect();
        format!(
            "it leaves out {}{more}, and does not say whether that is to be deleted",
            paths.join(", ")
        )
    }
}

fn count_values(value: &Value) -> usize {
    match value {
        Value::Object(members) => members.values().map(count_values).sum(),
        Value::Array(items) => items.iter().map(count_values).sum(),
        Value::Null => 0,
        Value::Bool(_) | Value::Number(_) | Value::String(_) => 1,
    }
}
