//! Signs a statement with a person's key, and names its files.

use countersign_core::document::exit_code::Code;
use countersign_core::document::statement::ApprovalId;
use countersign_core::trust::envelope;
use countersign_core::trust::key::PublicKey;
use countersign_project::custody::security_key;
use countersign_project::workflow_error::WorkflowError;

use crate::Session;
use crate::session::checkout;
use crate::session::keys::{KeyHolder, Person, PersonSigner};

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
        Some(PersonSigner::SshKeygen(key, holder)) => {
            session.pause_progress();
            let signature = sign_with_ssh_keygen(&statement, key, holder, session)?;
            Ok(vec![
                (format!("{name}.json"), statement),
                (format!("{name}.json.sig"), signature.into_bytes()),
            ])
        }
        Some(PersonSigner::Key(signer)) => {
            let envelope = envelope::seal(&statement, &**signer).map_err(WorkflowError::general)?;
            Ok(vec![(format!("{name}.intoto.json"), envelope)])
        }
    }
}

fn sign_with_ssh_keygen(
    statement: &[u8],
    key: &PublicKey,
    holder: &KeyHolder,
    session: &Session<'_>,
) -> Result<String, WorkflowError> {
    let mut environment = session.environment.clone();
    let scratch;
    let file = match holder {
        KeyHolder::File(path) => path.clone(),
        // Given only the public key, `ssh-keygen` asks the agent.
        KeyHolder::Agent(socket) => {
            environment.push(("SSH_AUTH_SOCK".into(), socket.into()));
            scratch = checkout::temp_folder("base", session)?;
            scratch.write("key.pub", key.to_openssh().as_bytes())?;
            scratch.path().join("key.pub")
        }
    };
    if session.can_prompt() {
        security_key::prompt_at_terminal(key, &file, &mut environment);
    }
    security_key::sign(statement, key, &file, &environment)
        .map_err(|error| WorkflowError::from_error(Code::Error, &error).hint(error.hint()))
}

pub(super) fn file_name(person: &Person, id: &ApprovalId) -> String {
    let short: String = id.as_str().chars().take(12).collect();
    format!("{}-{short}", person.principal)
}
