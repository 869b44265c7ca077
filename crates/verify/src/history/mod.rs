//! Walks along the first parents of a branch, and proves each merge by the rules before it.
//!
//! A merge commit or a squash is one commit. A rebased pull request is several, of which only the last
//! has the signatures, and Git does not mark where it begins. So commits wait until a later one
//! completes a proof that includes them. Commits that no proof includes are reported as unsigned.

mod project;

use std::collections::{BTreeSet, VecDeque};

use countersign_core::document::statement::ApprovalId;
use countersign_core::instant::Instant;
use thiserror::Error;

use self::project::Project;
pub use self::project::RulesError;
use crate::document::Circumstances;
use crate::git::{Commit, Difference, GitError, Repository};
use crate::path_change::PathChange;
use crate::proof::{self, Question, Signed, Unsigned};
use crate::report::{Merge, Report, UnsignedPath};
use crate::rules::Need;

/// The most commits that one rebased pull request may have. It bounds the search for its beginning.
pub const MAX_COMMITS_PER_MERGE: usize = 250;

/// Why a history cannot be verified at all.
#[derive(Debug, Error)]
pub enum HistoryError {
    /// The repository cannot be read.
    #[error(transparent)]
    Git(#[from] GitError),
    /// The branch was rewritten, the clone is shallow, or the pinned commit is on another branch.
    #[error("the pinned commit {0} is not among the first parents of the branch")]
    NotOnBranch(String),
    /// The pinned commit has no rules to verify by.
    #[error("the rules of the pinned commit {0} cannot be used")]
    PinnedRules(String, #[source] RulesError),
}

/// What to verify.
#[derive(Clone, Copy, Debug)]
pub struct Range<'a> {
    /// The commit whose files and rules are trusted.
    pub pinned: &'a str,
    /// The last commit of the branch.
    pub tip: &'a str,
    /// A pull request that is verified last, as if it were merged into the tip now.
    pub pull_request: Option<&'a str>,
    /// The project's directory with a final `/`; empty for the root of the repository.
    pub prefix: &'a str,
    /// The current time.
    pub now: Instant,
}

/// Verifies every merge since the pinned commit.
///
/// # Errors
/// [`HistoryError`]. A merge that is not signed is no error, but a part of the report.
pub fn verify(repository: &mut Repository, range: Range<'_>) -> Result<Report, HistoryError> {
    let pinned = repository.commit(range.pinned)?;
    let tip = repository.commit(range.tip)?;
    let mut commits = repository.commits_since(&pinned, &tip)?;
    let start = commits.first().map_or(Some(&tip.id), |first| first.parent.as_ref());
    if start != Some(&pinned.id) {
        return Err(HistoryError::NotOnBranch(pinned.id));
    }
    if let Some(name) = range.pull_request {
        let head = repository.commit(name)?;
        commits.push(Commit { tree: repository.merge(&tip, &head)?, time: range.now, ..head });
    }
    let project = Project::open(repository, &pinned.tree, range.prefix)?
        .map_err(|error| HistoryError::PinnedRules(pinned.id.clone(), error))?;
    let mut walk = Walk {
        repository,
        project,
        used: BTreeSet::new(),
        report: Report::new(pinned.id.clone(), tip.id),
        recent: VecDeque::from([pinned]),
        waiting: VecDeque::new(),
    };
    for commit in commits {
        walk.take(commit, range.now)?;
        if walk.report.stopped.is_some() {
            return Ok(walk.report);
        }
    }
    walk.give_up(walk.waiting.len())?;
    Ok(walk.report)
}

struct Walk<'r> {
    repository: &'r mut Repository,
    project: Project,
    /// The approvals that have counted.
    used: BTreeSet<ApprovalId>,
    report: Report,
    /// The last commit that is judged, and those before it that needed no document. They may turn out
    /// to be the beginning of a rebased pull request. There is always at least one.
    recent: VecDeque<Commit>,
    /// The commits after those, which no proof includes yet.
    waiting: VecDeque<Commit>,
}

