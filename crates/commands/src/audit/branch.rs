//! The first parents of the protected branch, with what each changes and who wrote that.

use std::collections::{BTreeMap, HashSet};
use std::time::UNIX_EPOCH;

use countersign_change::request::{WorkTree, is_plan_record};
use countersign_core::instant::Instant;
use countersign_project::git::{AuthoredCommit, Commit, Difference, GitError, ObjectId};

/// One commit of the branch.
#[derive(Debug)]
pub(super) struct Step {
    pub(super) id: ObjectId,
    pub(super) parent: Option<ObjectId>,
    pub(super) is_merge: bool,
    /// The date that it claims.
    pub(super) date: Instant,
    /// The same, but neither before its parent nor in the future.
    pub(super) time: Instant,
    pub(super) differences: Vec<Difference>,
    /// The commits that it brings, without the files of plans.
    pub(super) commits: Vec<AuthoredCommit>,
}

/// Reads the branch, oldest commit first.
pub(super) fn read(tree: &WorkTree, tip: &ObjectId, now: Instant) -> Result<Vec<Step>, GitError> {
    let repository = tree.repository();
    let all = repository.commits(tip)?;
    let line = Commit::first_parents(&all, tip);
    let mut seen: HashSet<&ObjectId> = HashSet::new();
    let mut brought: Vec<Vec<&Commit>> = Vec::new();
    for commit in &line {
        seen.insert(&commit.id);
        let (mut found, mut open) = (Vec::new(), commit.parents.iter().collect::<Vec<_>>());
        while let Some(id) = open.pop() {
            if let Some(other) = all.get(id).filter(|_| seen.insert(id)) {
                found.push(other);
                open.extend(&other.parents);
            }
        }
        brought.push(found);
    }
    let direct = line.iter().filter(|commit| commit.parents.len() < 2);
    let direct: HashSet<&ObjectId> = direct.map(|commit| &commit.id).collect();
    let mut others = Commit::children_first(&all, tip);
    others.retain(|commit| !direct.contains(&commit.id));
    let (differences, edits) = std::thread::scope(|scope| {
        let edits = scope.spawn(|| repository.own_edits(&others));
        (
            repository.changes_of(&line, &[]),
            edits.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)),
        )
    });
    let mut edits = edits?;
    let authored = |commit: &Commit, mut files: Vec<String>, is_amended: bool| {
        files.retain(|path| !is_plan_record(tree.prefix(), path));
        AuthoredCommit { commit: commit.clone(), files, is_amended }
    };
    let (mut steps, mut time) = (Vec::new(), Instant::from(UNIX_EPOCH));
    for ((commit, differences), brought) in line.into_iter().zip(differences?).zip(brought) {
        let is_merge = commit.parents.len() > 1;
        let files = edits.remove(&commit.id);
        let files =
            files.unwrap_or_else(|| differences.iter().map(|one| one.path.clone()).collect());
        // Here, the committer is whoever squashed or rebased a request in order to merge it.
        let own = authored(commit, files, false);
        let brought = brought.into_iter().map(|one| {
            authored(one, edits.remove(&one.id).unwrap_or_default(), one.may_be_amended(&all))
        });
        let date = Instant::from(UNIX_EPOCH).plus_seconds(commit.date);
        time = date.min(now).max(time);
        let (id, parent) = (commit.id.clone(), commit.parents.first().cloned());
        steps.push(Step {
            id,
            parent,
            is_merge,
            date,
            time,
            differences,
            commits: brought.chain([own]).collect(),
        });
    }
    Ok(steps)
}

/// What consecutive commits change together, sorted by path. Also returns the paths that one of them
/// changed and another changed back.
pub(super) fn combine(steps: &[Step]) -> (Vec<Difference>, Vec<String>) {
    let (mut all, mut reverted) = (BTreeMap::<&str, Difference>::new(), Vec::new());
    for one in steps.iter().flat_map(|step| &step.differences) {
        let known = all.entry(&one.path).or_insert_with(|| one.clone());
        known.after.clone_from(&one.after);
        reverted.extend((known.before == known.after).then(|| one.path.clone()));
    }
    (all.into_values().filter(|one| one.before != one.after).collect(), reverted)
}
