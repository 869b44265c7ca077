//! A folder of the project as a target.

use std::borrow::Cow;
use std::path::Path;

use countersign_gate::observe::{DriftInput, ObserveError, PendingObservation, Preview};
use countersign_ledger::applied::Drift;
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::document::proposal::Proposal;
use countersign_plan::check::Observed;
use countersign_project::config::{DirectoryTarget, Limits};
use countersign_project::files;
use countersign_target::Inspect;
use countersign_target::evidence::findings::Coverage;
use countersign_target::evidence::{FactSet, Inventory, ObjectQuery, Question};

use super::evidence::{gather, inventory};
use super::{Tree, drifted_files, observe_edits, observe_tree};

/// A folder of manifests in the project.
#[derive(Clone, Debug)]
pub struct Directory<'a> {
    /// The project root.
    pub project: &'a Path,
    /// The target, from the trusted configuration.
    pub target: Cow<'a, DirectoryTarget>,
    /// Limits on reading.
    pub limits: &'a Limits,
}

impl Preview for Directory<'_> {
    /// A folder has no identity to verify.
    fn identify(&self) -> Result<(), ObserveError> {
        Ok(())
    }

    fn observe(&self, proposal: Proposal) -> Result<Observed, ObserveError> {
        self.observe_again(&[], false)(proposal)
    }

    fn observe_again<'a>(&'a self, files: &[FileChange], resumes: bool) -> PendingObservation<'a> {
        let tree = Tree::read_before(self.project, &self.target, self.limits, (files, resumes));
        Box::new(|proposal| Ok(observe_tree(proposal, &self.target, tree?)?))
    }

    fn observe_edits(
        &self,
        proposal: Proposal,
        edits: Vec<FileChange>,
    ) -> Result<Observed, ObserveError> {
        let tree = Tree::read_without_edits(self.project, &self.target, self.limits, &edits)?;
        Ok(observe_edits(proposal, edits, &self.target, tree)?)
    }

    fn unexpected_files(
        &self,
        files: &[FileChange],
        may_be_changed: bool,
    ) -> Result<Vec<String>, ObserveError> {
        Ok(drifted_files(self.project, &self.target, (files, may_be_changed))?)
    }

    fn file_text(&self, path: &str) -> Option<String> {
        let root = files::open_folder(self.project).ok()?.folder(self.target.path.as_str()).ok()?;
        String::from_utf8(root.read_below(path, self.limits.max_read_bytes()).ok()??).ok()
    }

    fn drift(&self, input: DriftInput<'_>) -> Result<Drift, ObserveError> {
        super::applied::compare(self, input.record)
    }

    fn resumes_by_object(&self) -> bool {
        false
    }
}

impl Inspect for Directory<'_> {
    fn evidence(&self, question: &Question) -> Result<FactSet, ObserveError> {
        Ok(gather(question, self.objects(&ObjectQuery::default())?, &Coverage::Declared))
    }

    fn objects(&self, query: &ObjectQuery) -> Result<Inventory, ObserveError> {
        Ok(inventory(query, Tree::read(self.project, &self.target, self.limits)?, &self.target))
    }
}
