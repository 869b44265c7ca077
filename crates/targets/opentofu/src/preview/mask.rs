//! Masks secrets in the program's output. They are recognized by sensitivity marks, by name, and
//! by value wherever a known secret occurs in another string.

use std::collections::BTreeSet;
use std::sync::Arc;

use countersign_core::document::ids::{Pointer, ResourceId};
use countersign_manifest::document::json::walk_with_pointers;
use countersign_manifest::{Limits, read};
use countersign_project::custody::known::KnownSecrets;
use countersign_project::custody::vault::{self, PlanMasker, Vault, VaultError};
use countersign_project::secrets::values::is_distinctive;
use countersign_project::secrets::{Detector, Field, text};
use serde_json::{Map, Value};

use super::error::ObserveError;

/// A smaller sensitive number is hidden only where it is marked, because counts and ports would equal it.
const MIN_SECRET_NUMBER: u64 = 100_000;

/// Replaces secret values with masks.
#[derive(Debug)]
pub(crate) struct ModuleMasker {
    vault: Arc<Vault>,
    /// Names that look like secrets but are not.
    not_secret: BTreeSet<String>,
    known: KnownSecrets,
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

    /// Adds every string that is marked sensitive, and every part of one that looks like a secret.
    /// `mark` mirrors the structure of `value`, and `true` covers everything below it.
    pub(super) fn add_value(&mut self, value: &Value, mark: &Value, name: &str) {
        Detector::new(self.plain).for_each_secret(&Field::at("", name), value, |_, secret| {
            self.texts.insert(secret.trim().to_owned());
        });
        let marked = marked_paths(mark);
        // The kubectl provider marks every manifest, and repeats here what of it is no secret.
        let public = value.get("yaml_body_parsed").and_then(Value::as_str).unwrap_or_default();
        for value in marked.iter().filter_map(|at| value.pointer(at.as_str())) {
            Field::ROOT.for_each_scalar(value, &mut |_, value| {
                if let Some(text) = value.as_str() {
                    self.add_sensitive_text(text, public);
                } else if value.as_u64().is_some_and(|number| number >= MIN_SECRET_NUMBER) {
                    self.texts.insert(value.to_string());
                }
            });
        }
    }

    /// Adds a sensitive string, and the strings inside it if it is YAML or JSON. A provider may repeat
    /// that document in another spelling and without a mark, as `helm_release` does with its values.
    /// Leaves out what the text `public` has.
    fn add_sensitive_text(&mut self, text: &str, public: &str) {
        let is_secret = |text: &&str| is_distinctive(text) && !public.contains(text);
        self.texts.extend(Some(text.trim()).filter(is_secret).map(str::to_owned));
        for document in read::documents(text, &Limits::default()).unwrap_or_default() {
            if document.value.is_object() || document.value.is_array() {
                Field::ROOT.for_each_scalar(&document.value, &mut |_, inner| {
                    let inner = inner.as_str().map(str::trim).filter(is_secret);
                    self.texts.extend(inner.map(str::to_owned));
                });
            }
        }
    }

    /// Adds values that are secret whatever they look like.
    pub(super) fn add_texts(&mut self, texts: &BTreeSet<String>) {
        self.texts.extend(texts.iter().cloned());
    }

    /// Builds the masker and registers the secrets with `vault` for redaction.
    pub(super) fn into_masker(self, vault: &Arc<Vault>) -> Result<ModuleMasker, ObserveError> {
        let Self { plain, mut texts } = self;
        let distinctive = texts.iter().filter(|text| is_distinctive(text));
        distinctive.for_each(|text| vault.register_value(text.as_bytes()));
        vault.for_each_value(|text| _ = texts.insert(text.to_owned()));
        let known = KnownSecrets::found(texts.iter().map(String::as_str));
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
    /// Whether unset attributes are kept as null.
    pub(crate) keep_nulls: bool,
}

impl<'p> ValueLocation<'p> {
    /// The top-level location in `id`.
    pub(crate) fn root(id: &'p ResourceId) -> Self {
        Self { id, at: Pointer::default(), name: String::new(), keep_nulls: false }
    }

    /// The value of the output `name`, whose id is `id`.
    pub(super) fn output(id: &'p ResourceId, name: &str) -> Self {
        Self { at: Pointer::default().join("value"), name: name.to_owned(), ..Self::root(id) }
    }

    /// The value of a variable of the module `id`.
    pub(super) fn variable(id: &'p ResourceId, name: &str) -> Self {
        Self { at: vault::variable_pointer(name), name: name.to_owned(), ..Self::root(id) }
    }

    /// The same location, with unset attributes kept.
    pub(super) fn with_nulls(self) -> Self {
        Self { keep_nulls: true, ..self }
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
        self.mask_field(&Field::at(place.at.as_str(), &place.name), value, mark, place)
    }

    fn is_known(&self, text: &str) -> bool {
        !self.known.find(text).is_empty()
    }

    fn mask_field(
        &self,
        field: &Field<'_>,
        value: &Value,
        mark: &Value,
        place: &ValueLocation<'_>,
    ) -> Result<Value, VaultError> {
        let detector = Detector::new(&self.not_secret);
        let masker = PlanMasker { vault: &self.vault, resource: place.id, detector };
        let is_new = |text: &str| !self.vault.recorded().shows(text);
        let is_secret = |key: &String| self.is_known(key) || text::contains_secret(key);
        let whole = || masker.mask_whole(field, value).map(Value::from);
        match value {
            Value::Null => Ok(Value::Null),
            _ if *mark == Value::Bool(true) => whole(),
            Value::String(text) => {
                let masked = masker.mask_string(field, text, Some(&self.known), || false)?;
                Ok(masked.map_or_else(|| value.clone(), Value::from))
            }
            _ if masker.recorded_mask(field, value).is_some() => whole(),
            Value::Bool(_) => Ok(value.clone()),
            Value::Number(number)
                if (detector.hides_number(field) || self.is_known(&number.to_string()))
                    && is_new(&number.to_string()) =>
            {
                whole()
            }
            Value::Number(number) => {
                // Integers that another JSON parser would round are stored as strings.
                let exact = number.as_i64().is_some_and(|n| n.unsigned_abs() < 1 << 53);
                match exact || number.is_f64() {
                    true => Ok(value.clone()),
                    false => Ok(Value::from(number.to_string())),
                }
            }
            Value::Array(items) => {
                let item = |(index, item): (usize, &Value)| {
                    self.mask_field(&field.item(items, index), item, item_mark(mark, index), place)
                };
                items.iter().enumerate().map(item).collect()
            }
            // The keys of a map can be secret; the attributes of a resource are not.
            Value::Object(members)
                if !field.name().is_empty()
                    && members.keys().any(|key| is_secret(key) && is_new(key)) =>
            {
                whole()
            }
            Value::Object(members) => {
                let set = members.iter().filter(|(_, item)| place.keep_nulls || !item.is_null());
                let member = |(key, item): (&String, &Value)| {
                    let mark = mark.get(key).unwrap_or(&Value::Null);
                    Ok((
                        key.clone(),
                        self.mask_field(&field.member(members, key), item, mark, place)?,
                    ))
                };
                set.map(member).collect()
            }
        }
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

/// The paths at which a mark is `true`.
pub(crate) fn marked_paths(mark: &Value) -> BTreeSet<Pointer> {
    let marked = walk_with_pointers(mark).filter(|(_, inner)| matches!(inner, Value::Bool(true)));
    marked.map(|(at, _)| at).collect()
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
        let found = marked_paths(&both);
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
