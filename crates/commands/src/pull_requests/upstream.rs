//! Polls the remote for changed plans while the web page is open, and pulls them on request.

use std::time::Duration;

use countersign_change::request::{UpstreamChanges, fast_forward, fetch_upstream_changes};
use countersign_project::workflow_error::WorkflowError;

use crate::Session;
use crate::session::checkout;

/// How long the remote may take.
const GIT_TIMEOUT: Duration = Duration::from_secs(30);

/// Finds plans that changed upstream on the current branch. Returns `None` if there is nothing
/// new, no branch or no remote.
///
/// # Errors
/// The remote is unreachable.
pub fn fetch_changes(session: &mut Session<'_>) -> Result<Option<UpstreamChanges>, WorkflowError> {
    let tree = checkout::open(GIT_TIMEOUT, session)?;
    fetch_upstream_changes(&tree).map_err(WorkflowError::from)
}

/// Fast-forwards the checkout to the upstream changes.
///
/// # Errors
/// A local edit conflicts, or there are local commits that upstream lacks.
pub fn update(news: &UpstreamChanges, session: &mut Session<'_>) -> Result<(), WorkflowError> {
    let tree = checkout::open(GIT_TIMEOUT, session)?;
    fast_forward(&tree, news).map_err(|error| {
        WorkflowError::from(error).hint("commit or undo what was edited here, then `git pull`")
    })
}
