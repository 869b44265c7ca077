//! Loads the embedded tables of resource types and properties.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde::Deserialize;

/// Names by service, or properties by type.
pub(crate) type NameTable = BTreeMap<String, Vec<String>>;

/// The contents of `types.toml`, which documents each table.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TypeTables {
    pub(crate) data: NameTable,
    pub(crate) guarded: NameTable,
    pub(crate) maybe: NameTable,
    pub(crate) endpoint: NameTable,
    pub(crate) needed: NameTable,
    pub(crate) unused: NameTable,
    pub(crate) revisions: NameTable,
    pub(crate) stateless: NameTable,
}

/// The contents of `properties.toml`, which documents each table.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct PropertyTables {
    pub(crate) off: Vec<Switch>,
    pub(crate) replaces: Vec<ReplacementRule>,
    pub(crate) routes: Vec<String>,
    pub(crate) interrupts: NameTable,
    pub(crate) in_place: NameTable,
}

/// A count or setting that can turn a resource off.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Switch {
    #[serde(rename = "type")]
    pub(crate) kind: String,
    /// The property, with `/` between its parts.
    pub(crate) property: String,
    /// The value that means "off", in addition to 0 and false.
    #[serde(default)]
    pub(crate) value: String,
    pub(crate) effect: OffEffect,
}

/// What a switch does when it is turned off.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum OffEffect {
    /// It stops.
    Stops,
    /// It can stop.
    MayStop,
    /// The data it encrypts becomes unreadable.
    Locks,
}

/// A property whose change replaces the data store, unless the update policy enables `unless`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ReplacementRule {
    #[serde(rename = "type")]
    pub(crate) kind: String,
    pub(crate) property: String,
    pub(crate) unless: String,
}

// Unlisted types count as unknown, so a file that fails to parse permits nothing.
pub(crate) static TYPES: LazyLock<TypeTables> =
    LazyLock::new(|| toml::from_str(include_str!("types.toml")).unwrap_or_default());
pub(crate) static PROPERTIES: LazyLock<PropertyTables> =
    LazyLock::new(|| toml::from_str(include_str!("properties.toml")).unwrap_or_default());

/// Whether a table lists a property for a type.
pub(crate) fn lists_property(table: &NameTable, kind: &str, property: &str) -> bool {
    table.get(kind).is_some_and(|names| names.iter().any(|name| name == property || name == "*"))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn the_tables_are_read_and_name_each_type_once() {
        let types: TypeTables = toml::from_str(include_str!("types.toml")).unwrap();
        let properties: PropertyTables = toml::from_str(include_str!("properties.toml")).unwrap();
        let word = |name: &str| {
            !name.is_empty() && name.bytes().all(|c| c.is_ascii_alphanumeric() || c == b'*')
        };
        let TypeTables { data, guarded, maybe, endpoint, needed, unused, revisions, stateless } =
            types;
        for table in [data, guarded, maybe, endpoint, needed, unused, revisions, stateless] {
            assert!(!table.is_empty());
            for (service, names) in table {
                let once: BTreeSet<&String> = names.iter().collect();
                assert!(word(&service) && names.iter().all(|name| word(name)), "{service}");
                assert_eq!(once.len(), names.len(), "{service}");
            }
        }
        let PropertyTables { off, replaces, routes, interrupts, in_place } = properties;
        let kinds = off.iter().map(|one| &one.kind).chain(replaces.iter().map(|one| &one.kind));
        for kind in kinds.chain(&routes).chain(interrupts.keys()).chain(in_place.keys()) {
            let parts: Vec<&str> = kind.split("::").collect();
            assert!(
                matches!(parts.as_slice(), ["AWS", service, name] if word(service) && word(name)),
                "{kind}"
            );
        }
    }
}
