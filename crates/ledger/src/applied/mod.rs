//! The record of what was last applied to a target: one entry for each object, file, stack or root
//! module. It has only what plans have, and so no secret value. Sets, releases, undo and drift
//! detection are based on it.

mod drift;
mod entry;
mod object;
mod signed;
mod update;

use std::collections::BTreeMap;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::exit_code::Code;
use countersign_project::workflow_error::WorkflowError;
use thiserror::Error;

pub use countersign_manifest::path::{FieldPath, differences};
pub use drift::{Drift, DriftKind, DriftedField, DriftedItem};
pub use entry::{AppliedModule, AppliedStack, Entry, MODULE_KEY, State};
pub use object::{AppliedObject, Group, SET_LABEL, WrittenObject};
pub use signed::Position;
pub use update::AppliedPlan;

/// Why a record cannot be used.
#[derive(Debug, Error)]
pub enum RecordError {
    /// An entry is malformed, or from a later version.
    #[error("the record of what was applied has an entry that this version cannot read")]
    Entry(#[from] serde_json::Error),
    /// It is not what an applier signed for this target.
    #[error("the record of what was applied cannot be verified: {0}")]
    Unverified(String),
    /// It cannot be signed.
    #[error("the record of what was applied cannot be signed: {0}")]
    Unsigned(String),
}

/// What was last applied to one target. Entries stay serialized until they are needed, which takes a
/// tenth of the memory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Record {
    entries: BTreeMap<String, String>,
}

impl Record {
    /// Whether nothing is recorded.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Whether it has an entry for this resource id or path.
    pub fn contains(&self, key: &str) -> bool {
        self.entries.contains_key(key)
    }

    /// Whether comparing it with a target needs the masking key.
    pub fn has_masks(&self) -> bool {
        self.entries.values().any(|text| text.contains(countersign_manifest::mask::PREFIX))
    }

    /// The entry for a resource id or path.
    ///
    /// # Errors
    /// [`RecordError::Entry`].
    pub fn get(&self, key: &str) -> Result<Option<Entry>, RecordError> {
        Ok(self.entries.get(key).map(|text| serde_json::from_str(text)).transpose()?)
    }

    /// All entries, sorted by key.
    pub fn entries(&self) -> impl Iterator<Item = Result<(&str, Entry), RecordError>> {
        self.entries.iter().map(|(key, text)| Ok((key.as_str(), serde_json::from_str(text)?)))
    }

    /// A record with only the entries whose key is `wanted`.
    #[must_use]
    pub fn filtered(&self, wanted: impl Fn(&str) -> bool) -> Self {
        let kept = self.entries.iter().filter(|(key, _)| wanted(key));
        Self { entries: kept.map(|(key, text)| (key.clone(), text.clone())).collect_map() }
    }

    /// Adds or replaces an entry.
    ///
    /// # Errors
    /// [`RecordError::Entry`].
    pub fn insert(&mut self, key: String, entry: &Entry) -> Result<(), RecordError> {
        self.entries.insert(key, serde_json::to_string(entry)?);
        Ok(())
    }
}

impl From<RecordError> for WorkflowError {
    fn from(error: RecordError) -> Self {
        Self::from_error(Code::LedgerUnusable, &error)
            .hint("use the version of Countersign that applies to this target")
    }
}
