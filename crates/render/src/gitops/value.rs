//! Lenient access to the fields of manifests. An absent field is empty, as it is in Go.

use countersign_core::document::ids::Digest;
use countersign_manifest::kustomization::first_document;
pub(super) use countersign_manifest::placeholder::placeholder as unknown;
use serde::Serialize;
use serde_json::{Map, Value};

use super::failure::{Built, Failure};

/// The start of every placeholder for an unknown value. It is valid in names and labels.
pub const UNKNOWN: &str = countersign_manifest::placeholder::UNKNOWN_VALUE;

/// The start of a value that SOPS has encrypted.
pub(super) const CIPHERTEXT: &str = "ENC[";

/// Reads and writes fields by paths such as `spec/chart`.
pub(super) trait Fields {
    fn at(&self, path: &str) -> &Value;

    /// The field, which is created with its parents if needed.
    fn slot(&mut self, path: &str) -> &mut Value;

    /// Sets one member, whose name may contain slashes.
    fn put(&mut self, name: &str, value: impl Into<Value>);

    fn delete(&mut self, name: &str) -> Value;

    fn push(&mut self, item: impl Into<Value>);

    fn text(&self, path: &str) -> &str {
        self.at(path).as_str().unwrap_or_default()
    }

    fn text_or<'v>(&'v self, path: &str, default: &'v str) -> &'v str {
        Some(self.text(path)).filter(|text| !text.is_empty()).unwrap_or(default)
    }

    fn has(&self, path: &str) -> bool {
        !self.at(path).is_null()
    }

    fn is_true(&self, path: &str) -> bool {
        self.at(path) == true
    }

    fn list(&self, path: &str) -> &[Value] {
        self.at(path).as_array().map_or(&[], Vec::as_slice)
    }

    fn texts(&self, path: &str) -> Vec<&str> {
        self.list(path).iter().filter_map(Value::as_str).collect()
    }

    fn members(&self, path: &str) -> Vec<(&String, &Value)> {
        self.at(path).as_object().into_iter().flatten().collect()
    }

    fn annotation(&self, name: &str) -> &str {
        self.at("metadata/annotations").get(name).and_then(Value::as_str).unwrap_or_default()
    }

    fn label(&self, name: &str) -> &str {
        self.at("metadata/labels").get(name).and_then(Value::as_str).unwrap_or_default()
    }

    /// The kind, namespace and name of an object.
    fn identity(&self) -> [&str; 3] {
        ["kind", "metadata/namespace", "metadata/name"].map(|path| self.text(path))
    }

    /// The API group and the kind of an object.
    fn group_kind(&self) -> (&str, &str) {
        (self.text("apiVersion").split_once('/').map_or("", |(group, _)| group), self.text("kind"))
    }
}

impl Fields for Value {
    fn at(&self, path: &str) -> &Value {
        let mut names = path.split('/').filter(|name| !name.is_empty());
        names.try_fold(self, |value, name| value.get(name)).unwrap_or(&Value::Null)
    }

    fn slot(&mut self, path: &str) -> &mut Value {
        path.split('/').fold(self, member)
    }

    fn put(&mut self, name: &str, value: impl Into<Value>) {
        *member(self, name) = value.into();
    }

    fn delete(&mut self, name: &str) -> Value {
        self.as_object_mut().and_then(|members| members.remove(name)).unwrap_or_default()
    }

    fn push(&mut self, item: impl Into<Value>) {
        match self.as_array_mut() {
            Some(items) => items.push(item.into()),
            None => *self = Value::Array(vec![item.into()]),
        }
    }
}

fn member<'v>(value: &'v mut Value, name: &str) -> &'v mut Value {
    if !value.is_object() {
        *value = Value::Object(Map::new());
    }
    // Indexing a map inserts a missing member.
    &mut value[name]
}

/// The items of a list, for editing.
pub(super) fn items_mut<'v>(value: &'v mut Value, name: &str) -> &'v mut [Value] {
    value.get_mut(name).and_then(Value::as_array_mut).map_or(&mut [], Vec::as_mut_slice)
}

/// Merges maps recursively. Anything else in `over` replaces what `base` has.
pub(super) fn merge(base: &mut Value, over: &Value) {
    match over.as_object().filter(|_| base.is_object()) {
        Some(members) => members.iter().for_each(|(name, one)| merge(member(base, name), one)),
        None => base.clone_from(over),
    }
}

/// A scalar as text, without quotes.
pub(super) fn plain(value: &Value) -> String {
    match value.as_str() {
        Some(text) => text.to_owned(),
        None if value.is_null() => String::new(),
        None => value.to_string(),
    }
}

/// Parses the first document of the file `name`. An empty file is an empty map.
pub(super) fn parse(name: &str, bytes: &[u8]) -> Built<Value> {
    let found = first_document(bytes).map_err(|problem| {
        Failure::in_files(format!("{name} is not valid YAML")).because(problem)
    })?;
    Ok(found.filter(|value| !value.is_null()).unwrap_or_else(|| Value::Object(Map::new())))
}

/// The SHA-256 of a value's JSON, in hexadecimal.
pub(crate) fn digest(value: &impl Serialize) -> String {
    // Only maps with keys other than strings fail to serialize, and none is passed.
    Digest::of(&serde_json::to_vec(value).unwrap_or_default()).to_string()
}

/// The first `count` characters.
pub(super) fn start(text: &str, count: usize) -> String {
    text.chars().take(count).collect()
}

/// Lower-case letters, digits, dots and dashes, as Argo CD's `SanitizeName` leaves them.
pub(super) fn normalize(text: &str) -> String {
    let plain = |c: char| if c.is_ascii_alphanumeric() || c == '.' { c } else { '-' };
    let text: String = text.to_lowercase().chars().map(plain).take(253).collect();
    text.trim_matches(['-', '.']).to_owned()
}
