//! Reads the protected branch for all that judge its past: the audit, the publisher, `ci merged` and the
//! check of the rules. It lists the commits, finds the records of each merge, keeps the rules that are in
//! force, and walks from change to change. [`countersign_verify::history::find`] proposes the merges.
//!
//! Nothing here is a verdict. Records count only by their signatures, which the gate verifies.

mod approved_rules;
mod candidates;
mod clues;
mod entries;
mod landings;
mod line;
mod records;
mod walk;

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::rc::Rc;
use std::time::UNIX_EPOCH;

use countersign_change::request::{RequestError, WorkTree};
use countersign_core::instant::Instant;
use countersign_project::git::{Commit, Difference, ObjectId};
pub(crate) use countersign_verify::history::MAX_COMMITS_PER_MERGE as MAX_COMMITS;
use countersign_verify::history::find::Outline;

pub(crate) use approved_rules::{ApprovedRules, is_plan_of, needs_approval};
pub(crate) use candidates::Candidate;
pub(crate) use clues::Clues;
pub use landings::{Landing, LandingFinder, RequestsOf};
pub(crate) use line::{Line, find_line, line_after};
pub(crate) use records::{FetchedRecords, add_late_decisions, fetch_if_used, uses_refs};

/// One commit of the branch.
#[derive(Debug)]
pub(crate) struct Step {
    pub(crate) id: ObjectId,
    /// The commit that the branch was at before.
    pub(crate) parent: Option<ObjectId>,
    /// Whether it merges another branch into this one, and not this one into a pull request.
    pub(crate) is_merge: bool,
    /// The date that it claims, but not before an earlier commit whose date has passed.
    pub(crate) date: Instant,
    /// The same, but neither before its parent nor in the future.
    pub(crate) time: Instant,
    pub(crate) differences: Vec<Difference>,
    outline: OnceCell<Rc<Outline>>,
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
    /// Reads a line whose first commit follows its first parent.
    pub(crate) fn of(
        tree: &WorkTree,
        line: &[&Commit],
        now: Instant,
    ) -> Result<Self, RequestError> {
        Self::of_paths(tree, None, line, &[], now)
    }

    /// The same for a line that may follow a `base`, with only the differences in `paths`. With no paths,
    /// it has all differences. Each commit is compared with the one before it, whichever parent that is.
    pub(crate) fn of_paths(
        tree: &WorkTree,
        base: Option<&ObjectId>,
        line: &[&Commit],
        paths: &[String],
        now: Instant,
    ) -> Result<Self, RequestError> {
        let pathspecs = Vec::from_iter(paths.iter().map(|path| format!(":(literal){path}")));
        let base = base.or(line.first().and_then(|first| first.parents.first()));
        let ids = line.iter().map(|commit| &commit.id);
        let pairs = Vec::from_iter(ids.clone().zip(std::iter::once(base).chain(ids.map(Some))));
        let changes = tree.repository().changes_between(&pairs, &pathspecs)?;
        let mut steps = Vec::new();
        let mut time = Instant::from(UNIX_EPOCH);
        let mut passed = time;
        for ((commit, (_, parent)), differences) in line.iter().zip(pairs).zip(changes) {
            let date = Instant::from(UNIX_EPOCH).plus_seconds(commit.date).max(passed);
            if date <= now {
                passed = date;
            }
            time = date.min(now).max(time);
            steps.push(Step {
                id: commit.id.clone(),
                parent: parent.cloned(),
                is_merge: commit.parents.len() > 1 && commit.parents.first() == parent,
                date,
                time,
                differences,
                outline: OnceCell::new(),
            });
        }
        let records = FetchedRecords::read(tree)?;
        let entries = entries::place_entries(&steps, &records.recorded);
        Ok(Self { tree: tree.clone(), steps, records, entries })
    }

    /// Reads the `commits` that follow `base`.
    pub(crate) fn after(
        tree: &WorkTree,
        base: &ObjectId,
        commits: &[ObjectId],
        now: Instant,
    ) -> Result<Self, RequestError> {
        let all = tree.repository().commits(commits.last().unwrap_or(base))?;
        let mut line = Vec::new();
        for id in commits {
            line.push(all.get(id).ok_or_else(|| RequestError::NoBase(id.to_string()))?);
        }
        Self::of_paths(tree, Some(base), &line, &[], now)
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
