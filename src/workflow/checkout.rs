//! Access to the project's Git checkout, for commands that handle edits and pull requests.

use std::time::Duration;

use super::keys;
use super::ledger::open::git_surroundings;
use crate::document::exit_code::Code;
use crate::document::statement::ApprovalId;
use crate::files::Scratch;
use crate::git::ObjectId;
use crate::request::{RequestError, WorkTree, write_rules};
use crate::workflow::Session;
use crate::workflow::WorkflowError;

/// Opens the checkout, with a timeout for each Git command.
///
/// # Errors
/// The project is not in a checkout, or Git fails.
pub(crate) fn open(
    patience: Duration,
    session: &mut Session<'_>,
) -> Result<WorkTree, WorkflowError> {
    let project = session.project()?;
    let surroundings = git_surroundings(patience, session);
    WorkTree::of(&project, &surroundings).map_err(|error| fault(&error))
}

/// Extracts a commit's configuration, trust root and policies into a temporary folder.
///
/// # Errors
/// They cannot be read or written.
pub(crate) fn rules(
    tree: &WorkTree,
    commit: &ObjectId,
    session: &Session<'_>,
) -> Result<Scratch, WorkflowError> {
    let files = scratch("base", session)?;
    write_rules(tree, commit, &files).map_err(|error| fault(&error))?;
    Ok(files)
}

/// Creates a private temporary folder.
pub(crate) fn scratch(kind: &str, session: &Session<'_>) -> Result<Scratch, WorkflowError> {
    let name: ApprovalId = keys::random_id()?;
    let made = Scratch::made(&session.state()?.join(kind), name.as_str());
    made.map_err(|error| WorkflowError::of(Code::Error, &error))
}

pub(crate) fn fault(error: &RequestError) -> WorkflowError {
    WorkflowError::of(Code::Error, error).hint(error.hint())
}
