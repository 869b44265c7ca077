//! For each kind of target: do the changes of a plan match its proposal and its files?

pub mod cloudformation;
pub mod directory;
mod file_texts;
pub mod kubernetes;
pub mod opentofu;
pub mod source;

use std::fmt;

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::content::Content;
use countersign_manifest::document::effect::{Effect, Facts, TargetIdentity};
use countersign_manifest::document::proposal::Proposal;
use countersign_risk::objects::assessment::{Assessment, ChangeView};
use countersign_risk::objects::observed::{ObservedChange, RelatedObjects, UnparsedObjects};
use countersign_risk::objects::validate::{DeriveError, ValidatedChange};
use countersign_risk::objects::{class, waves};

pub use file_texts::{FileEditor, FileTexts, WrittenFile};

/// The check for this kind of target.
pub fn of(target: &TargetIdentity) -> &'static dyn Check {
    match target {
        TargetIdentity::Directory { .. } => &directory::Check,
        TargetIdentity::Kubernetes { .. } => &kubernetes::Check,
        TargetIdentity::Cloudformation { .. } => &cloudformation::Check,
        TargetIdentity::Opentofu { .. } => &opentofu::Check,
        TargetIdentity::Source { .. } => &source::Check,
    }
}

/// A proposal with everything that the target reported about it.
#[derive(Debug)]
pub struct Observed {
    /// What was requested.
    pub proposal: Proposal,
    /// The target, as identified now.
    pub target: TargetIdentity,
    /// One per object that an operation names.
    pub changes: Vec<ObservedChange>,
    /// The affected files, the stack or the root module.
    pub content: Content<FileTexts>,
    /// Id of the key that masks the secrets among the changes; empty if there are none.
    pub masking: String,
    /// All other objects that were read from the target.
    pub other_objects: RelatedObjects,
    /// Objects that are parsed on demand, when the facts of a change need them.
    pub related: Option<Box<dyn UnparsedObjects>>,
}

/// The fields of a plan from which, together with the changes, the rest is derived.
#[derive(Clone, Copy, Debug)]
pub struct CheckInput<'a> {
    /// What was requested.
    pub proposal: &'a Proposal,
    /// The target.
    pub target: &'a TargetIdentity,
    /// The files, the stack or the root module.
    pub content: &'a Content<FileTexts>,
}

/// Derives information from the bytes of a plan, for one kind of target. It is pure, and the same
/// code runs when a plan is created and when it is opened.
pub trait Check: fmt::Debug + Sync {
    /// Pairs changes with operations, validates each pair and derives its fields.
    ///
    /// # Errors
    /// [`DeriveError`] for a change that contradicts its operation.
    fn validate<'s>(
        &self,
        basis: CheckInput<'_>,
        changes: &'s [ObservedChange],
    ) -> Result<Vec<ValidatedChange<'s>>, DeriveError>;

    /// Returns the class, certainty and flags of each change, and the facts they are based on.
    /// The default is for Kubernetes objects.
    fn assess(
        &self,
        _input: CheckInput<'_>,
        cases: &[ChangeView<'_>],
        facts: Facts,
    ) -> (Facts, Vec<Assessment>) {
        let assessments = class::classify(cases, &facts);
        (facts, assessments)
    }

    /// The files that the changes produce, sorted by path.
    ///
    /// # Errors
    /// [`DeriveError`] if the file contents contradict the changes.
    fn files(
        &self,
        _target: &TargetIdentity,
        _changes: &[ValidatedChange<'_>],
        _files: FileTexts,
    ) -> Result<Vec<WrittenFile>, DeriveError> {
        Err(DeriveError::Target)
    }

    /// The order of execution. The default is for Kubernetes objects.
    ///
    /// # Errors
    /// [`DeriveError`] if no valid order exists.
    fn order(&self, changes: &[ValidatedChange<'_>]) -> Result<Vec<Vec<ResourceId>>, DeriveError> {
        let items: Vec<_> = changes.iter().map(ValidatedChange::wave_item).collect();
        Ok(waves::waves(&items)?)
    }

    /// Describes how the target itself differs between two plans.
    fn differences(&self, _planned: &Effect, _now: &Effect) -> Vec<String> {
        Vec::new()
    }

    /// A short description of the target.
    fn describe(&self, target: &TargetIdentity) -> Vec<DescriptionPart>;

    /// Whether the files of its plans are generated from the objects, and never written.
    fn has_built_files(&self, _target: &TargetIdentity) -> bool {
        false
    }

    /// Whether an apply writes each object itself, and not a file or a request to another program.
    fn writes_objects(&self) -> bool {
        false
    }

    /// The noun for one unit of writing, such as `file` or `object`.
    fn item_noun(&self) -> &'static str;

    /// How an applied plan of this target is reversed.
    fn undo(&self, _target: &TargetIdentity) -> Undo {
        Undo::REVERT_COMMIT
    }

    /// Describes what an apply waits for after writing an object of this kind, if anything.
    fn readiness(&self, _group: &str, _kind: &str) -> Option<&'static str> {
        None
    }
}

/// A part of a description.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DescriptionPart {
    /// Fixed text.
    Text(String),
    /// A user-supplied name.
    Name(String),
}

impl DescriptionPart {
    pub(crate) fn text(text: impl Into<String>) -> Self {
        Self::Text(text.into())
    }

    pub(crate) fn name(text: impl Into<String>) -> Self {
        Self::Name(text.into())
    }
}

/// How `plan --undo` reverses an applied plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Undo {
    /// Restore the previous contents of the files.
    RestoreFiles,
    /// Plan the inverse of each change.
    InvertChanges,
    /// The plan does not record the full previous state. Has a hint on what to do instead.
    Unsupported(&'static str),
}

impl Undo {
    /// For targets that are built from files in Git.
    pub const REVERT_COMMIT: Self = Self::Unsupported(
        "revert its commit on a new branch, then open a pull request or run `countersign plan --base BRANCH` with the protected branch",
    );
}
