//! Reads what the applier's entries claim about the commits of a history.

use std::collections::HashMap;
use std::ops::RangeInclusive;

use countersign_change::request::{RecordedMerge, RecordedMerges};
use countersign_project::trusted::Trusted;
use countersign_verify::beside::MergeEntry;

use super::{Candidate, History, Step};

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

    /// The oldest signed entry of a merge, if its records have changed since.
    pub(crate) fn superseded_entry(
        &self,
        merge: &Candidate,
        rules: &Trusted,
    ) -> Option<MergeEntry> {
        let signed = self.entries_at(*merge.range.start()).filter_map(|(placed, recorded)| {
            Some((placed.position, &recorded.records, verified_entry(recorded, rules)?))
        });
        let (_, records, entry) = signed.min_by_key(|(position, ..)| *position)?;
        (merge.seen_at.is_some() && *records != merge.records).then_some(entry)
    }

    /// Whether an entry claims that a commit belongs to a pull request.
    pub(super) fn has_recorded_request(&self, at: usize) -> bool {
        self.recorded_at(at).is_some_and(|merge| !merge.entry.requests.is_empty())
    }

    /// The recorded versions of the merge that goes on with a commit, newest first. `rules` are those
    /// before the commit.
    pub(super) fn recorded_from(&self, at: usize, rules: &Trusted) -> Vec<Candidate> {
        let base = self.steps.get(at).and_then(|step| step.parent.as_ref());
        let mut merges = Vec::new();
        for (placed, recorded) in self.entries_at(at) {
            let range = at..=*placed.range.end();
            if self.divides_anew(&range, placed.position, rules) {
                continue;
            }
            let entry = verified_entry(recorded, rules)
                .filter(|entry| base.is_some_and(|base| base.as_str() == entry.base));
            merges.push(Candidate {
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
}

fn verified_entry(recorded: &RecordedMerge, rules: &Trusted) -> Option<MergeEntry> {
    MergeEntry::verified(&recorded.envelope, &rules.config.name, &rules.root)
}
