//! Reads what one waiting commit is about.

use std::collections::BTreeSet;

use countersign_change::request::{Authors, WorkTree, split_plan_path};
use countersign_manifest::document::edited_file;
use countersign_plan::Plan;
use countersign_project::git::{Difference, ObjectId};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::record::{Position, Waiting};
use super::surroundings::read_plan;

/// A waiting commit. Its paths and plans only choose what is tried; the gate decides.
pub(super) struct Step<'a> {
    pub(super) waiting: &'a Waiting,
    /// The step before it.
    pub(super) previous: &'a ObjectId,
    /// The plans whose folders it changes.
    pub(super) plans: BTreeSet<String>,
    /// The paths that it changes, and those that its plans are about: the last commit of a rebased
    /// request has only a signature.
    pub(super) paths: BTreeSet<String>,
    /// Who has edited what since the last published commit.
    pub(super) authors: Authors,
}

impl<'a> Step<'a> {
    /// `differences` are those from what is admitted to the commit.
    pub(super) fn read(
        waiting: &'a Waiting,
        previous: &'a ObjectId,
        differences: &[Difference],
        position: &Position,
        rules: &Trusted,
        tree: &WorkTree,
    ) -> Result<Self, WorkflowError> {
        let (repository, commit) = (tree.repository(), &waiting.commit);
        let own = repository.differences(previous, commit)?;
        let mut paths: BTreeSet<String> = own.into_iter().map(|one| one.path).collect();
        let inner = paths.iter().filter_map(|path| path.strip_prefix(tree.prefix()));
        let folders: BTreeSet<&str> =
            inner.filter_map(split_plan_path).map(|(name, _)| name).collect();
        let mut plans = BTreeSet::new();
        for name in folders {
            plans.extend(tree.plans_signed_in(commit, name)?);
        }
        if differences.iter().any(|difference| !paths.contains(&difference.path)) {
            for name in &plans {
                paths.extend(planned_paths(name, commit, rules, tree));
            }
        }
        paths.extend(waiting.accepted_rules.iter().cloned());
        let authors = Authors::of_merge(repository, &position.source, commit, rules)?;
        Ok(Self { waiting, previous, plans, paths, authors })
    }
}

/// The paths that a plan says it edits, from the repository root; none if it cannot be read.
pub(super) fn planned_paths(
    name: &str,
    commit: &ObjectId,
    rules: &Trusted,
    tree: &WorkTree,
) -> BTreeSet<String> {
    let files = read_plan(tree, commit, name, rules).ok();
    let Some(plan) = files.and_then(|files| Plan::open(files.bytes).ok()) else {
        return BTreeSet::new();
    };
    let (proposal, effect) = (&plan.document().proposal, &plan.document().effect);
    let mut paths: BTreeSet<String> = proposal.sources.iter().map(|one| one.path.clone()).collect();
    if effect.target.source_scope().is_some() {
        paths.extend(effect.changes.iter().filter_map(|change| edited_file::path_of(&change.id)));
    } else if let Some(folder) = effect.target.folder() {
        let folder = if folder == "." { String::new() } else { format!("{folder}/") };
        let files = effect.files().iter();
        paths.extend(files.map(|file| format!("{}{folder}{}", tree.prefix(), file.path)));
    }
    paths
}
