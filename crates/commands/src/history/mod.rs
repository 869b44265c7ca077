//! Reads the protected branch for all that judge its past: the audit, the publisher and the check of
//! the rules. It lists the commits, divides them into merges, finds the records of each merge, keeps
//! the rules that are in force, and walks from change to change.
//!
//! Nothing here is a verdict. Records count only by their signatures, which the gate verifies.

mod approved_rules;
mod entries;
mod find;
mod line;
mod records;
mod runs;
mod walk;

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::UNIX_EPOCH;

use countersign_change::request::{RequestError, WorkTree};
use countersign_core::instant::Instant;
use countersign_project::git::{Commit, Difference, ObjectId};
pub(crate) use countersign_verify::history::MAX_COMMITS_PER_MERGE as MAX_COMMITS;

pub(crate) use approved_rules::{ApprovedRules, is_plan_of, needs_approval};
pub(crate) use find::Merge;
pub(crate) use line::find_line;
pub use line::line_after;
pub(crate) use records::{FetchedRecords, add_late_decisions, fetch_if_used, uses_refs};
pub(crate) use walk::ChangeJudge;

/// One commit of the branch.
#[derive(Debug)]
pub(crate) struct Step {
    pub(crate) id: ObjectId,
    /// The commit that the branch was at before.
    pub(crate) parent: Option<ObjectId>,
    pub(crate) is_merge: bool,
    /// The date that it claims.
    pub(crate) date: Instant,
    /// The same, but neither before its parent nor in the future.
    pub(crate) time: Instant,
    pub(crate) differences: Vec<Difference>,
}

/// Consecutive commits of the branch, and the records beside it. A commit is known by its position.
pub(crate) struct History {
    tree: WorkTree,
    /// Oldest first.
    pub(crate) steps: Vec<Step>,
    pub(crate) records: FetchedRecords,
    /// For each commit, the entries that claim it, newest first.
    entries: Vec<Vec<entries::PlacedEntry>>,
}

impl History {
    /// Reads a line of first parents.
    pub(crate) fn of(
        tree: &WorkTree,
        line: &[&Commit],
        now: Instant,
    ) -> Result<Self, RequestError> {
        Self::of_paths(tree, line, &[], now)
    }

    /// The same, with only the differences in `paths`. With no paths, it has all differences.
    pub(crate) fn of_paths(
        tree: &WorkTree,
        line: &[&Commit],
        paths: &[String],
        now: Instant,
    ) -> Result<Self, RequestError> {
        let pathspecs = Vec::from_iter(paths.iter().map(|path| format!(":(literal){path}")));
        let changes = tree.repository().changes_of(line, &pathspecs)?;
        let mut steps = Vec::new();
        let mut time = Instant::from(UNIX_EPOCH);
        for (commit, differences) in line.iter().zip(changes) {
            let date = Instant::from(UNIX_EPOCH).plus_seconds(commit.date);
            time = date.min(now).max(time);
            steps.push(Step {
                id: commit.id.clone(),
                parent: commit.parents.first().cloned(),
                is_merge: commit.parents.len() > 1,
                date,
                time,
                differences,
            });
        }
        let records = FetchedRecords::read(tree)?;
        let entries = entries::place_entries(&steps, &records.recorded);
        Ok(Self { tree: tree.clone(), steps, records, entries })
    }

    /// Reads the `commits` that follow `base`. Each is compared with the one before it, even where a
    /// merge has moved that one off the line of first parents.
    pub(crate) fn after(
        tree: &WorkTree,
        base: &ObjectId,
        commits: &[ObjectId],
        now: Instant,
    ) -> Result<Self, RequestError> {
        let mut all = tree.repository().commits(commits.last().unwrap_or(base))?;
        let mut line = Vec::new();
        for (previous, id) in std::iter::once(base).chain(commits).zip(commits) {
            let mut commit = all.remove(id).ok_or_else(|| RequestError::NoBase(id.to_string()))?;
            if let Some(parent) = commit.parents.first_mut() {
                parent.clone_from(previous);
            }
            line.push(commit);
        }
        Self::of(tree, &Vec::from_iter(&line), now)
    }

    pub(crate) fn slice(&self, range: &RangeInclusive<usize>) -> &[Step] {
        self.steps.get(range.clone()).unwrap_or_default()
    }
}

/// What consecutive commits change together, sorted by path. Also returns the paths that one of them
/// changed and another changed back.
pub(crate) fn combine(steps: &[Step]) -> (Vec<Difference>, Vec<String>) {
    let mut all = BTreeMap::<&str, Difference>::new();
    let mut reverted = Vec::new();
    for difference in steps.iter().flat_map(|step| &step.differences) {
        let known = all.entry(&difference.path).or_insert_with(|| difference.clone());
        known.after.clone_from(&difference.after);
        if known.before == known.after {
            reverted.push(difference.path.clone());
        }
    }
    (all.into_values().filter(|file| file.before != file.after).collect(), reverted)
}
