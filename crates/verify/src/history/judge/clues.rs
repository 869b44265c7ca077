//! Tells the search for merges what the commits and the records are. Nothing here is trusted.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::rc::Rc;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::source_edit::SourceEdit;

use super::Judge;
use crate::change::Change;
use crate::git::Difference;
use crate::history::documents::split_path;
use crate::history::find::{Branch, Outline};
use crate::path_change::PathChange;
use crate::records::{CHANGE_FILE, crlf_to_lf};

impl Branch for Judge<'_> {
    fn outline(&mut self, at: usize) -> Option<Rc<Outline>> {
        if let Some(known) = self.outlines.get(&at) {
            return Some(Rc::clone(known));
        }
        let parents = &self.commits.all.get(at)?.parents;
        let is_merge = parents.len() > 1 && parents.first() == Some(&self.commits.before(at).id);
        let mut outline = Outline { is_merge, ..Outline::default() };
        for Difference { path, after, .. } in self.differences(at..=at).unwrap_or_default() {
            let rules = &self.project.rules;
            outline.add(&path, after.is_some(), &rules.prefix);
            if let Some((_, CHANGE_FILE)) = split_path(&path, rules)
                && let Some(Ok(file)) = after.map(|entry| self.repository.read(&entry))
                && let Ok(change) = Change::parse(&crlf_to_lf(file.bytes))
            {
                outline.diffs.clone_from(&change.content().sources);
            }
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
