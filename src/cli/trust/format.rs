//! `trust fmt`: formats trust.json. After a merge or a manual edit it gets a new version, because
//! each version must identify exactly one content.

use std::path::Path;
use std::time::Duration;

use countersign_commands::ledger::open::git_environment;
use countersign_core::document::exit_code::Code;
use countersign_core::trust::root::{MAX_BYTES, TrustRoot};
use countersign_project::git::{GitError, Repository, WorkTreeLocation};
use countersign_project::trust_edit;
use countersign_project::workflow_error::WorkflowError;
use countersign_terminal::session::Session;

/// How long git may take.
const GIT_TIMEOUT: Duration = Duration::from_secs(30);

/// Returns the trust root to write, with a new version if needed.
pub(super) fn format_root(
    root: &TrustRoot,
    folder: &Path,
    session: &mut Session<'_, '_>,
) -> Result<TrustRoot, WorkflowError> {
    let earlier = committed_roots(folder, session).map_err(|error| {
        WorkflowError::from_error(Code::Error, &error)
            .hint("the committed versions of trust.json are compared, so that a merge gets a version of its own")
    })?;
    trust_edit::merged(root, &earlier).map_err(super::root_error)
}

/// Reads trust.json from both sides of a merge, or else from HEAD. Skips invalid versions, and
/// returns nothing outside a work tree.
fn committed_roots(
    folder: &Path,
    session: &mut Session<'_, '_>,
) -> Result<Vec<TrustRoot>, GitError> {
    let surroundings = git_environment(GIT_TIMEOUT, &session.workflow());
    let within = match WorkTreeLocation::discover(folder, &surroundings) {
        Ok(Some(within)) => within,
        // Without Git, there cannot have been a merge.
        Ok(None) | Err(GitError::Program { .. }) => return Ok(Vec::new()),
        Err(error) => return Err(error),
    };
    let repository = Repository::open(&within.top, surroundings)?;
    let path = format!("{}trust.json", within.prefix);
    let mut found = Vec::new();
    for commit in repository.base_commits()? {
        let most = u64::try_from(MAX_BYTES).unwrap_or(u64::MAX);
        let bytes = repository.file(&commit, &path, most)?;
        found.extend(bytes.and_then(|bytes| TrustRoot::parse(&bytes).ok()));
    }
    Ok(found)
}
