//! Proposes which commits are one merge, for the audit and the publisher. Git does not mark where a
//! rebased pull request begins, so that is known only from the applier's entry, or else from its diffs.
//!
//! A proposal is not trusted. A wrong one can make a good change fail, but the gate judges every range.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use countersign_change::request::{Records, is_plan_record, owners};
use countersign_core::instant::Instant;
use countersign_project::trusted::Trusted;

use super::{History, MAX_COMMITS, Step, combine};

/// How many commits are proposed as the last of a rebased pull request with committed records.
const MAX_ENDS: usize = 8;

/// Commits that may have been merged together.
pub(crate) struct Merge {
    pub(crate) range: RangeInclusive<usize>,
    /// Their records beside the branch.
    pub(crate) records: Records,
    /// When an applier saw them as one merge; `None` unless it has signed that.
    pub(crate) seen_at: Option<Instant>,
}

impl Merge {
    /// Commits that have no records but those which they commit.
    pub(crate) fn of_commits(range: RangeInclusive<usize>) -> Self {
        Self { range, records: Records::default(), seen_at: None }
    }
}

impl History {
    /// The merges from a commit on that have records beside the branch, the likeliest first. `rules` are
    /// those before the commit.
    pub(crate) fn merges_beside(&self, at: usize, rules: &Trusted) -> Vec<Merge> {
        let mut merges = self.recorded_from(at, rules);
        // A signed entry decides, because its records may have a rejection.
        if merges.iter().any(|merge| merge.seen_at.is_some()) {
            merges.retain(|merge| merge.seen_at.is_some());
            return merges;
        }
        if !rules.config.keeps_records_in_refs() {
            return Vec::new();
        }
        merges.retain(|merge| self.hides_nothing(&merge.range, rules));
        let mut unrecorded = self.unrecorded_from(at, rules);
        unrecorded.retain(|merge| {
            self.hides_nothing(&merge.range, rules)
                || self.runs_in(merge, rules).contains(&merge.range)
        });
        merges.extend(unrecorded);
        merges
    }

    /// The merges of several commits from a commit on that have no records but committed ones, the
    /// shortest first. The last commit brings a signature, or `ends_push` knows it from a receipt.
    pub(crate) fn committed_merges(
        &self,
        at: usize,
        rules: &Trusted,
        ends_push: impl Fn(&Step) -> bool,
    ) -> Vec<Merge> {
        let can_end = |end: &usize| {
            let steps = self.slice(&(at..=*end));
            steps.last().is_some_and(|last| {
                ends_push(last)
                    || (self.brings_decision(last) && steps.iter().all(|step| !step.is_merge))
            })
        };
        let ends = (at + 1..self.steps.len()).take(MAX_COMMITS).filter(can_end).take(MAX_ENDS);
        let may_be_together = |end: &usize| {
            let follows_own_run = |run_end: usize| {
                self.start_of_committed_change(run_end, rules) == Some(at)
                    && self.hides_nothing(&(run_end + 1..=*end), rules)
            };
            self.hides_nothing(&(at..=*end), rules) || (at + 1..=*end).any(follows_own_run)
        };
        ends.take_while(may_be_together).map(|end| Merge::of_commits(at..=end)).collect()
    }

    /// The positions of the commits that are followed by more of their pull request. Nobody has reviewed
    /// the state that they leave.
    pub(crate) fn unfinished_commits(&self, rules: &Trusted) -> BTreeSet<usize> {
        let mut unfinished = BTreeSet::new();
        for at in 0..self.steps.len() {
            unfinished.extend(self.start_of_committed_change(at, rules).unwrap_or(at)..at);
            if at + 1 == self.steps.len() || unfinished.contains(&at) {
                continue;
            }
            let signed =
                self.recorded_from(at, rules).into_iter().find(|merge| merge.seen_at.is_some());
            let requests = self.recorded_at(at).map_or(0, |merge| merge.entry.requests.len());
            match signed {
                Some(merge) if requests == 1 => unfinished.extend(at..*merge.range.end()),
                // The pull requests of a batch must not wait for each other.
                Some(batch) if requests > 1 => {
                    for run in self.runs_in(&batch, rules) {
                        unfinished.extend(*run.start()..*run.end());
                    }
                }
                Some(_) | None => {
                    if let Some(merge) = self.unrecorded_from(at, rules).first() {
                        unfinished.extend(at..*merge.range.end());
                    }
                }
            }
        }
        unfinished
    }

    /// For each commit, the newest records of each merge that it may be a part of. Entries are only hints
    /// here, whoever has signed them.
    pub(crate) fn newest_records(&self, rules: &Trusted) -> Vec<Vec<Records>> {
        let mut all = vec![Vec::new(); self.steps.len()];
        for at in 0..self.steps.len() {
            let mut merges = self.unrecorded_from(at, rules);
            if let Some(recorded) = self.recorded_at(at) {
                let records = self.records.with_late_decisions(recorded);
                merges.push(Merge { records, ..Merge::of_commits(at..=at) });
            }
            for Merge { range, records, .. } in merges {
                for of_commit in all.get_mut(range).unwrap_or_default() {
                    of_commit.push(records.clone());
                }
            }
        }
        all
    }

    /// Whether no commit takes back what another has changed. Judging them together would hide that.
    ///
    /// A pull request may take back an edit of its own all the same. Unlike a push and its revert, those
    /// commits are in the run that its diffs need.
    fn hides_nothing(&self, range: &RangeInclusive<usize>, rules: &Trusted) -> bool {
        let (config, prefix) = (&rules.config, self.tree.prefix());
        // A build can read a file that is listed as not deployed.
        let has_builds = config
            .all_targets()
            .any(|(.., target)| target.folder().is_none() && target.source_folder().is_some());
        let matters = |path: &String| {
            let is_owned =
                path.strip_prefix(prefix).is_some_and(|path| !owners(config, path).is_empty());
            let needs_signature =
                has_builds || (config.sign_sources && !config.not_deployed.matches(path, false));
            !is_plan_record(prefix, path)
                && (needs_signature || is_owned || self.tree.is_rule(path, config))
        };
        let (_, reverted) = combine(self.slice(range));
        !reverted.iter().any(matters)
    }
}
