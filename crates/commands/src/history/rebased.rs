//! Finds the commits in the middle of a rebased pull request. Nobody has reviewed the state that they leave.

use std::collections::BTreeSet;
use std::ops::Range;

use countersign_change::request::{are_diffs_of, is_plan_record, split_plan_path};
use countersign_project::trusted::Trusted;
use countersign_verify::change::Change;
use countersign_verify::records::CHANGE_FILE;

use super::{History, MAX_COMMITS, Step, combine};

impl History {
    /// The positions of the commits that are followed by more of their pull request.
    pub(crate) fn unfinished_commits(&self, rules: &Trusted) -> BTreeSet<usize> {
        let mut unfinished = BTreeSet::new();
        for at in 0..self.steps.len() {
            unfinished.extend(self.before_committed_change(at, rules).into_iter().flatten());
            if at + 1 < self.steps.len() && !unfinished.contains(&at) {
                unfinished.extend(at..self.end_by_records(at, rules).unwrap_or(at));
            }
        }
        unfinished
    }

    /// The last commit of the pull request that begins with a commit, by its entry or else by its ref.
    fn end_by_records(&self, at: usize, rules: &Trusted) -> Option<usize> {
        let mut merges = self.recorded_from(at, rules);
        // The pull requests of a batch must not wait for each other.
        let has_request = self.recorded_at(at).is_some_and(|merge| merge.entry.requests.len() == 1);
        merges.retain(|merge| has_request && merge.seen_at.is_some());
        merges.extend(self.unrecorded_from(at, rules));
        merges.first().map(|merge| *merge.range.end())
    }

    /// If a commit brings a `change.json`, the fewest commits before it that make its diffs.
    fn before_committed_change(&self, at: usize, rules: &Trusted) -> Option<Range<usize>> {
        let change = self
            .committed_change(self.steps.get(at).filter(|step| at > 0 && !step.is_merge)?, rules)?;
        let may_belong = |start: &usize| {
            *start == at || self.steps.get(*start).is_some_and(|step| !self.ends_request(step))
        };
        let mut starts = (0..=at).rev().take(MAX_COMMITS).take_while(may_belong);
        let start = starts.find(|start| {
            let (differences, _) = combine(self.slice(&(*start..=at)));
            are_diffs_of(&change.content().sources, differences, &self.tree, &rules.config)
        })?;
        Some(start..at)
    }

    fn committed_change(&self, step: &Step, rules: &Trusted) -> Option<Change> {
        step.differences.iter().find_map(|file| {
            split_plan_path(file.path.strip_prefix(self.tree.prefix())?)
                .filter(|(_, name)| *name == CHANGE_FILE)?;
            let blob = file.after.as_ref()?.id.clone()?;
            let mut read =
                self.tree.repository().blobs(&[blob], rules.config.limits.max_read_bytes()).ok()?;
            Change::parse(&read.pop()??).ok()
        })
    }

    fn ends_request(&self, step: &Step) -> bool {
        step.is_merge
            || step.differences.iter().any(|file| {
                file.after.is_some()
                    && file.path.contains("/approvals/")
                    && is_plan_record(self.tree.prefix(), &file.path)
            })
    }
}
