//! Tells the search for merges what the commits and the records are. Nothing here is trusted.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::rc::Rc;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::source_edit::SourceEdit;

use super::Judge;
use crate::change::Change;
use crate::document::Document;
use crate::git::Difference;
use crate::history::documents::split_path;
use crate::history::find::{Branch, Outline};
use crate::path_change::PathChange;
use crate::records::{CHANGE_FILE, PLAN_FILE, crlf_to_lf};

impl Judge<'_> {
    /// The diffs of the change among the `files` of a commit, or else those of its plans.
    fn read_diffs(&mut self, files: &[Difference]) -> Vec<SourceEdit> {
        let changes = self.read_written(files, CHANGE_FILE);
        if let Some(change) = changes.iter().rev().find_map(|bytes| Change::parse(bytes).ok()) {
            return change.content().sources.clone();
        }
        let plans = self.read_written(files, PLAN_FILE);
        let rules = &self.project.rules;
        let plans =
            plans.iter().filter_map(|plan| Document::of_plan("", plan, None, &[], rules).ok());
        plans.flat_map(|plan| plan.edits).collect()
    }

    /// The new contents of those `files` that are in `plans/` and have the name `wanted`.
    fn read_written(&mut self, files: &[Difference], wanted: &str) -> Vec<Vec<u8>> {
        let rules = &self.project.rules;
        let named = files
            .iter()
            .filter(|file| split_path(&file.path, rules).is_some_and(|(_, name)| name == wanted));
        let written = named.filter_map(|file| self.repository.read(file.after.as_ref()?).ok());
        written.map(|file| crlf_to_lf(file.bytes)).collect()
    }
}

impl Branch for Judge<'_> {
    fn outline(&mut self, at: usize) -> Option<Rc<Outline>> {
        if let Some(known) = self.outlines.get(&at) {
            return Some(Rc::clone(known));
        }
        let parents = &self.commits.all.get(at)?.parents;
        let is_merge = parents.len() > 1 && parents.first() == Some(&self.commits.before(at).id);
        let files = self.differences(at..=at).unwrap_or_default();
        let mut outline =
            Outline { is_merge, diffs: self.read_diffs(&files), ..Outline::default() };
        for file in &files {
            outline.add(&file.path, file.after.is_some(), &self.project.rules.prefix);
        }
        Some(Rc::clone(self.outlines.entry(at).or_insert(Rc::new(outline))))
    }

    fn recorded_ends(&mut self, _: usize) -> Vec<usize> {
        self.recorded.iter().map(|range| *range.commits.end()).collect()
    }

    /// An entry that is not valid may still be right.
    fn possible_ends(&mut self, at: usize) -> Vec<usize> {
        let mut later = self.commits.all.iter().enumerate().skip(at).take(self.commits_per_merge);
        let claimed = later.find(|(_, commit)| self.fetched.claimed_ends.contains(&commit.id));
        Vec::from_iter(claimed.map(|(end, _)| end))
    }

    fn open_diffs(&mut self, at: usize, commit: &Outline) -> Vec<Vec<SourceEdit>> {
        let since = self.commits.before(at + 1).time;
        let until = self.commits.all.iter().skip(at).take(self.commits_per_merge).next_back();
        let until = until.map_or(since, |last| last.time);
        let mut diffs = Vec::new();
        for open in self.open_refs().unwrap_or_default() {
            let current = open.documents.iter().filter(|document| {
                document.is_current_between(since, until) && commit.touches(&document.edits)
            });
            // A change has the diffs of all its plans.
            let largest = current.max_by_key(|document| document.edits.len());
            diffs.extend(largest.map(|document| document.edits.clone()));
        }
        diffs
    }

    fn changes(
        &mut self,
        commits: RangeInclusive<usize>,
        paths: &BTreeSet<&String>,
    ) -> BTreeMap<String, PathChange> {
        let mut files = self.differences(commits).unwrap_or_default();
        files.retain(|file| paths.contains(&file.path));
        let changes = files.iter().filter_map(|file| self.repository.read_change(file).ok());
        changes.map(|change| (change.path.clone(), change)).collect_map()
    }
}