impl Walk<'_> {
    fn take(&mut self, mut commit: Commit, now: Instant) -> Result<(), GitError> {
        let Some(previous) = self.waiting.back().or(self.recent.back()) else { return Ok(()) };
        // Anybody can choose the date of a commit. At least it must not run backwards or ahead.
        commit.time = commit.time.max(previous.time).min(now);
        let own = self.repository.differences(&previous.tree, &commit.tree)?;
        let brings_approvals = self.project.follow_documents(self.repository, &own)?;
        if self.waiting.len() == MAX_COMMITS_PER_MERGE {
            self.give_up(1)?;
        }
        self.waiting.push_back(commit.clone());

        // Usually the pull request begins right after the last commit that is judged.
        let mut starts = Vec::from_iter(self.recent.back().map(|base| (base.clone(), 0)));
        if brings_approvals {
            // Its first commits may have passed by themselves.
            starts.extend(self.recent.iter().rev().skip(1).map(|base| (base.clone(), 0)));
            // Or unsigned commits came before it.
            starts.extend(self.waiting.iter().cloned().zip(1..self.waiting.len()));
        }
        for (base, unsigned_before) in starts {
            if let Ok(signed) = self.prove(&base, &commit)? {
                self.give_up(unsigned_before)?;
                return self.accept(signed);
            }
        }
        Ok(())
    }

    /// Asks for a proof of all that changes from `base` to `last`.
    fn prove(
        &mut self,
        base: &Commit,
        last: &Commit,
    ) -> Result<Result<Signed, Vec<Unsigned>>, GitError> {
        let mut changes = Vec::new();
        let mut excused = BTreeSet::new();
        for difference in self.repository.differences(&base.tree, &last.tree)? {
            if self.project.rules.need(&difference.path) == Need::Nothing {
                continue;
            }
            let change = self.read(difference)?;
            if self.project.is_record_of_another(&change) {
                excused.insert(change.path);
            } else {
                changes.push(change);
            }
        }
        Ok(proof::prove(Question {
            rules: &self.project.rules,
            changes: &Vec::from_iter(&changes),
            excused: &excused,
            documents: &self.project.documents_about(&changes),
            standing: &self.project.standing_at(last.time),
            circumstances: Circumstances {
                time: Some(last.time),
                is_used: &|id| self.used.contains(id),
            },
        }))
    }

    fn read(&mut self, Difference { path, before, after }: Difference) -> Result<PathChange, GitError> {
        let before = before.map(|entry| self.repository.read(&entry)).transpose()?;
        let after = after.map(|entry| self.repository.read(&entry)).transpose()?;
        Ok(PathChange { path, before, after })
    }

    /// Records that all waiting commits are signed.
    fn accept(&mut self, Signed { signatures, approvals }: Signed) -> Result<(), GitError> {
        let commits = self.waiting.len();
        let Some(last) = self.waiting.pop_back().filter(|_| self.report.stopped.is_none()) else {
            return Ok(());
        };
        self.waiting.clear();
        let uses_document = !approvals.is_empty();
        self.used.extend(approvals);
        self.project.forget_documents(&signatures);
        self.report.add(Merge { commit: last.id.clone(), commits, signatures, unsigned: vec![] });
        self.advance_to(last, uses_document)
    }

    /// Records that the first `count` waiting commits are not signed.
    fn give_up(&mut self, count: usize) -> Result<(), GitError> {
        let Some(last) = self.waiting.drain(..count).next_back() else { return Ok(()) };
        let Some(base) = self.recent.back().cloned() else { return Ok(()) };
        let (signatures, unsigned) = match self.prove(&base, &last)? {
            // An earlier part has been given up, and this one needs no more than it has.
            Ok(signed) => {
                self.used.extend(signed.approvals);
                (signed.signatures, Vec::new())
            }
            Err(unsigned) => (Vec::new(), unsigned),
        };
        let changes_rules =
            unsigned.iter().any(|one| self.project.rules.need(&one.path) == Need::HighestQuorums);
        let unsigned = unsigned.into_iter().map(UnsignedPath::from).collect();
        self.report.add(Merge { commit: last.id.clone(), commits: count, signatures, unsigned });
        if changes_rules {
            self.report.stop(&last.id, "its rules are not signed".to_owned());
            return Ok(());
        }
        self.advance_to(last, true)
    }

    /// Makes a commit the base of what follows. `is_final` says that no later pull request can
    /// begin before it.
    fn advance_to(&mut self, commit: Commit, is_final: bool) -> Result<(), GitError> {
        if let Some(base) = self.recent.back() {
            let differences = self.repository.differences(&base.tree, &commit.tree)?;
            if let Err(error) = self.project.follow_rules(self.repository, &differences)? {
                self.report.stop(&commit.id, countersign_core::error_chain::to_line(&error));
            }
        }
        if is_final {
            self.recent.clear();
        } else if self.recent.len() == MAX_COMMITS_PER_MERGE {
            self.recent.pop_front();
        }
        self.recent.push_back(commit);
        Ok(())
    }
}
