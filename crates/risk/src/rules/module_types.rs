//! Whether a resource type stores data, by the built-in rule files or by its schema.

use crate::rules::RuleSet;
use crate::rules::format::Category;

/// What a resource type stores.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoredContent {
    /// Data that is deleted with the resource.
    Data,
    /// Nothing.
    Nothing,
    /// No rule file has its category.
    Unknown,
}

/// Looks up what a type stores.
pub fn stored_content(kind: &str) -> StoredContent {
    match RuleSet::builtin().category(kind).map(Category::is_stateful) {
        Some(true) => StoredContent::Data,
        Some(false) => StoredContent::Nothing,
        None => StoredContent::Unknown,
    }
}

/// Whether a type is known to store data.
pub(crate) fn is_stateful(kind: &str) -> bool {
    stored_content(kind) == StoredContent::Data
}

/// Whether this attribute occurs only in types that store data.
pub fn indicates_data(name: &str) -> bool {
    matches!(
        name,
        "backup_retention_period"
            | "deletion_policy"
            | "deletion_protection"
            | "deletion_protection_enabled"
            | "final_snapshot_identifier"
            | "force_destroy"
            | "skip_final_snapshot"
    )
}
