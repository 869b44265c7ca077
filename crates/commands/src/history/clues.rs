//! Tells the search for merges, which the verifier has, what the commits and the records are.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::rc::Rc;

use countersign_change::request::{read_path_changes, split_plan_path};
use countersign_core::document::source_edit::SourceEdit;
use countersign_project::config::Config;
use countersign_project::git::Difference;
use countersign_verify::change::Change;
use countersign_verify::history::find::{Branch, Outline};
use countersign_verify::path_change::PathChange;
use countersign_verify::records::{CHANGE_FILE, crlf_to_lf};

use super::{History, MAX_COMMITS, Step, combine};

/// How many of the pushes that receipts name are proposed as the end of a merge.
const MAX_PUSHES: usize = 8;

/// A history, as the search for the merge at one commit gets it.
pub(crate) struct Clues<'h> {
    history: &'h History,
    config: &'h Config,
    /// Where the entries say that the merge ends.
    pub(crate) recorded_ends: Vec<usize>,
    /// Whether a receipt says that a push with that merge has ended with a commit.
    pub(crate) ends_push: &'h dyn Fn(&Step) -> bool,
}

impl<'h> Clues<'h> {
    /// The commits and the refs, without entries and receipts.
    pub(crate) fn new(history: &'h History, config: &'h Config) -> Self {
        Self { history, config, recorded_ends: Vec::new(), ends_push: &|_| false }
    }

    fn read_outline(&self, step: &Step) -> Outline {
        let mut outline = Outline { is_merge: step.is_merge, ..Outline::default() };
        for file in &step.differences {
            outline.add(&file.path, file.after.is_some(), self.history.tree.prefix());
            if let Some(change) = self.read_change(file) {
                outline.diffs.clone_from(&change.content().sources);
            }
        }
        outline
    }

    fn read_change(&self, file: &Difference) -> Option<Change> {
        let tree = &self.history.tree;
        split_plan_path(file.path.strip_prefix(tree.prefix())?)
            .filter(|(_, name)| *name == CHANGE_FILE)?;
        let blob = file.after.as_ref()?.id.clone()?;
        let mut read =
            tree.repository().blobs(&[blob], self.config.limits.max_read_bytes()).ok()?;
        Change::parse(&crlf_to_lf(read.pop()??)).ok()
    }
}

impl Branch for Clues<'_> {
    fn outline(&mut self, at: usize) -> Option<Rc<Outline>> {
        let step = self.history.steps.get(at)?;
        Some(Rc::clone(step.outline.get_or_init(|| Rc::new(self.read_outline(step)))))
    }

    fn recorded_ends(&mut self, _: usize) -> Vec<usize> {
        self.recorded_ends.clone()
    }

    fn possible_ends(&mut self, at: usize) -> Vec<usize> {
        let later = self.history.steps.iter().enumerate().take(at + MAX_COMMITS).skip(at + 1);
        let ends = later.filter(|(_, step)| (self.ends_push)(step));
        ends.map(|(end, _)| end).take(MAX_PUSHES).collect()
    }

    fn open_diffs(&mut self, at: usize, commit: &Outline) -> Vec<Vec<SourceEdit>> {
        if self.history.has_recorded_request(at) {
            return Vec::new();
        }
        let all = self.history.records.unrecorded.iter().map(|(_, diffs)| diffs);
        all.filter(|diffs| commit.touches(diffs)).cloned().collect()
    }

    fn changes(
        &mut self,
        commits: RangeInclusive<usize>,
        paths: &BTreeSet<&String>,
    ) -> BTreeMap<String, PathChange> {
        let (mut differences, _) = combine(self.history.slice(&commits));
        differences.retain(|file| paths.contains(&file.path));
        read_path_changes(&self.history.tree, differences, self.config).unwrap_or_default()
    }
}
