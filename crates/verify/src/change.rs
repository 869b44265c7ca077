//! `change.json`: the one document that an approver signs for a pull request.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::canonical::{self, CanonicalError};
use countersign_core::document::class::Class;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::source_edit::{SourceContent, SourceEdit};
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::records::API_VERSION;

/// The name of a change, and of its directory in `plans/`, ends with this.
pub const NAME_SUFFIX: &str = "-change";
/// The `kind` of the document.
const KIND: &str = "Change";
/// Canonical JSON sorts members, so every change begins like this, and no plan does.
const FIRST_BYTES: &[u8] = br#"{"apiVersion":"countersign/v1","change":"#;

/// Why bytes are no valid `change.json`.
#[derive(Debug, Error)]
pub enum ChangeError {
    /// Not canonical JSON, or an unknown, missing or malformed member.
    #[error("change.json cannot be read")]
    Read(#[from] CanonicalError),
    /// Another version or kind, or a second way to write the same content.
    #[error("change.json is not in the form that Countersign writes")]
    Form,
    /// Its name would not be found.
    #[error("the name of a change must end with {NAME_SUFFIX}")]
    Name,
    /// Its sources are not sorted by path, or one of them is only a reference.
    #[error("change.json must have its diffs written out, in the order of their paths")]
    Sources,
    /// It would count in an environment for which the approver is shown nothing.
    #[error("change.json names environment {0}, and has neither a plan nor a path for it")]
    IdleEnvironment(Label),
    /// It would select a lower quorum than its content needs.
    #[error("change.json lacks environment {0}, or gives it too low a class")]
    Class(Label),
    /// An environment names a path without a diff.
    #[error("change.json has no diff of {0}")]
    NoDiff(String),
}

/// What a pull request changes. It has no timestamps, so the same change gives the same bytes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ChangeContent {
    /// The project's name.
    pub project: Label,
    /// The project's directory with a final `/`; empty for the root of the repository.
    pub directory: String,
    /// The name of the change's directory in `plans/`.
    pub name: Label,
    /// Who asked for it, if that is known.
    pub requested_by: Option<Label>,
    /// The environments in which an approval of it counts.
    pub environments: BTreeMap<Label, EnvironmentEntry>,
    /// The plans that an approval of it approves, by their names.
    pub plans: BTreeMap<Label, PlanEntry>,
    /// The diff of every changed path, sorted by path.
    pub sources: Vec<SourceEdit>,
}

/// What a change is for one environment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct EnvironmentEntry {
    /// Selects the quorum. It is at least `mutating`, and at least that of each plan.
    pub class: Class,
    /// The paths that the environment signs, and that none of its plans shows.
    pub other_paths: BTreeSet<String>,
}

/// One plan of a change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct PlanEntry {
    /// The environment whose quorum decides about it.
    pub environment: Label,
    /// What it changes.
    pub target: Label,
    /// The digest of its `plan.json`.
    pub digest: Digest,
    /// The class that selects its quorum.
    pub class: Class,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Written {
    api_version: String,
    kind: String,
    change: ChangeContent,
}

/// A valid `change.json`, with its exact bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    content: ChangeContent,
    bytes: Vec<u8>,
    digest: Digest,
}

impl Change {
    /// Whether bytes are meant as a change, and not as a plan.
    pub fn is_meant(bytes: &[u8]) -> bool {
        bytes.starts_with(FIRST_BYTES)
    }

    /// Validates a change, and gives it its bytes.
    ///
    /// # Errors
    /// [`ChangeError`].
    pub fn new(content: ChangeContent) -> Result<Self, ChangeError> {
        content.validate()?;
        let written =
            Written { api_version: API_VERSION.to_owned(), kind: KIND.to_owned(), change: content };
        let bytes = canonical::to_bytes(&written)?;
        Ok(Self { content: written.change, digest: Digest::of(&bytes), bytes })
    }

    /// Accepts exactly the bytes that [`Change::new`] writes.
    ///
    /// # Errors
    /// [`ChangeError`].
    pub fn parse(bytes: &[u8]) -> Result<Self, ChangeError> {
        let written: Written = canonical::read(bytes)?;
        let change = Self::new(written.change)?;
        if change.bytes == bytes { Ok(change) } else { Err(ChangeError::Form) }
    }

    /// What it says.
    pub fn content(&self) -> &ChangeContent {
        &self.content
    }

    /// The bytes of `change.json`.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// What an approval signs.
    pub fn digest(&self) -> Digest {
        self.digest
    }

    /// Whether it lists a plan for this environment.
    pub fn has_plan(&self, plan: Digest, environment: &Label) -> bool {
        let mut entries = self.content.plans.values();
        entries.any(|entry| entry.digest == plan && entry.environment == *environment)
    }

    /// The environments that sign paths which none of their plans shows.
    pub fn environments_with_other_paths(&self) -> impl Iterator<Item = &Label> {
        let entries = self.content.environments.iter();
        entries.filter(|(_, entry)| !entry.other_paths.is_empty()).map(|(name, _)| name)
    }

    /// Whether there is such an environment. If not, the plans show all that the change does.
    pub fn has_other_paths(&self) -> bool {
        self.environments_with_other_paths().next().is_some()
    }

    /// The diffs of one path. There are several if plans that were made apart edit the same file.
    pub fn edits_of(&self, path: &str) -> &[SourceEdit] {
        self.content.edits_of(path)
    }
}

impl ChangeContent {
    fn edits_of(&self, path: &str) -> &[SourceEdit] {
        let start = self.sources.partition_point(|edit| edit.path.as_str() < path);
        let end = self.sources.partition_point(|edit| edit.path.as_str() <= path);
        self.sources.get(start..end).unwrap_or_default()
    }

    fn validate(&self) -> Result<(), ChangeError> {
        if !self.name.as_str().ends_with(NAME_SUFFIX) {
            return Err(ChangeError::Name);
        }
        let has_reference =
            self.sources.iter().any(|edit| matches!(edit.content, SourceContent::InChange(_)));
        if has_reference || !self.sources.is_sorted_by_key(|edit| &edit.path) {
            return Err(ChangeError::Sources);
        }
        for plan in self.plans.values() {
            let entry = self.environments.get(&plan.environment);
            if entry.is_none_or(|entry| entry.class < plan.class) {
                return Err(ChangeError::Class(plan.environment.clone()));
            }
        }
        for (environment, EnvironmentEntry { class, other_paths }) in &self.environments {
            // That no object is known to change does not make an edit as harmless as a comment.
            if *class < Class::Mutating {
                return Err(ChangeError::Class(environment.clone()));
            }
            let has_plan = self.plans.values().any(|plan| plan.environment == *environment);
            if !has_plan && other_paths.is_empty() {
                return Err(ChangeError::IdleEnvironment(environment.clone()));
            }
            if let Some(path) = other_paths.iter().find(|path| self.edits_of(path).is_empty()) {
                return Err(ChangeError::NoDiff(path.clone()));
            }
        }
        Ok(())
    }
}
