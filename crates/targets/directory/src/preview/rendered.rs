//! Manifests that Kustomize or Helm have built, one object per file. They exist only in memory, and
//! are never changed, because the deployment tool builds the sources again.

use std::borrow::Cow;
use std::sync::Arc;

use countersign_core::document::ids::Digest;
use countersign_core::error_chain;
use countersign_gate::observe::{DriftInput, ObserveError, Preview, TargetError};
use countersign_ledger::applied::{Drift, State};
use countersign_manifest::document::effect::{FileChange, Renderer};
use countersign_manifest::document::proposal::Proposal;
use countersign_plan::built::marks::{with_marks_of, without_marks};
use countersign_plan::built::records::{is_unbinding, is_unbinding_path};
use countersign_plan::check::Observed;
use countersign_project::config::{DirectoryTarget, Limits};
use countersign_project::secrets::manifest_files;
use countersign_render::{BUILD_INPUTS_FILE, Manifests, without_duplicate_keys};
use countersign_target::Inspect;
use countersign_target::evidence::findings::Coverage;
use countersign_target::evidence::{FactSet, Inventory, ObjectQuery, Question, ReadFailure};
use thiserror::Error;

use super::evidence::{gather, inventory};
use super::{Tree, applied, observe_edits};

/// A directory target whose manifests are rendered from sources.
#[derive(Debug)]
pub struct RenderedDirectory<'a> {
    /// The rendered output.
    pub built: Arc<Manifests>,
    /// The target, from the trusted configuration.
    pub target: &'a DirectoryTarget,
    /// Limits on reading.
    pub limits: &'a Limits,
    /// Whether an apply follows, which requires the edits to be merged.
    pub executes: bool,
}

/// Why rendered manifests cannot be planned or applied.
#[derive(Debug, Error)]
pub enum RenderedDirectoryError {
    /// An operation tries to change a rendered object directly.
    #[error("its manifests are rendered by {}, so no operation can change them", .0.name())]
    Operation(Renderer),
    /// The sources do not contain the planned edits.
    #[error("{0} is not rendered as planned: the edits are not in this checkout")]
    NotMerged(String),
}

impl TargetError for RenderedDirectoryError {
    fn lines(&self) -> Vec<String> {
        vec![error_chain::to_line(self)]
    }

    fn hint(&self) -> &'static str {
        match self {
            Self::Operation(_) => "edit what they are rendered from, then run `countersign plan`",
            Self::NotMerged(_) => {
                "merge the pull request first, and apply from the branch that has it"
            }
        }
    }

    fn is_state_conflict(&self) -> bool {
        matches!(self, Self::NotMerged(_))
    }

    fn is_operation_error(&self) -> bool {
        matches!(self, Self::Operation(_))
    }
}

impl RenderedDirectory<'_> {
    /// Whether a built file has its planned new contents.
    pub fn is_merged(&self, file: &FileChange) -> bool {
        let merged = FileChange { before: file.after.clone(), ..file.clone() };
        self.is_expected(&merged, false)
    }

    /// Whether a built file has its old contents or, with `may_be_changed`, its new ones.
    pub fn is_expected(&self, file: &FileChange, may_be_changed: bool) -> bool {
        is_unbinding(file)
            || [&file.before, &file.after].into_iter().any(|planned| {
                let built = self.comparable_text(&file.path, planned.as_deref());
                manifest_files::is_expected(
                    file,
                    built.as_deref().map(str::as_bytes),
                    may_be_changed,
                )
            })
    }

    /// A built file, in the form in which it can equal the text of a plan.
    fn comparable_text(&self, path: &str, planned: Option<&str>) -> Option<Cow<'_, str>> {
        let built = self.built.files.get(path)?;
        if let Some(planned) = planned.filter(|planned| planned != built)
            && let Some(resolved) = without_duplicate_keys(built)
            && without_duplicate_keys(planned).is_none()
        {
            return Some(resolved.into());
        }
        let has_marks = self.target.render.is_some_and(|renderer| renderer.is_controller());
        Some(with_marks_of(built, planned.filter(|_| has_marks).unwrap_or_default()))
    }

    /// A built file, in the form in which it can equal what the ledger has of it.
    fn text_for_record(&self, path: &str, applied: Option<State>) -> Option<String> {
        if let Some(State::SecretFile(digest)) = applied
            && let Some(text) = without_marks(self.built.files.get(path)?)
            && Digest::of(text.as_bytes()) == digest
        {
            return Some(text);
        }
        let planned = if let Some(State::File(text)) = applied { text } else { None };
        self.comparable_text(path, planned.as_deref()).map(Cow::into_owned)
    }

    /// The built files as they were before `edits`.
    fn tree_without(&self, edits: &[FileChange]) -> Result<Tree, ObserveError> {
        Ok(Tree::from_built(&self.built.files, self.target, self.limits, edits)?)
    }
}

impl Preview for RenderedDirectory<'_> {
    fn identify(&self) -> Result<(), ObserveError> {
        Ok(())
    }

    fn observe(&self, _: Proposal) -> Result<Observed, ObserveError> {
        Err(RenderedDirectoryError::Operation(self.target.render.unwrap_or(Renderer::Kustomize))
            .into())
    }

    fn observe_edits(
        &self,
        proposal: Proposal,
        edits: Vec<FileChange>,
    ) -> Result<Observed, ObserveError> {
        if self.executes
            && let Some(file) = edits.iter().find(|file| !self.is_merged(file))
        {
            return Err(RenderedDirectoryError::NotMerged(file.path.clone()).into());
        }
        let tree = self.tree_without(&edits)?;
        Ok(observe_edits(proposal, edits, self.target, tree)?)
    }

    fn unexpected_files(
        &self,
        files: &[FileChange],
        may_be_changed: bool,
    ) -> Result<Vec<String>, ObserveError> {
        let unexpected = files.iter().filter(|file| !self.is_expected(file, may_be_changed));
        Ok(unexpected.map(|file| file.path.clone()).collect())
    }

    fn file_text(&self, path: &str) -> Option<String> {
        self.built.files.get(path).cloned()
    }

    fn drift(&self, input: DriftInput<'_>) -> Result<Drift, ObserveError> {
        let read = |path: &str| {
            // `compare_files` has read this entry already, and reports a damaged one.
            let state = input.record.get(path).ok().flatten().map(|entry| entry.state);
            Ok(self.text_for_record(path, state).map(String::into_bytes))
        };
        let mut drift = applied::compare_files(self.target, input.record, read)?;
        // A plan has this record only if no object changes, so later plans leave it behind.
        drift.items.retain(|item| item.key != BUILD_INPUTS_FILE && !is_unbinding_path(&item.key));
        Ok(drift)
    }

    fn resumes_by_object(&self) -> bool {
        false
    }
}

impl Inspect for RenderedDirectory<'_> {
    fn evidence(&self, question: &Question) -> Result<FactSet, ObserveError> {
        let coverage = if self.built.unrendered.is_empty() {
            Coverage::Declared
        } else {
            Coverage::PartlyRendered
        };
        Ok(gather(question, self.objects(&ObjectQuery::default())?, &coverage))
    }

    fn objects(&self, query: &ObjectQuery) -> Result<Inventory, ObserveError> {
        let mut found = inventory(query, self.tree_without(&[])?, self.target);
        found.unread.extend(self.built.unrendered.iter().map(|(application, reason)| {
            ReadFailure {
                what: application.clone(),
                because: format!("not all of its objects were rendered: {reason}"),
            }
        }));
        Ok(found)
    }
}
