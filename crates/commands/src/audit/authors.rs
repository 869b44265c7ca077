//! Finds who wrote what each commit of the protected branch brings.

use std::collections::HashSet;

use countersign_change::request::{RequestError, WorkTree, is_plan_record};
use countersign_core::instant::Instant;
use countersign_project::git::{AuthoredCommit, Commit, ObjectId};

use crate::history::{History, Line, find_line};

/// The protected branch.
pub(super) struct AuditedBranch {
    pub(super) history: History,
    /// For each of its commits, those that it brings and then itself, without the files of plans.
    pub(super) commits: Vec<Vec<AuthoredCommit>>,
    /// See [`Line::guessed`].
    pub(super) guessed: HashSet<String>,
    /// See [`Line::bypassed`].
    pub(super) bypassed: Vec<String>,
}

impl AuditedBranch {
    /// Whether the branch has pointed at a commit.
    pub(super) fn has_step(&self, commit: &ObjectId) -> bool {
        self.history.steps.iter().any(|step| step.id == *commit)
    }

    /// The guessed fast-forward that leaves a commit out of the line.
    pub(super) fn guess_skipping(&self, commit: &ObjectId) -> Option<String> {
        let mut steps = self.commits.iter().filter_map(|commits| commits.split_last());
        let (merge, _) =
            steps.find(|(_, brought)| brought.iter().any(|other| other.commit.id == *commit))?;
        self.guessed.get(merge.commit.id.as_str()).cloned()
    }
}

pub(super) fn read_branch(
    tree: &WorkTree,
    tip: &ObjectId,
    wrong_guesses: &HashSet<String>,
    now: Instant,
) -> Result<AuditedBranch, RequestError> {
    let repository = tree.repository();
    let all = repository.commits(tip)?;
    let Line { commits: line, guessed, bypassed } = find_line(tree, &all, tip, wrong_guesses)?;
    let line = Vec::from_iter(&line);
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
    let (history, edits) = std::thread::scope(|scope| {
        let edits = scope.spawn(|| repository.own_edits(&others));
        (
            History::of(tree, &line, now),
            edits.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)),
        )
    });
    let mut edits = edits?;
    let authored = |commit: &Commit, mut files: Vec<String>, is_amended: bool| {
        files.retain(|path| !is_plan_record(tree.prefix(), path));
        AuthoredCommit { commit: commit.clone(), files, is_amended }
    };
    let history = history?;
    let mut commits = Vec::new();
    for ((commit, step), brought) in line.into_iter().zip(&history.steps).zip(brought) {
        let files = edits.remove(&commit.id);
        let files =
            files.unwrap_or_else(|| step.differences.iter().map(|one| one.path.clone()).collect());
        // Here, the committer is whoever squashed or rebased a request in order to merge it.
        let own = authored(commit, files, false);
        let brought = brought.into_iter().map(|one| {
            authored(one, edits.remove(&one.id).unwrap_or_default(), one.may_be_amended(&all))
        });
        commits.push(brought.chain([own]).collect());
    }
    Ok(AuditedBranch { history, commits, guessed, bypassed })
}
