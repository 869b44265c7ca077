//! Reads what one waiting commit is about.

use std::collections::{BTreeMap, BTreeSet};

use countersign_change::request::{Authors, RecordSet, Records, WorkTree, split_plan_path};
use countersign_core::document::ids::Label;
use countersign_plan::Plan;
use countersign_project::git::{Difference, ObjectId};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::record::Waiting;

/// A waiting commit. Its paths and plans only choose what is tried; the gate decides.
pub(super) struct Step<'a> {
    pub(super) waiting: &'a Waiting,
    /// The step before it.
    pub(super) previous: &'a ObjectId,
    /// The records of the commit, and those beside the branch. Plans are read from here.
    pub(super) with_records: RecordSet,
    /// Who has rejected a waiting pull request up to here, by the paths that it changes.
    pub(super) rejected: BTreeMap<String, Label>,
    /// The plans that it brings or signs.
    pub(super) plans: BTreeSet<String>,
    /// The paths that it changes, and those that its plans are about: the last commit of a rebased
    /// request has only a signature.
    pub(super) paths: BTreeSet<String>,
    /// Who has edited what since the last published commit.
    pub(super) authors: Authors,
    /// The same without the earlier edits of `paths` that are admitted; `None` if there are none.
    pub(super) own_authors: Option<Authors>,
}

impl Step<'_> {
    /// Those whose approvals do not count for a change of `paths` on top of what is admitted.
    pub(super) fn authors_of_part(&self) -> &Authors {
        self.own_authors.as_ref().unwrap_or(&self.authors)
    }
}

/// What the commits since the last one that can be published have had beside the branch.
#[derive(Default)]
pub(super) struct OpenRecords {
    pub(super) records: Records,
    /// See [`Step::rejected`].
    pub(super) rejected: BTreeMap<String, Label>,
}

impl OpenRecords {
    /// Adds those of a commit. Returns the directories of `plans/` that it brings or signs, without those
    /// of a rejected pull request.
    pub(super) fn add(
        &mut self,
        differences: &[Difference],
        brought: &[Records],
        rules: &Trusted,
        tree: &WorkTree,
    ) -> Result<BTreeSet<String>, WorkflowError> {
        let paths = differences.iter().map(|difference| &difference.path);
        let in_plans =
            paths.clone().filter_map(|path| split_plan_path(path.strip_prefix(tree.prefix())?));
        let mut committed: BTreeSet<&str> = in_plans.map(|(name, _)| name).collect();
        let mut beside = BTreeSet::new();
        for records in brought {
            if let Some((_, rejection)) = records.rejections(tree, rules)?.pop_first() {
                self.rejected
                    .extend(paths.clone().map(|path| (path.clone(), rejection.principal.clone())));
                committed.clear();
                continue;
            }
            // A later pull request may use the same names again.
            let names = records.plan_names();
            self.records = self
                .records
                .only(|path| split_plan_path(path).is_some_and(|(name, _)| !names.contains(name)));
            self.records.join(records);
            beside.extend(names);
        }
        Ok(committed.into_iter().chain(beside).map(str::to_owned).collect())
    }
}

/// The paths that a plan says it edits, from the repository root; none if it cannot be read.
pub(super) fn planned_paths(
    name: &str,
    records: &RecordSet,
    rules: &Trusted,
    tree: &WorkTree,
) -> BTreeSet<String> {
    let files = records.plan_files(name, rules).ok();
    let Some(plan) = files.and_then(|files| Plan::open(files.bytes).ok()) else {
        return BTreeSet::new();
    };
    let mut paths = plan.document().effect.text_paths(tree.prefix());
    paths.extend(plan.document().proposal.sources.iter().map(|edit| edit.path.clone()));
    paths
}
