//! Signs a statement with a person's key, and names its files.

use countersign_core::document::exit_code::Code;
use countersign_core::document::statement::ApprovalId;
use countersign_core::trust::envelope;
use countersign_project::custody::security_key;
use countersign_project::workflow_error::WorkflowError;

use crate::Session;
use crate::session::keys::{Person, PersonSigner};

/// Signs a statement. Returns the name and content of its file, and of its signature if that is separate.
pub(crate) fn signature_files(
    statement: Vec<u8>,
    person: &Person,
    id: &ApprovalId,
    session: &mut Session<'_>,
) -> Result<Vec<(String, Vec<u8>)>, WorkflowError> {
    let name = file_name(person, id);
    match &person.signer {
        None => Err(WorkflowError::new(Code::Error, "there is no private key to sign with")),
        Some(PersonSigner::SecurityKey(key, handle)) => {
            session.pause_progress();
            let signature = security_key::sign(&statement, key, handle, &session.environment)
                .map_err(|error| {
                    WorkflowError::from_error(Code::Error, &error).hint(error.hint())
                })?;
            Ok(vec![
                (format!("{name}.json"), statement),
                (format!("{name}.json.sig"), signature.into_bytes()),
            ])
        }
        Some(PersonSigner::Key(signer)) => {
            let envelope = envelope::seal(&statement, signer).map_err(WorkflowError::general)?;
            Ok(vec![(format!("{name}.intoto.json"), envelope)])
        }
    }
}

pub(super) fn file_name(person: &Person, id: &ApprovalId) -> String {
    let short: String = id.as_str().chars().take(12).collect();
    format!("{}-{short}", person.principal)
}
