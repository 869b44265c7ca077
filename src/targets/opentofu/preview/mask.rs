//! Masks secrets in the program's output. They are recognized by sensitivity marks, by name, and
//! by value wherever a known secret occurs in another string.

use std::collections::BTreeSet;
use std::sync::Arc;

use aho_corasick::AhoCorasick;
use serde_json::{Map, Value};

use super::error::ObserveError;
use crate::custody::vault::{Vault, VaultError};
use crate::document::canonical;
use crate::document::ids::{Pointer, ResourceId};
use crate::targets::opentofu::model::secret_names::{contains_secret, is_secret};

/// Shorter secrets are not searched for in other strings.
const MIN_SECRET_LENGTH: usize = 8;

/// Replaces secret values with masks.
#[derive(Debug)]
pub(crate) struct ModuleMasker {
    vault: Arc<Vault>,
    /// Names that look like secrets but are not.
    not_secret: BTreeSet<String>,
    known: Option<AhoCorasick>,
}

/// Collects secret values.
pub(super) struct SecretCollector<'m> {
    plain: &'m BTreeSet<String>,
    texts: BTreeSet<String>,
}

impl<'m> SecretCollector<'m> {
    pub(super) fn new(plain: &'m BTreeSet<String>) -> Self {
        Self { plain, texts: BTreeSet::new() }
    }

    /// Adds a secret string.
    pub(super) fn add_text(&mut self, text: &str) {
        let text = text.trim();
        let masked = text.starts_with("hmac-sha256:");
        if text.chars().count() >= MIN_SECRET_LENGTH && !masked && !self.texts.contains(text) {
            self.texts.insert(text.to_owned());
        }
    }

    /// Adds every string that is marked sensitive or named like a secret. `mark` mirrors the
    /// structure of `value`, and `true` covers everything below it.
    pub(super) fn add_value(&mut self, value: &Value, mark: &Value, name: &str, within: bool) {
        let within = within || *mark == Value::Bool(true);
        match value {
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
            Value::String(text) => {
                if within || is_secret(name, value, self.plain) || contains_secret(text) {
                    self.add_text(text);
                }
            }
            Value::Array(items) => {
                for (index, item) in items.iter().enumerate() {
                    let mark = item_mark(mark, index);
                    self.add_value(item, mark, name, within);
                }
            }
            Value::Object(members) => {
                let within = within || (!name.is_empty() && is_secret(name, value, self.plain));
                for (name, item) in members {
                    let mark = mark.get(name).unwrap_or(&Value::Null);
                    self.add_value(item, mark, name, within);
                }
            }
        }
    }

    /// Builds the masker and registers the secrets with `vault` for redaction.
    pub(super) fn into_masker(self, vault: &Arc<Vault>) -> Result<ModuleMasker, ObserveError> {
        let Self { plain, texts } = self;
        texts.iter().for_each(|text| vault.register_value(text.as_bytes()));
        let known = (!texts.is_empty()).then(|| AhoCorasick::new(&texts)).transpose();
        let known = known.map_err(|error| ObserveError::InvalidOutput(error.to_string()))?;
        Ok(ModuleMasker { vault: Arc::clone(vault), not_secret: plain.clone(), known })
    }
}

/// The location and context of a value being masked.
#[derive(Clone)]
pub(crate) struct ValueLocation<'p> {
    /// The part of the module.
    pub(crate) id: &'p ResourceId,
    /// The path of the value within it.
    pub(crate) at: Pointer,
    /// The attribute's name; for a list item, the list's name.
    pub(crate) name: String,
    /// Whether an enclosing value is secret.
    pub(crate) inside_secret: bool,
    /// Whether unset attributes are kept as null.
    pub(crate) keep_nulls: bool,
}

impl<'p> ValueLocation<'p> {
    /// The top-level location in `id`.
    pub(crate) fn root(id: &'p ResourceId) -> Self {
        Self {
            id,
            at: Pointer::default(),
            name: String::new(),
            inside_secret: false,
            keep_nulls: false,
        }
    }

    fn member(&self, name: &str, within: bool) -> Self {
        Self { at: self.at.join(name), name: name.to_owned(), inside_secret: within, ..*self }
    }
}

impl ModuleMasker {
    /// Masks a value's secrets and drops unset attributes, unless `place` keeps them.
    pub(crate) fn mask_secrets(
        &self,
        value: &Value,
        mark: &Value,
        place: &ValueLocation<'_>,
    ) -> Result<Value, VaultError> {
        if value.is_null() {
            return Ok(Value::Null);
        }
        if *mark == Value::Bool(true) {
            return self.mask_whole(value, place);
        }
        match value {
            Value::Null | Value::Bool(_) => Ok(value.clone()),
            Value::Number(number) => {
                if place.inside_secret || is_secret(&place.name, value, &self.not_secret) {
                    return self.mask_whole(value, place);
                }
                // Integers that another JSON parser would round are stored as strings.
                let exact = number.as_i64().is_some_and(|n| n.unsigned_abs() < 1 << 53);
                match exact || number.is_f64() {
                    true => Ok(value.clone()),
                    false => Ok(Value::from(number.to_string())),
                }
            }
            Value::String(text) => match !text.is_empty() && self.should_mask(text, value, place) {
                true => self.mask_whole(value, place),
                false => Ok(value.clone()),
            },
            Value::Array(items) => {
                let item = |(index, item): (usize, &Value)| {
                    let at = place.at.join(&index.to_string());
                    let mark = item_mark(mark, index);
                    self.mask_secrets(item, mark, &ValueLocation { at, ..place.clone() })
                };
                items.iter().enumerate().map(item).collect::<Result<Vec<_>, _>>().map(Value::Array)
            }
            Value::Object(members) => {
                // A secret can also appear in an object key.
                if members.keys().any(|name| self.contains_known_secret(name)) {
                    return self.mask_whole(value, place);
                }
                let named =
                    !place.name.is_empty() && is_secret(&place.name, value, &self.not_secret);
                let within = place.inside_secret || named;
                let mut shown = Map::new();
                for (name, item) in
                    members.iter().filter(|(_, item)| place.keep_nulls || !item.is_null())
                {
                    let mark = mark.get(name).unwrap_or(&Value::Null);
                    let item = self.mask_secrets(item, mark, &place.member(name, within))?;
                    shown.insert(name.clone(), item);
                }
                Ok(Value::Object(shown))
            }
        }
    }

