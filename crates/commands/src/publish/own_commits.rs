//! The commits that the publisher makes itself. Once an emergency has gone ahead, the published branch
//! has commits that the protected one lacks, and their subjects say what they stand for.

use std::collections::BTreeSet;

use countersign_change::request::config_at;
use countersign_core::document::exit_code::Code;
use countersign_core::instant::Instant;
use countersign_project::git::{BranchStep, GitError, ObjectId, Repository};
use countersign_project::workflow_error::WorkflowError;

use super::controllers::find_commit_verification;
use super::record::Position;
use super::repositories::Repositories;

const EMERGENCY: &str = "Publish the emergency of ";
const CATCH_UP: &str = "Publish ";
pub(super) const HOW_TO_SIGN: &str = "set `commit.gpgsign`, `user.signingkey` and `gpg.format` in the Git configuration of the publisher's user, and give the controller that public key";

/// Commits `files`, which have the emergency of the commit `urgent`, on top of what is published.
pub(super) fn commit_emergency(
    repositories: &Repositories<'_>,
    files: &ObjectId,
    urgent: &ObjectId,
    published: &ObjectId,
    date: Instant,
) -> Result<ObjectId, WorkflowError> {
    ensure_deployable(repositories, published)?;
    let subject = format!("{EMERGENCY}{urgent}");
    let repository = repositories.repository();
    repository
        .commit_of_tree(files, &[published], &subject, date.unix_seconds())
        .map_err(commit_error)
}

/// A descendant of `published` with the files of `source`: that commit itself if possible.
pub(super) fn commit_for(
    repositories: &Repositories<'_>,
    source: &ObjectId,
    published: &ObjectId,
    date: Instant,
) -> Result<ObjectId, WorkflowError> {
    let repository = repositories.repository();
    if repository.is_ancestor(published, source)? {
        return Ok(source.clone());
    }
    ensure_deployable(repositories, source)?;
    let subject = format!("{CATCH_UP}{source}");
    let parents = [source, published];
    repository.commit_of_tree(source, &parents, &subject, date.unix_seconds()).map_err(commit_error)
}

/// The manifest in `commit` by which a controller would refuse a commit of this publisher as unsigned.
pub(super) fn find_refusing_manifest(
    repositories: &Repositories<'_>,
    commit: &ObjectId,
) -> Result<Option<String>, WorkflowError> {
    if repositories.repository().signs_commits()? {
        return Ok(None);
    }
    let Some(config) = config_at(&repositories.tree, commit)? else { return Ok(None) };
    Ok(find_commit_verification(&repositories.tree, commit, &config, &repositories.route.to)?)
}

/// A commit that the controller refuses would count as published, and never be deployed.
fn ensure_deployable(
    repositories: &Repositories<'_>,
    commit: &ObjectId,
) -> Result<(), WorkflowError> {
    let Some(path) = find_refusing_manifest(repositories, commit)? else { return Ok(()) };
    Err(WorkflowError::new(Code::Error, "the publisher has to make a commit, and cannot sign it")
        .because(format!("{path} lets the controller take only signed commits"))
        .hint(HOW_TO_SIGN))
}

fn commit_error(error: GitError) -> WorkflowError {
    WorkflowError::new(Code::Error, "the publisher cannot make its commit")
        .because(error.to_string())
        .hint("if its user has `commit.gpgsign` on, the signing key must work without a passphrase prompt")
}

/// Reads from a published commit how far the protected branch was published. `None` if it has something
/// that is not in the history of `tip`.
///
/// Whoever can write the published repository can forge a subject, so the files must bear it out.
pub(super) fn read_position(
    repository: &Repository,
    published: &ObjectId,
    tip: &ObjectId,
) -> Result<Option<Position>, GitError> {
    let is_on_branch = |commit: &ObjectId| {
        Ok::<bool, GitError>(repository.contains(commit)? && repository.is_ancestor(commit, tip)?)
    };
    let (mut commit, mut emergencies) = (published.clone(), BTreeSet::new());
    while !is_on_branch(&commit)? {
        let Some(BranchStep { parent: Some(parent), subject, .. }) =
            repository.branch_steps(&commit, 1)?.pop()
        else {
            return Ok(None);
        };
        let urgent = subject.strip_prefix(EMERGENCY).and_then(|id| id.parse::<ObjectId>().ok());
        let is_own = match &urgent {
            Some(urgent) => {
                is_on_branch(urgent)? && takes_only_from(repository, &commit, &parent, urgent)?
            }
            None => {
                subject == format!("{CATCH_UP}{parent}")
                    && repository.tree_of(&commit)? == repository.tree_of(&parent)?
            }
        };
        if !is_own {
            return Ok(None);
        }
        emergencies.extend(urgent);
        commit = parent;
    }
    Ok(Some(Position { source: commit, emergencies, published: published.clone() }))
}

/// Whether each file that `commit` changes is then as `source` has it.
fn takes_only_from(
    repository: &Repository,
    commit: &ObjectId,
    parent: &ObjectId,
    source: &ObjectId,
) -> Result<bool, GitError> {
    let paths_since = |earlier: &ObjectId| {
        let differences = repository.differences(earlier, commit)?.into_iter();
        Ok::<BTreeSet<String>, GitError>(differences.map(|difference| difference.path).collect())
    };
    Ok(paths_since(parent)?.is_disjoint(&paths_since(source)?))
}

/// How many commits up to `tip` wait behind `published`. `None` if that has a commit which is neither
/// the protected branch's nor the publisher's.
///
/// # Errors
/// The commits cannot be read.
pub fn count_waiting(
    repository: &Repository,
    published: &ObjectId,
    tip: &ObjectId,
) -> Result<Option<usize>, GitError> {
    let Some(position) = read_position(repository, published, tip)? else { return Ok(None) };
    Ok(Some(repository.first_parents_after(&position.source, tip)?.len()))
}
