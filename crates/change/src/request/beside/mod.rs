//! Keeps the records of pull requests beside their branches. [`countersign_verify::beside`] has the formats.
//!
//! All other code reads records from `plans/`. So they are added to a tree ([`Records::add_to`]) or to
//! the work tree ([`Records::unpack`]), as if the pull request had committed them.

mod matching;
mod merges;
mod records;
mod request_ref;

use countersign_core::error_chain;
use countersign_project::git::{
    CommitAuthor, Edit, GitError, NewCommit, ObjectId, RefName, RefPushStatus, RefUpdate,
    Repository,
};
use countersign_verify::beside::{RECORDS_BRANCH, REQUEST_REFS};

pub use matching::are_diffs_of;
pub use merges::{RecordedMerge, RecordedMerges};
pub use records::Records;
pub use request_ref::{RequestRef, RequestSummary};

use super::RequestError;

/// The file of a [`RequestSummary`].
const SUMMARY_FILE: &str = "request.json";
/// How often a commit is pushed while others push to the same ref.
const MAX_PUSHES: usize = 8;
/// The most that is read at once, in bytes.
const MAX_BYTES: u64 = 1 << 30;

/// What fetches the refs of all pull requests, and the records branch.
///
/// # Errors
/// [`GitError`].
pub fn refspecs_beside(repository: &Repository) -> Result<Vec<String>, GitError> {
    let tracking = repository.tracking_ref(RECORDS_BRANCH)?;
    // As a pattern, the branch may be missing.
    let branch = format!("+refs/heads/{RECORDS_BRANCH}*:{tracking}*");
    Ok(vec![format!("+{REQUEST_REFS}/*:{REQUEST_REFS}/*"), branch])
}

/// Fetches them from the default remote.
///
/// # Errors
/// [`GitError`].
pub fn fetch_beside(repository: &Repository) -> Result<(), GitError> {
    repository.mirror_refs(&repository.default_remote()?, &refspecs_beside(repository)?)
}

/// Pushes a commit with `edits` on top of `parent`, unless they change nothing. Returns the ref's commit,
/// or `None` if somebody else has pushed first.
fn push_on_top(
    repository: &Repository,
    name: &RefName,
    parent: Option<&ObjectId>,
    edits: Vec<Edit>,
    message: &str,
) -> Result<Option<ObjectId>, RequestError> {
    let author = CommitAuthor::countersign();
    let new = repository
        .commit(&NewCommit { parent, edits, author, message: message.to_owned() })?
        .commit;
    if let Some(parent) = parent
        && repository.differences(parent, &new)?.is_empty()
    {
        return Ok(Some(parent.clone()));
    }
    let update = RefUpdate { name: name.clone(), expected: parent.cloned(), new: new.clone() };
    let pushed = repository.push(&repository.default_remote()?, &[update], false);
    let reason = match pushed.map(|mut statuses| statuses.pop()) {
        Ok(Some(RefPushStatus::Accepted)) => return Ok(Some(new)),
        Ok(Some(RefPushStatus::Refused(reason))) => reason,
        Ok(_) => return Ok(None),
        Err(error) => error_chain::to_line(&error),
    };
    Err(RequestError::RecordsNotPushed(name.to_string(), reason))
}

fn contended_error(name: &RefName) -> RequestError {
    RequestError::RecordsNotPushed(name.to_string(), "others keep pushing to it".to_owned())
}
