//! Loads the secrets that a proposal refers to and the key that masks them. A proposal without a
//! Secret needs neither.

use std::path::Path;

use zeroize::Zeroizing;

use super::external_access;
use crate::config::Target;
use crate::custody::masking::{MaskingError, MaskingKey, PlanMask};
use crate::custody::state_dir::{StateDir, StateError};
use crate::custody::vault::{self, SECRET_COMMAND_TIMEOUT, SecretSourceContext, Vault, VaultError};
use crate::document::exit_code::Code;
use crate::document::proposal::Proposal;
use crate::gate::Trusted;
use crate::workflow::WorkflowError;
use crate::workflow::{Session, state_error};

/// The environment variable that overrides the masking key in the state folder.
const VARIABLE: &str = "COUNTERSIGN_MASKING_KEY";

/// The vault of a proposal, opened for its target.
pub(crate) fn open_vault(
    proposal: &Proposal,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<Vault, WorkflowError> {
    let target = trusted.config.target(&proposal.environment, &proposal.target);
    // An unknown target is reported later, when it is used.
    if !target.is_ok_and(Target::accepts_secrets) || !vault::touches_a_secret(proposal) {
        return Ok(Vault::empty());
    }
    let references: Vec<_> = proposal.operations.iter().flat_map(vault::references).collect();
    let mask = match masking_key(session)? {
        Some(key) => Some(
            plan_mask(&key, proposal)
                .map_err(|error| WorkflowError::from_error(Code::Error, &error))?,
        ),
        // A stack may have no secrets. If it has any, they cannot be shown without a key.
        None if references.is_empty() && vault::may_show_secrets(proposal) => None,
        None => {
            return Err(WorkflowError::new(
                Code::Error,
                "the proposal has a Secret, and there is no masking key",
            )
            .hint(format!("`countersign init` makes one; a pipeline sets {VARIABLE}")));
        }
    };
    // Secret sources are relative to the folder that the configuration was read from.
    let folder = session.trusted_folder(false)?;
    if !references.is_empty() {
        external_access::ensure_confirmed(&trusted.config, session)?;
    }
    session.progress("reading the secrets");
    with_sources(&folder, session, |sources| {
        Vault::open(&trusted.config.secrets, &references, &proposal.target, mask, sources)
    })
}

/// Calls `read` with access to secret sources, relative to the trusted configuration's `folder`.
pub(super) fn with_sources<T>(
    folder: &Path,
    session: &Session<'_>,
    read: impl FnOnce(SecretSourceContext<'_>) -> Result<T, VaultError>,
) -> Result<T, WorkflowError> {
    let interrupted = || session.is_interrupted();
    let environment = &session.environment;
    read(SecretSourceContext {
        environment,
        folder,
        timeout: SECRET_COMMAND_TIMEOUT,
        interrupted: &interrupted,
    })
    .map_err(|error| vault_error(&error))
}

fn plan_mask(key: &MaskingKey, proposal: &Proposal) -> Result<(String, PlanMask), MaskingError> {
    let Proposal { project, environment, name, .. } = proposal;
    Ok((key.id()?, key.for_plan(project, environment, name)?))
}

/// The masking key of the environment, or else the one that `init` made; `None` if there is none.
fn masking_key(session: &Session<'_>) -> Result<Option<MaskingKey>, WorkflowError> {
    if let Some(text) = session.variable(VARIABLE).map(Zeroizing::new) {
        return MaskingKey::parse(&text).map(Some).map_err(|error| {
            WorkflowError::new(Code::Error, format!("{VARIABLE} cannot be used"))
                .because(error.to_string())
                .hint("set it to the text of the file `masking` of the state folder where the plan was made")
        });
    }
    let state = match StateDir::open(&session.state()?) {
        Ok(state) => state,
        Err(StateError::File(error)) if error.is_absent() => return Ok(None),
        Err(error) => return Err(state_error(Code::Error, &error)),
    };
    match MaskingKey::read(state.folder()) {
        Ok(key) => Ok(Some(key)),
        Err(MaskingError::File(error)) if error.is_absent() => Ok(None),
        Err(error) => Err(WorkflowError::from_error(Code::Error, &error)
            .hint(format!("a pipeline sets {VARIABLE}; with another key, every plan is stale"))),
    }
}

/// Converts a vault error and adds a hint.
pub(crate) fn vault_error(error: &VaultError) -> WorkflowError {
    let hint = match error {
        VaultError::Unknown { .. } => {
            "add it to `[secrets]` in countersign.toml on the trusted side, or refer to another"
        }
        VaultError::Target { .. } | VaultError::Destination { .. } => {
            "`[secrets]` in countersign.toml on the trusted side says where an entry may go"
        }
        VaultError::Unset { .. } => "set it where this command runs",
        VaultError::File { .. } => {
            "use a regular file of at most 1 MiB; its path is relative to countersign.toml"
        }
        VaultError::Command { .. } => {
            "run it by hand in the folder of countersign.toml: it must print the value and exit with 0"
        }
        VaultError::Empty { .. } => "an empty value is treated as a mistake",
        VaultError::NotText { .. } => "`data` takes any bytes, `stringData` text only",
        VaultError::Literal { .. } => {
            "write `{\"$secret\": \"name\"}`, an entry of countersign.toml"
        }
        VaultError::NoKey { .. } => {
            "`countersign init` makes one; a pipeline sets COUNTERSIGN_MASKING_KEY"
        }
        VaultError::Unread(_) | VaultError::Masking(_) => "",
    };
    WorkflowError::from_error(Code::Error, error).hint(hint)
}
