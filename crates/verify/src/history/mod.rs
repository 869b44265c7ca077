//! Walks along the first parents of a branch, and proves each merge by the rules before it.
//!
//! A merge commit or a squash is one commit. A rebased pull request is several, whose approvals come
//! after its edits, and Git does not mark where it begins. So a commit that is not signed waits until
//! approvals sign it together with later ones. Commits that no approval includes are judged one by one.
//!
//! With records beside the branch, the applier's entry says which commits are one merge.

mod documents;
mod fetched;
mod project;
mod walk;

use countersign_core::instant::Instant;
use thiserror::Error;

use self::documents::Documents;
use self::fetched::FetchedRecords;
use self::project::Project;
pub use self::project::RulesError;
use self::walk::Walk;
use crate::git::{Commit, GitError, Repository};
use crate::report::Report;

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

/// Verifies every merge since the pinned commit. Of a rebased pull request, only the result is verified.
///
/// # Errors
/// [`HistoryError`]. A merge that is not signed is no error, but a part of the report.
pub fn verify(repository: &mut Repository, range: Range<'_>) -> Result<Report, HistoryError> {
    verify_merges(repository, range, MAX_COMMITS_PER_MERGE)
}

/// Verifies every commit since the pinned one by itself. That refuses rebased pull requests, and so
/// nobody can pass a push off as the beginning of one.
///
/// # Errors
/// As [`verify`].
pub fn verify_each_commit(
    repository: &mut Repository,
    range: Range<'_>,
) -> Result<Report, HistoryError> {
    verify_merges(repository, range, 1)
}

fn verify_merges(
    repository: &mut Repository,
    range: Range<'_>,
    commits_per_merge: usize,
) -> Result<Report, HistoryError> {
    let pinned = repository.commit(range.pinned)?;
    let tip = repository.commit(range.tip)?;
    let commits = list_commits(repository, &pinned, &tip, range)?;
    let files = repository.all_files(&pinned.tree)?;
    let project = Project::open(repository, &files, range.prefix)?
        .map_err(|error| HistoryError::PinnedRules(pinned.id.clone(), error))?;
    let fetched = FetchedRecords::read(repository, &project.rules, range.now)?;
    let documents =
        Documents::open(repository, &pinned, &fetched, &project.rules, pinned.time.min(range.now))?;
    let report = Report::new(pinned.id.clone(), tip.id);
    let walk =
        Walk::new(repository, project, documents, &fetched, report, &pinned, commits_per_merge);
    Ok(walk.through(&commits)?)
}

/// The commits after the pinned one, each with the time at which it is judged.
fn list_commits(
    repository: &Repository,
    pinned: &Commit,
    tip: &Commit,
    range: Range<'_>,
) -> Result<Vec<Commit>, HistoryError> {
    let mut commits = repository.commits_since(pinned, tip)?;
    let start = commits.first().map_or(Some(&tip.id), |first| first.parent.as_ref());
    if start != Some(&pinned.id) {
        return Err(HistoryError::NotOnBranch(pinned.id.clone()));
    }
    if let Some(name) = range.pull_request {
        let head = repository.commit(name)?;
        commits.push(Commit { tree: repository.merge(tip, &head)?, time: range.now, ..head });
    }
    // Anybody can choose the date of a commit. At least it must not run backwards or ahead.
    let mut time = pinned.time;
    for commit in &mut commits {
        time = commit.time.max(time).min(range.now);
        commit.time = time;
    }
    Ok(commits)
}
