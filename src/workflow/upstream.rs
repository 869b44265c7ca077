//! Polls the remote for changed plans while the web page is open, and pulls them on request.

use std::time::Duration;

use super::checkout::{self, fault};
use super::{Session, WorkflowError};
use crate::request::{News, follow, upstream_news};

/// How long the remote may take.
const PATIENCE: Duration = Duration::from_secs(30);

/// Finds plans that changed upstream on the current branch. Returns `None` if there is nothing
/// new, no branch or no remote.
///
/// # Errors
/// The remote is unreachable.
pub(crate) fn news(session: &mut Session<'_>) -> Result<Option<News>, WorkflowError> {
    let tree = checkout::open(PATIENCE, session)?;
    upstream_news(&tree).map_err(|error| fault(&error))
}

/// Fast-forwards the checkout to the upstream changes.
///
/// # Errors
/// A local edit conflicts, or there are local commits that upstream lacks.
pub(crate) fn update(news: &News, session: &mut Session<'_>) -> Result<(), WorkflowError> {
    let tree = checkout::open(PATIENCE, session)?;
    follow(&tree, news)
        .map_err(|error| fault(&error).hint("commit or undo what was edited here, then `git pull`"))
}
