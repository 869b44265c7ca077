//! What the mark of the last merge that the applier has tried points to.
//!
//! The push of a merge to a branch would start the team's `on: push` workflows a second time. So a mark
//! that is a branch gets a commit of its own, which has the merge as a parent and tells CI to skip it.
//! Sources: GitHub, "Skipping workflow runs"; `SKIP_WORKFLOW_STRINGS` of Gitea.

use countersign_project::git::{GitError, ObjectId, RefName, Repository};

/// The subject of the commit that marks a merge. The scripts have it too, with a variable for the merge.
pub(crate) fn mark_subject(merge: &str) -> String {
    format!("Tried {merge} [skip ci]")
}

/// The commit that moves the mark `name` from `previous` to a merge, without rewriting it.
///
/// # Errors
/// [`GitError`].
pub fn mark_commit(
    repository: &Repository,
    name: &RefName,
    previous: Option<&ObjectId>,
    merge: &ObjectId,
) -> Result<ObjectId, GitError> {
    if !name.as_str().starts_with("refs/heads/") {
        return Ok(merge.clone());
    }
    let parents = Vec::from_iter(previous.into_iter().chain([merge]));
    let now = (repository.environment().clock)().unix_seconds();
    repository.commit_of_tree(merge, &parents, &mark_subject(merge.as_str()), now)
}

/// Whether the default remote has the mark `name`, and that is not yet at `merge`.
///
/// # Errors
/// [`GitError`].
pub fn is_mark_behind(
    repository: &Repository,
    name: &RefName,
    merge: &ObjectId,
) -> Result<bool, GitError> {
    let remote = repository.default_remote()?;
    let Some(mark) = repository.remote_ref(&remote, name)? else { return Ok(false) };
    repository.fetch_commits(&remote, &[&mark])?;
    Ok(!(repository.contains(merge)? && repository.is_ancestor(merge, &mark)?))
}
