//! Finds what is merged and not applied although the records branch has no plan of it.

use std::collections::BTreeSet;

use countersign_change::request::{ChangeSet, Records, RequestRef, owners};
use countersign_project::git::ObjectId;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::outcome::parse_target;
use super::{Merge, MergeOutcome, ProtectedBranch, TargetOutcome};

/// How many commits after the newest recorded merge are compared with the refs.
const MAX_UNRECORDED_COMMITS: usize = 20;

impl ProtectedBranch {
    /// The newest merges up to `head` whose job has not run, each with the records in its refs. Without
    /// the Git host's API, each commit counts as a merge.
    pub(super) fn unrecorded_merges(
        &self,
        head: &ObjectId,
        trusted: &Trusted,
    ) -> Result<Vec<(Merge, Records)>, WorkflowError> {
        if !trusted.config.keeps_records_in_refs() || self.recorded.ending_at(head).is_some() {
            return Ok(Vec::new());
        }
        let (tree, repository) = (&self.tree, self.tree.repository());
        let mut open = RequestRef::all(tree)?;
        open.retain(|request| self.recorded.of_request(request).is_none());
        let mut open = RequestRef::with_diffs(tree, open);
        // A ref without diffs has only the signatures of committed plans, which are listed anyway.
        open.retain(|(_, diffs)| !diffs.is_empty());

        let mut merges = Vec::new();
        let mut last = head.clone();
        for _ in 0..MAX_UNRECORDED_COMMITS {
            if open.is_empty() || self.recorded.ending_at(&last).is_some() {
                break;
            }
            let Some(base) = repository.resolve_revision(&format!("{last}^"))? else { break };
            let differences = repository.differences(&base, &last)?;
            for request in RequestRef::matching_among(tree, &differences, open.clone(), trusted)? {
                open.retain(|(other, _)| other.id != request.id);
                let requests = BTreeSet::from([request.id.as_str().to_owned()]);
                let merge = Merge { base: Some(base.clone()), last: last.clone(), requests };
                merges.push((merge, request.records));
            }
            last = base;
        }
        merges.reverse();
        Ok(merges)
    }

    /// The clusters that a merge may change without a signed plan, as `ENVIRONMENT/TARGET`. Nothing is
    /// rendered for this.
    pub(super) fn clusters_reached_by(
        &self,
        merge: &Merge,
        trusted: &Trusted,
    ) -> Result<Vec<String>, WorkflowError> {
        let config = &trusted.config;
        let may_pass = !trusted.standing.is_empty() || config.passes_unsigned_changes();
        let Some(base) = merge.base.as_ref().filter(|_| may_pass) else { return Ok(Vec::new()) };
        let changes = ChangeSet::between(&self.tree, base, &merge.last, trusted)?;
        let mut reached = BTreeSet::from_iter(changes.not_built.iter().cloned());
        for file in &changes.files {
            reached.extend(owners(config, &file.path).iter().map(|owner| owner.target()));
        }
        reached.retain(|(environment, name)| {
            config.target(environment, name).is_ok_and(|target| target.as_cluster().is_some())
        });
        Ok(reached.iter().map(|(environment, name)| format!("{environment}/{name}")).collect())
    }

    /// The plans that the job of a merge has made for an auto-approval rule or `sign-from`,
    /// and has not applied. None are left once later merges have edited all of its files again.
    pub(super) fn unapplied_plans_of_job(
        &self,
        request: &RequestRef,
        merge: &Merge,
    ) -> Result<Vec<TargetOutcome>, WorkflowError> {
        let mut targets = self.noted_targets(request, merge);
        targets.retain(|target| target.is_made_by_job && target.is_open());
        let Some(base) = merge.base.as_ref().filter(|_| !targets.is_empty()) else {
            return Ok(Vec::new());
        };
        let repository = self.tree.repository();
        let later = repository.differences(&merge.last, &self.tip)?;
        let own = repository.differences(base, &merge.last)?;
        if own.iter().all(|file| later.iter().any(|other| other.path == file.path)) {
            return Ok(Vec::new());
        }
        Ok(targets)
    }

    /// The root modules and stacks for which the job of a merge has found no plan, until their edits are reverted
    /// or a later merge has planned them.
    pub(super) fn targets_without_plan(
        &self,
        request: &RequestRef,
        merge: &Merge,
        trusted: &Trusted,
    ) -> Result<Vec<String>, WorkflowError> {
        let mut noted = self.noted_targets(request, merge);
        noted.retain(TargetOutcome::lacks_plan);
        let Some(base) = merge.base.as_ref().filter(|_| !noted.is_empty()) else {
            return Ok(Vec::new());
        };
        let still_edited = ChangeSet::between(&self.tree, base, &self.tip, trusted)?.modules;
        let later = ChangeSet::between(&self.tree, &merge.last, &self.tip, trusted)?;
        let mut left = Vec::new();
        for TargetOutcome { target, .. } in noted {
            if let Some(name) = parse_target(&target)
                && still_edited.iter().any(|module| module.text.name() == name)
                && self.later_plans(&name, merge, &later, trusted)?.is_empty()
            {
                left.push(target);
            }
        }
        Ok(left)
    }

    fn noted_targets(&self, request: &RequestRef, merge: &Merge) -> Vec<TargetOutcome> {
        let outcome = MergeOutcome::read(request, &self.tree);
        let outcome = outcome.filter(|outcome| outcome.commit == merge.last.as_str());
        outcome.map(|outcome| outcome.targets).unwrap_or_default()
    }
}