    /// Whether an unmarked string must be masked.
    fn should_mask(&self, text: &str, value: &Value, place: &ValueLocation<'_>) -> bool {
        place.inside_secret
            || is_secret(&place.name, value, &self.not_secret)
            || contains_secret(text)
            || self.contains_known_secret(text)
    }

    /// Whether a string contains a known secret.
    pub(crate) fn contains_known_secret(&self, text: &str) -> bool {
        text.len() >= MIN_SECRET_LENGTH
            && self.known.as_ref().is_some_and(|known| known.is_match(text))
    }

    /// Returns a value's mask, which depends on both the value and its location.
    fn mask_whole(&self, value: &Value, place: &ValueLocation<'_>) -> Result<Value, VaultError> {
        let bytes = match value.as_str() {
            Some(text) => text.as_bytes().to_vec(),
            None => canonical::to_jcs(value).unwrap_or_else(|_| value.to_string().into_bytes()),
        };
        self.vault.mask(place.id, &place.at, &bytes).map(Value::from)
    }
}

/// The mark of a list item. Marks built from pointers use the index as an object key.
fn item_mark(mark: &Value, index: usize) -> &Value {
    let named = || mark.get(index.to_string());
    mark.get(index).or_else(named).unwrap_or(&Value::Null)
}

/// Builds sensitivity marks from a list of paths.
pub(crate) fn marks_from_paths(places: &[Pointer]) -> Value {
    let mut root = Value::Null;
    for place in places {
        let mut at = &mut root;
        for segment in place.segments() {
            if *at == Value::Bool(true) {
                break;
            }
            if !at.is_object() {
                *at = Value::Object(Map::new());
            }
            let Value::Object(members) = at else { break };
            at = members.entry(segment).or_insert(Value::Null);
        }
        *at = Value::Bool(true);
    }
    root
}

/// Merges two sets of marks. A value is secret if either marks it.
pub(crate) fn merge_marks(a: &Value, b: &Value) -> Value {
    match (a, b) {
        (Value::Bool(true), _) | (_, Value::Bool(true)) => Value::Bool(true),
        (Value::Object(a), Value::Object(b)) => {
            let names: BTreeSet<&String> = a.keys().chain(b.keys()).collect();
            let one = |name: &String| {
                let side =
                    |marks: &Map<String, Value>| marks.get(name).cloned().unwrap_or_default();
                (name.clone(), merge_marks(&side(a), &side(b)))
            };
            names.into_iter().map(one).collect::<Map<_, _>>().into()
        }
        (Value::Array(a), Value::Array(b)) => {
            let none = Value::Null;
            let most = a.len().max(b.len());
            (0..most)
                .map(|at| merge_marks(a.get(at).unwrap_or(&none), b.get(at).unwrap_or(&none)))
                .collect()
        }
        (Value::Array(items), object @ Value::Object(_))
        | (object @ Value::Object(_), Value::Array(items)) => {
            let by_index =
                items.iter().enumerate().map(|(at, mark)| (at.to_string(), mark.clone()));
            merge_marks(&Value::Object(by_index.collect()), object)
        }
        (Value::Object(_) | Value::Array(_), _) => a.clone(),
        (_, b) => b.clone(),
    }
}

/// Collects every marked path.
pub(crate) fn collect_marked_paths(mark: &Value, at: &Pointer, found: &mut BTreeSet<Pointer>) {
    match mark {
        Value::Bool(true) => {
            found.insert(at.clone());
        }
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                collect_marked_paths(item, &at.join(&index.to_string()), found);
            }
        }
        Value::Object(members) => {
            members
                .iter()
                .for_each(|(name, item)| collect_marked_paths(item, &at.join(name), found));
        }
        Value::Null | Value::Bool(false) | Value::Number(_) | Value::String(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_value_is_secret_where_either_side_says_so() {
        let (a, b) =
            (json!({"a": true, "b": {"c": false}}), json!({"b": {"c": true}, "d": [false, true]}));
        let both = merge_marks(&a, &b);
        let mut found = BTreeSet::new();
        collect_marked_paths(&both, &Pointer::default(), &mut found);
        let found: Vec<&str> = found.iter().map(Pointer::as_str).collect();
        assert_eq!(found, ["/a", "/b/c", "/d/1"]);
    }

    #[test]
    fn list_marks_merge_with_object_marks() {
        let (list, object) = (json!([true, false]), json!({"1": true, "a": true}));
        let both = json!({"0": true, "1": true, "a": true});
        assert_eq!(merge_marks(&list, &object), both);
        assert_eq!(merge_marks(&object, &list), both);
    }
}
