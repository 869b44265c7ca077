//! Loads the embedded table of replacements that change sets report wrongly.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde::Deserialize;

/// The contents of `properties.toml`, which documents each table.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct PropertyTables {
    /// Replacements that a change set does not report.
    pub replaces: Vec<ReplacementRule>,
    /// Properties by type.
    pub(crate) in_place: BTreeMap<String, Vec<String>>,
}

/// A property whose change replaces the data store, unless the update policy enables `unless`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReplacementRule {
    /// The resource type.
    #[serde(rename = "type")]
    pub kind: String,
    /// The name of the property.
    pub property: String,
    /// The attribute of `UpdatePolicy` that makes it an update in place.
    pub unless: String,
}

/// The embedded tables.
pub static PROPERTIES: LazyLock<PropertyTables> =
    LazyLock::new(|| toml::from_str(include_str!("properties.toml")).unwrap_or_default());
