//! Finds the run of commits that makes the diffs of a pull request: those of its ref, or of its
//! `change.json`.

use std::ops::RangeInclusive;

use countersign_change::request::{RequestRef, are_diffs_of, is_plan_record, split_plan_path};
use countersign_core::document::source_edit::SourceEdit;
use countersign_project::trusted::Trusted;
use countersign_verify::change::Change;
use countersign_verify::records::CHANGE_FILE;

use super::{History, MAX_COMMITS, Merge, Step, combine};

impl History {
    /// If a commit brings a `change.json`, the first of the fewest commits that make its diffs.
    pub(super) fn start_of_committed_change(&self, end: usize, rules: &Trusted) -> Option<usize> {
        let last = self.steps.get(end).filter(|step| end > 0 && !step.is_merge)?;
        let change = self.committed_change(last, rules)?;
        let ends_another = |step: &Step| step.is_merge || self.brings_decision(step);
        let earlier = self.steps.iter().take(end).rev().take(MAX_COMMITS - 1);
        let earliest = end - earlier.take_while(|step| !ends_another(step)).count();
        self.start_of_diffs(&change.content().sources, earliest..=end, rules)
    }

    /// The run of each pull request whose `change.json` is among the records of a merge.
    pub(super) fn runs_in(&self, merge: &Merge, rules: &Trusted) -> Vec<RangeInclusive<usize>> {
        let changes = merge.records.only(|path| path.ends_with(CHANGE_FILE));
        let mut runs = Vec::new();
        for bytes in changes.read(&self.tree).unwrap_or_default().values() {
            let Ok(change) = Change::parse(bytes) else { continue };
            let diffs = &change.content().sources;
            let mut ends = merge.range.clone().filter(|end| self.edits_any(*end, diffs));
            runs.extend(ends.find_map(|end| {
                Some(self.start_of_diffs(diffs, *merge.range.start()..=end, rules)?..=end)
            }));
        }
        runs
    }

    /// The first of the fewest commits at the end of a range that make exactly these diffs.
    fn start_of_diffs(
        &self,
        diffs: &[SourceEdit],
        range: RangeInclusive<usize>,
        rules: &Trusted,
    ) -> Option<usize> {
        let end = *range.end();
        let mut starts = range.rev().filter(|start| self.edits_any(*start, diffs));
        starts.find(|start| {
            let (differences, _) = combine(self.slice(&(*start..=end)));
            are_diffs_of(diffs, differences, &self.tree, &rules.config)
        })
    }

    fn edits_any(&self, at: usize, diffs: &[SourceEdit]) -> bool {
        let mut files = self.steps.get(at).into_iter().flat_map(|step| &step.differences);
        files.any(|file| diffs.iter().any(|diff| diff.path == file.path))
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

    /// Whether a commit adds an approval or a rejection of a plan.
    pub(super) fn brings_decision(&self, step: &Step) -> bool {
        step.differences.iter().any(|file| {
            file.after.is_some()
                && file.path.contains("/approvals/")
                && is_plan_record(self.tree.prefix(), &file.path)
        })
    }

    /// The merges from a commit on that the diffs of unrecorded refs fit, shortest first.
    pub(super) fn unrecorded_from(&self, at: usize, rules: &Trusted) -> Vec<Merge> {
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
