//! How a target differs from its record.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::Value;

use super::{FieldPath, differences};

/// The result of comparing one target with its record.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Drift {
    /// How many items were compared.
    pub compared: usize,
    /// The items that differ.
    pub items: Vec<DriftedItem>,
    /// Fields that a plan set and a controller has taken over, by the key of their entry.
    pub ceded: BTreeMap<String, Vec<DriftedField>>,
    /// What could not be compared, and why.
    pub unread: Vec<String>,
    /// What is deliberately not compared.
    pub notes: Vec<String>,
}

/// An object, file, stack or resource that differs.
#[derive(Clone, Debug, PartialEq)]
pub struct DriftedItem {
    /// The key of the entry that it belongs to.
    pub key: String,
    /// Its name for people.
    pub name: String,
    /// How it differs.
    pub kind: DriftKind,
    /// The fields that differ.
    pub fields: Vec<DriftedField>,
    /// The current text of a file, with placeholders for secret values.
    pub text: Option<String>,
}

/// How an item differs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum DriftKind {
    /// It is gone.
    Missing,
    /// Another object has its name.
    Replaced,
    /// It has other values.
    Changed,
    /// It is there, and should not be.
    Added,
}

/// A field that differs. Secrets are masked on both sides.
#[derive(Clone, Debug, PartialEq)]
pub struct DriftedField {
    /// Where it is.
    pub path: FieldPath,
    /// The value that was applied; `None` if it was absent.
    pub applied: Option<Value>,
    /// The current value; `None` if it is absent.
    pub live: Option<Value>,
    /// Who changed it, if the target tells.
    pub by: Option<String>,
    /// When, if the target tells.
    pub at: Option<String>,
    /// Whether a plan set this field, or the list or map that it is an inseparable part of.
    pub was_set: bool,
}

impl DriftedItem {
    /// An item without fields.
    pub fn new(key: &str, name: impl Into<String>, kind: DriftKind) -> Self {
        Self { key: key.to_owned(), name: name.into(), kind, fields: Vec::new(), text: None }
    }
}

impl DriftedField {
    /// The fields in which two values differ.
    pub fn between(applied: &Value, live: &Value) -> Vec<Self> {
        let field = |path: FieldPath| Self {
            applied: path.get(applied).cloned(),
            live: path.get(live).cloned(),
            path,
            by: None,
            at: None,
            was_set: true,
        };
        differences(applied, live).into_iter().map(field).collect()
    }
}
