//! Finds the plans that later merges have brought for the same target.

use countersign_change::request::{ChangeSet, Records, RequestRef, TargetName};
use countersign_plan::Plan;
use countersign_project::files::line_endings::crlf_to_lf;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_verify::records::PLAN_FILE;

use super::{Merge, ProtectedBranch};
use crate::ledger::selection::LedgerSelection;

impl ProtectedBranch {
    /// The plans of a target that are committed, recorded or still in their refs. `later` is
    /// all that the branch has changed since `merge`.
    pub(super) fn later_plans(
        &self,
        name: &TargetName,
        merge: &Merge,
        later: &ChangeSet,
        trusted: &Trusted,
    ) -> Result<Vec<Plan>, WorkflowError> {
        let tree = &self.tree;
        let is_new = |path: &str| {
            later.differences.iter().any(|file| file.path.strip_prefix(tree.prefix()) == Some(path))
        };
        let mut records = Records::at(tree, &self.tip)?.only(is_new);
        let commits = tree.repository().first_parents_after(&merge.last, &self.tip)?;
        for recorded in self.recorded.all() {
            if commits.iter().any(|commit| commit.as_str() == recorded.entry.last) {
                records.join(&recorded.records);
            }
        }
        // The job of a later merge may not have run yet.
        for request in RequestRef::matching(tree, &later.differences, &self.recorded, trusted)? {
            records.join(&request.records);
        }

        let mut plans = Vec::new();
        for bytes in records.only(|path| path.ends_with(PLAN_FILE)).read(tree)?.into_values() {
            let LedgerSelection { env, target } = LedgerSelection::for_plan(&bytes);
            if env.zip(target).as_ref() == Some(name)
                && let Ok(plan) = Plan::open(crlf_to_lf(bytes))
                && plan.document().effect.target.source_scope().is_none()
            {
                plans.push(plan);
            }
        }
        Ok(plans)
    }
}
