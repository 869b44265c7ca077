//! Divides the commits into merges. Git does not mark where a rebased pull request begins, so that is
//! known only from the applier's entry, or else from the diffs in a ref.

use std::collections::HashMap;
use std::ops::RangeInclusive;

use countersign_change::request::{
    RecordedMerge, RecordedMerges, Records, RequestRef, is_plan_record, split_plan_path,
};
use countersign_core::document::source_edit::SourceEdit;
use countersign_core::instant::Instant;
use countersign_project::trusted::Trusted;
use countersign_verify::beside::MergeEntry;

use super::{History, MAX_COMMITS, Step, combine};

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

/// A commit of the records branch, by its position there, and the commits that its entry claims.
#[derive(Clone)]
pub(super) struct PlacedEntry {
    position: usize,
    range: RangeInclusive<usize>,
}

pub(super) fn place_entries(steps: &[Step], recorded: &RecordedMerges) -> Vec<Vec<PlacedEntry>> {
    let positions: HashMap<&str, usize> =
        steps.iter().map(|step| step.id.as_str()).zip(0..).collect();
    let mut placed = vec![Vec::new(); steps.len()];
    for (position, RecordedMerge { entry, .. }) in recorded.all().iter().enumerate().rev() {
        let Some(&last) = positions.get(entry.last.as_str()) else { continue };
        // The base may be older than the commits that were read.
        let first = positions.get(entry.base.as_str()).map_or(0, |base| base + 1);
        for entries in placed.get_mut(first..=last).unwrap_or_default() {
            entries.push(PlacedEntry { position, range: first..=last });
        }
    }
    placed
}

impl History {
    /// The entries that claim a commit, newest first.
    fn entries_at(&self, at: usize) -> impl Iterator<Item = (&PlacedEntry, &RecordedMerge)> {
        let placed = self.entries.get(at).into_iter().flatten();
        placed.filter_map(|entry| Some((entry, self.records.recorded.all().get(entry.position)?)))
    }

    /// The newest records that claim a commit.
    pub(crate) fn recorded_at(&self, at: usize) -> Option<&RecordedMerge> {
        self.entries_at(at).next().map(|(_, merge)| merge)
    }

    /// The recorded versions of the merge that goes on with a commit, newest first. `rules` are those
    /// before the commit.
    pub(crate) fn recorded_from(&self, at: usize, rules: &Trusted) -> Vec<Merge> {
        let base = self.steps.get(at).and_then(|step| step.parent.as_ref());
        let mut merges = Vec::new();
        for (placed, recorded) in self.entries_at(at) {
            let range = at..=*placed.range.end();
            if self.divides_anew(&range, placed.position, rules) {
                continue;
            }
            let entry = verified_entry(recorded, rules)
                .filter(|entry| base.is_some_and(|base| base.as_str() == entry.base));
            merges.push(Merge {
                range,
                records: recorded.records.clone(),
                seen_at: entry.map(|entry| entry.time),
            });
        }
        merges
    }

    /// Whether an entry before `position` has another merge that begins among the commits. As in the
    /// verifier, a key that is stolen later must not regroup the past.
    fn divides_anew(
        &self,
        range: &RangeInclusive<usize>,
        position: usize,
        rules: &Trusted,
    ) -> bool {
        range.clone().flat_map(|at| self.entries_at(at)).any(|(older, recorded)| {
            older.position < position
                && older.range != *range
                && range.contains(older.range.start())
                && verified_entry(recorded, rules).is_some()
        })
    }

    /// The merges from a commit on that the diffs of unrecorded refs fit, shortest first.
    pub(crate) fn unrecorded_from(&self, at: usize, rules: &Trusted) -> Vec<Merge> {
        let mut merges = Vec::new();
        let mut matched: Vec<RequestRef> = Vec::new();
        for (end, step) in self.steps.iter().enumerate().skip(at).take(MAX_COMMITS) {
            let is_recorded =
                self.recorded_at(end).is_some_and(|merge| !merge.entry.requests.is_empty());
            if is_recorded || (end > at && step.is_merge) {
                break;
            }
            let mut requests = self.matching_refs(at..=end, rules);
            // A commit that is a whole pull request is no part of an earlier one.
            if end > at && !self.matching_refs(end..=end, rules).is_empty() {
                break;
            }
            // Plans that a rebased pull request has committed come after its edits.
            if step.differences.iter().all(|file| !is_plan_record(self.tree.prefix(), &file.path)) {
                requests.retain(|request| matched.iter().all(|earlier| earlier.id != request.id));
            }
            if !requests.is_empty() {
                let mut merge = Merge::of_commits(at..=end);
                requests.iter().for_each(|request| merge.records.join(&request.records));
                merges.push(merge);
                matched.extend(requests);
            }
            if step.is_merge
                || !self.records.unrecorded.iter().any(|request| self.touches(at, request))
            {
                break;
            }
        }
        merges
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

    fn matching_refs(&self, range: RangeInclusive<usize>, rules: &Trusted) -> Vec<RequestRef> {
        let related = self.records.unrecorded.iter().filter(|request| {
            self.touches(*range.start(), request) && self.touches(*range.end(), request)
        });
        let related = Vec::from_iter(related.cloned());
        if related.is_empty() {
            return Vec::new();
        }
        let (differences, _) = combine(self.slice(&range));
        // Files that cannot be read match nothing. Judging their commit reports the cause.
        RequestRef::matching_among(&self.tree, &differences, related, rules).unwrap_or_default()
    }

    /// Whether a commit changes a file that a ref has a diff of, or a plan that the ref signs.
    fn touches(&self, at: usize, (request, edits): &(RequestRef, Vec<SourceEdit>)) -> bool {
        self.steps.get(at).into_iter().flat_map(|step| &step.differences).any(|file| {
            match file.path.strip_prefix(self.tree.prefix()).and_then(split_plan_path) {
                Some((name, _)) => request.records.plan_names().contains(name),
                None => edits.iter().any(|edit| edit.path == file.path),
            }
        })
    }
}

fn verified_entry(recorded: &RecordedMerge, rules: &Trusted) -> Option<MergeEntry> {
    MergeEntry::verified(&recorded.envelope, &rules.config.name, &rules.root)
}
