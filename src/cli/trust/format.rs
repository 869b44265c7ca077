//! `trust fmt`: formats trust.json. After a merge or a manual edit it gets a new version, because
//! each version must identify exactly one content.

use std::path::Path;
use std::time::Duration;

use crate::cli::session::Session;
use crate::document::exit_code::Code;
use crate::git::{GitError, Repository, Within};
use crate::trust::root::{MAX_BYTES, TrustRoot};
use crate::workflow::WorkflowError;
use crate::workflow::ledger::open::git_surroundings;

/// How long git may take.
const PATIENCE: Duration = Duration::from_secs(30);

/// Returns the trust root to write, with a new version if needed.
pub(super) fn formatted(
    root: &TrustRoot,
    folder: &Path,
    session: &mut Session<'_, '_>,
) -> Result<TrustRoot, WorkflowError> {
    let earlier = committed(folder, session).map_err(|error| {
        WorkflowError::of(Code::Error, &error)
            .hint("the committed versions of trust.json are compared, so that a merge gets a version of its own")
    })?;
    root.merged(&earlier).map_err(|error| super::root_fault(&error))
}

/// Reads trust.json from both sides of a merge, or else from HEAD. Skips invalid versions, and
/// returns nothing outside a work tree.
fn committed(folder: &Path, session: &mut Session<'_, '_>) -> Result<Vec<TrustRoot>, GitError> {
    let surroundings = git_surroundings(PATIENCE, &mut session.work());
    let within = match Within::of(folder, &surroundings) {
        Ok(Some(within)) => within,
        // Without Git, there cannot have been a merge.
        Ok(None) | Err(GitError::Program { .. }) => return Ok(Vec::new()),
        Err(error) => return Err(error),
    };
    let repository = Repository::open(&within.top, surroundings)?;
    let path = format!("{}trust.json", within.prefix);
    let mut found = Vec::new();
    for commit in repository.origins()? {
        let most = u64::try_from(MAX_BYTES).unwrap_or(u64::MAX);
        let bytes = repository.file(&commit, &path, most)?;
        found.extend(bytes.and_then(|bytes| TrustRoot::parse(&bytes).ok()));
    }
    Ok(found)
}
