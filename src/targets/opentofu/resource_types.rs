//! Knowledge about resource types, mainly whether deleting one loses data.
//!
//! The tables are in `resource_types.json`, with links to each type's documentation.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use serde::Deserialize;
use serde_json::Value;

/// What a resource type stores.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StoredContent {
    /// Data that is deleted with the resource.
    Data,
    /// Nothing.
    Nothing,
    /// Not listed in any table.
    Unknown,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Tables {
    #[serde(rename = "about")]
    _about: String,
    providers: BTreeMap<String, Provider>,
    kept: BTreeMap<String, String>,
    protections: BTreeSet<String>,
    holds: BTreeSet<String>,
    restarts: BTreeMap<String, BTreeSet<String>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Provider {
    #[serde(rename = "source")]
    _source: String,
    data: BTreeSet<String>,
    none: BTreeSet<String>,
}

static TABLES: LazyLock<Option<Tables>> =
    LazyLock::new(|| serde_json::from_str(include_str!("resource_types.json")).ok());

/// Looks up what a type stores.
pub(crate) fn stored_content(kind: &str) -> StoredContent {
    let known = kind.split_once('_').and_then(|(provider, name)| {
        let provider = TABLES.as_ref()?.providers.get(provider)?;
        let data = provider.data.contains(name).then_some(StoredContent::Data);
        data.or_else(|| provider.none.contains(name).then_some(StoredContent::Nothing))
    });
    known.unwrap_or(StoredContent::Unknown)
}

/// Whether a type is known to store data.
pub(crate) fn is_stateful(kind: &str) -> bool {
    stored_content(kind) == StoredContent::Data
}

/// Explains why deleting this resource may not lose its data; `None` if no setting indicates that.
pub(crate) fn retention_reason(object: &Value) -> Option<&'static str> {
    let tables = TABLES.as_ref()?;
    let off = |at: &str| object.pointer(at) == Some(&Value::Bool(false));
    tables.kept.iter().find(|(at, _)| off(at)).map(|(_, says)| says.as_str())
}

/// Whether an attribute protects its resource when enabled.
pub(crate) fn is_protection(name: &str) -> bool {
    TABLES.as_ref().is_some_and(|tables| tables.protections.contains(name))
}

/// Whether an attribute permits data loss when enabled.
pub(crate) fn allows_data_loss(name: &str) -> bool {
    TABLES.as_ref().is_some_and(|tables| tables.kept.contains_key(&format!("/{name}")))
}

/// Whether changing this attribute temporarily stops the resource.
pub(crate) fn causes_restart(kind: &str, name: &str) -> bool {
    let names = TABLES.as_ref().and_then(|tables| tables.restarts.get(kind));
    names.is_some_and(|names| names.contains(name))
}

/// Whether a type has any attribute that causes a restart.
pub(crate) fn may_restart(kind: &str) -> bool {
    TABLES.as_ref().is_some_and(|tables| tables.restarts.contains_key(kind))
}

/// Whether this attribute occurs only in types that store data.
pub(crate) fn indicates_data(name: &str) -> bool {
    TABLES.as_ref().is_some_and(|tables| tables.holds.contains(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tables_can_be_read_and_name_no_type_twice() {
        let tables = TABLES.as_ref().unwrap();
        for name in ["aws", "google", "azurerm", "cloudflare"] {
            let provider = &tables.providers[name];
            assert!(provider.data.len() >= 20, "{name}");
            assert!(provider._source.starts_with("https://") && provider._source.contains("{}"));
            assert!(provider.data.is_disjoint(&provider.none), "{name}");
        }
        assert_eq!(stored_content("aws_db_instance"), StoredContent::Data);
        assert_eq!(stored_content("null_resource"), StoredContent::Nothing);
        assert_eq!(stored_content("shelf_file"), StoredContent::Unknown);
    }
}
