//! Divides a branch into merges, and proves each by the rules before it.
//!
//! Git does not mark where a rebased pull request begins. `find` proposes that, and is not trusted:
//! `judge` decides about each proposal. A wrong one can make a good history fail, but no bad one pass.

mod documents;
mod fetched;
mod find;
mod judge;
pub mod line;
mod project;

use std::collections::{HashMap, HashSet};

use countersign_core::instant::Instant;
use thiserror::Error;

use self::documents::Documents;
use self::fetched::FetchedRecords;
use self::judge::{Judge, Line};
use self::line::{Graph, find_line, is_valid};
use self::project::Project;
pub use self::project::RulesError;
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
    let (mut report, bypassed) = verify_line(repository, range, commits_per_merge)?;
    // A merge can have an old commit as its first parent, and so take back all that came after it. Only
    // a signed history shows that, because anybody can write commits whose own keys vouch for an entry.
    if let Some(last) = bypassed.filter(|_| report.passed) {
        let recorded = Range { tip: &last, pull_request: None, ..range };
        match verify_line(repository, recorded, commits_per_merge) {
            Ok((side, _)) if side.passed => {
                let reason = format!("the branch leads past the recorded merge {last}");
                report.stop(&report.tip.clone(), reason);
            }
            Ok(_) | Err(HistoryError::NotOnBranch(_)) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(report)
}

/// Also returns the last commit of the oldest recorded merge that the line leaves out.
fn verify_line(
    repository: &mut Repository,
    range: Range<'_>,
    commits_per_merge: usize,
) -> Result<(Report, Option<String>), HistoryError> {
    let pinned = repository.commit(range.pinned)?;
    let tip = repository.commit(range.tip)?;

    let files = repository.all_files(&pinned.tree)?;
    let project = Project::open(repository, &files, range.prefix)?
        .map_err(|error| HistoryError::PinnedRules(pinned.id.clone(), error))?;
    let fetched = FetchedRecords::read(repository, &project.rules, range.now)?;
    let (line, bypassed) = read_line(repository, &pinned, &tip, &fetched, range)?;
    let documents =
        Documents::open(repository, &pinned, &fetched, &project.rules, pinned.time.min(range.now))?;
    let report = Report::new(pinned.id.clone(), tip.id);
    let mut judge =
        Judge::new(repository, project, documents, &fetched, report, &line, commits_per_merge);
    find::find_merges(&mut judge)?;
    Ok((judge.finish(), bypassed))
}

/// The commits after the pinned one, each with the time at which it is judged. Also returns the last
/// commit of the oldest recorded merge that the tip has, and that is neither among them nor pinned.
fn read_line(
    repository: &mut Repository,
    pinned: &Commit,
    tip: &Commit,
    fetched: &FetchedRecords,
    range: Range<'_>,
) -> Result<(Line, Option<String>), HistoryError> {
    let all = repository.ancestry(tip)?;
    let by_id: HashMap<&str, &Commit> =
        all.iter().map(|commit| (commit.id.as_str(), commit)).collect();
    let graph: Graph<'_> = all
        .iter()
        .map(|commit| (commit.id.as_str(), commit.parents.iter().map(String::as_str).collect()))
        .collect();
    let mut recorded = Vec::from_iter(fetched.all_recorded());
    recorded.sort_by_key(|recorded| recorded.position);
    let entries = Vec::from_iter(recorded.iter().map(|set| (&set.entry, set.envelope.as_slice())));

    let trusted = repository.ancestry(pinned)?;
    let mut trust_at = |commit: &str| {
        let files = repository.all_files(&by_id.get(commit)?.tree).ok()?;
        let rules = Project::open(repository, &files, range.prefix).ok()?.ok()?.rules;
        Some((rules.settings.name, rules.root))
    };
    let ids = find_line(&graph, &tip.id, &entries, &mut trust_at);
    let known: HashSet<&str> =
        trusted.iter().map(|commit| commit.id.as_str()).chain(ids.iter().copied()).collect();
    let bypassed = entries.iter().find(|(entry, envelope)| {
        graph.contains_key(entry.last.as_str())
            && !known.contains(entry.last.as_str())
            && is_valid(envelope, trust_at(&entry.base))
    });
    let mut ids = ids.into_iter();
    if !ids.any(|id| id == pinned.id) {
        return Err(HistoryError::NotOnBranch(pinned.id.clone()));
    }
    let mut commits = Vec::from_iter(ids.filter_map(|id| by_id.get(id).copied().cloned()));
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
    Ok((Line { pinned: pinned.clone(), commits }, bypassed.map(|(entry, _)| entry.last.clone())))
}
