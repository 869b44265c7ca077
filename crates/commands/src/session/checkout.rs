//! Access to the project's Git checkout, for commands that handle edits and pull requests.

use std::time::Duration;

use countersign_change::request::{WorkTree, export_trusted_side};
use countersign_core::document::statement::ApprovalId;
use countersign_project::files::Scratch;
use countersign_project::git::ObjectId;
use countersign_project::workflow_error::WorkflowError;

use super::keys;
use crate::Session;
use crate::ledger::open::git_environment;

/// How long each Git command may take that reads only the checkout.
pub const LOCAL_TIMEOUT: Duration = Duration::from_secs(60);

/// Opens the checkout, with a timeout for each Git command. It is located once per command.
///
/// # Errors
/// The project is not in a checkout, or Git fails.
pub fn open(timeout: Duration, session: &Session<'_>) -> Result<WorkTree, WorkflowError> {
    let project = session.project()?;
    if let Some(tree) = session.with_cache(|known| known.checkouts.get(&project).cloned()) {
        return Ok(tree.with_timeout(timeout));
    }
    let tree = WorkTree::discover(&project, &git_environment(timeout, session))?;
    // A shallow clone stops being one when its history is fetched.
    if !tree.repository().is_shallow() {
        session.with_cache(|known| known.checkouts.insert(project, tree.clone()));
    }
    Ok(tree)
}

/// Writes the work tree, as it would be committed, as a tree of the repository.
pub(crate) fn snapshot(tree: &WorkTree, session: &Session<'_>) -> Result<ObjectId, WorkflowError> {
    Ok(tree.repository().snapshot_work_tree(&temp_folder("render", session)?)?)
}

/// Extracts a commit's configuration, trust root and policies into a temporary folder.
///
/// # Errors
/// They cannot be read or written.
pub fn extract_rules(
    tree: &WorkTree,
    commit: &ObjectId,
    session: &Session<'_>,
) -> Result<Scratch, WorkflowError> {
    let files = temp_folder("base", session)?;
    export_trusted_side(tree, commit, &files)?;
    Ok(files)
}

/// Creates a private temporary folder.
pub fn temp_folder(kind: &str, session: &Session<'_>) -> Result<Scratch, WorkflowError> {
    let name: ApprovalId = keys::random_id()?;
    Scratch::create(&session.state()?.join(kind), name.as_str()).map_err(WorkflowError::general)
}
