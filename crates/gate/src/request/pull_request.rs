//! Reads a pull request from Git, for its check and for the people who sign it.

use std::collections::BTreeMap;

use countersign_change::request::{
    Authors, ChangeSet, LapsedRejection, Records, RequestError, WorkTree, editors, merge_result,
};
use countersign_core::document::statement::Approval;
use countersign_core::trust::quorum::Editors;
use countersign_project::git::ObjectId;
use countersign_project::trusted::Trusted;

use super::check::Stage;

/// A pull request as its merge has it, wherever its records are kept. Nothing of it is built yet.
#[derive(Debug)]
pub struct Request {
    /// What it changes, with its plans and their decisions.
    pub changes: ChangeSet,
    /// The rejections of the whole pull request in its ref, by their paths in the project.
    pub rejections: BTreeMap<String, Approval>,
    /// Those that no longer count. They leave the decision to people who have seen them.
    pub lapsed_rejections: Vec<LapsedRejection>,
    authors: Authors,
}

impl Request {
    /// Reads what `head` brings to `base`, with the records `beside` its branch.
    ///
    /// # Errors
    /// The two commits cannot be merged, or Git fails.
    pub fn read(
        tree: &WorkTree,
        base: &ObjectId,
        head: &ObjectId,
        stage: Stage,
        beside: &Records,
        trusted: &Trusted,
    ) -> Result<Self, RequestError> {
        let repository = tree.repository();
        if !repository.contains(base)? {
            return Err(RequestError::NoBase(base.to_string()));
        }
        let merged = match stage {
            Stage::Open | Stage::Queued => merge_result(repository, base, head.clone())?,
            Stage::Merged => head.clone(),
        };
        let changes =
            ChangeSet::between(tree, base, &merged, trusted)?.with_records(tree, beside)?;
        let authors = match stage {
            Stage::Open => Authors::of_request(repository, base, head, trusted)?,
            Stage::Queued | Stage::Merged => Authors::of_merge(repository, base, head, trusted)?,
        };
        Ok(Self {
            changes,
            rejections: beside.rejections(tree, trusted)?,
            lapsed_rejections: beside.lapsed_rejections(tree, trusted)?,
            authors,
        })
    }

    /// The people who made the edits that a plan is about. They do not count as its approvers.
    pub fn editors_of(&self, plan: &[u8], trusted: &Trusted) -> Editors {
        let paths = self.changes.paths_of_plan(plan, &trusted.config);
        editors(&self.authors, |path| paths.contains(path))
    }
}
