//! Creates the empty ledger of a project.

use countersign_ledger::Ledger;
use countersign_project::config::{self, Config};
use countersign_project::workflow_error::WorkflowError;

use super::open::{OpenBackend, OpenMode, open};
use crate::Session;
use crate::session::keys;

/// A newly created ledger.
#[derive(Debug)]
pub struct CreatedLedger {
    /// Where it is.
    pub place: String,
    /// The result of the store's self-test, if one was required.
    pub proof: Option<String>,
}

/// Makes the empty ledger of a project.
///
/// # Errors
/// The ledger exists already, or its store cannot be reached or fails the self-test.
pub fn create(
    config: &Config,
    ledger: &config::Ledger,
    session: &mut Session<'_>,
) -> Result<CreatedLedger, WorkflowError> {
    let id = keys::random_id()?;
    let now = session.now();
    let OpenBackend { backend, proof } = open(config, ledger, OpenMode::Create, session)??;
    let ledger = Ledger::create(backend, &config.name, id, now)?;
    Ok(CreatedLedger { place: ledger.location(), proof })
}
