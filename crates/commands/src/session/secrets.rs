//! Loads the secrets that a proposal refers to and the key that masks them.

use std::path::Path;

use countersign_core::document::exit_code::Code;
use countersign_manifest::document::effect::Effect;
use countersign_manifest::document::proposal::Proposal;
use countersign_project::config::Target;
use countersign_project::custody::masking::{MaskingError, MaskingKey, PlanMask};
use countersign_project::custody::random;
use countersign_project::custody::vault::{
    self, SECRET_COMMAND_TIMEOUT, SecretSourceContext, Vault, VaultError,
};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::{external_access, masking_key};
use crate::Session;

/// The vault of a proposal, opened for its target. `planned` is the stored plan, if the target will
/// be compared with one.
pub(crate) fn open_vault(
    proposal: &Proposal,
    planned: Option<&Effect>,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<Vault, WorkflowError> {
    let target = trusted.config.target(&proposal.environment, &proposal.target);
    // An unknown target is reported later, when it is used.
    if !target.is_ok_and(Target::accepts_secrets) || proposal.operations.is_empty() {
        return Ok(Vault::empty());
    }
    let references: Vec<_> = proposal.operations.iter().flat_map(vault::references).collect();
    let key = match planned {
        // A plan without masks needs no key, but a secret that has appeared since must be hidden.
        Some(effect) if effect.masking.is_empty() => {
            let bytes = random::bytes().map_err(WorkflowError::general)?;
            Some(MaskingKey::temporary(&bytes))
        }
        Some(_) | None => masking_key::load(trusted, session)?,
    };
    let mask =
        key.map(|key| plan_mask(&key, proposal)).transpose().map_err(WorkflowError::general)?;
    if let Some(effect) = planned {
        masking_key::ensure_same(&effect.masking, mask.as_ref().map_or("", |(id, _)| id))?;
    }
    if mask.is_none() && (!references.is_empty() || vault::touches_a_secret(proposal)) {
        let message = "the proposal has a Secret, and there is no masking key";
        return Err(WorkflowError::new(Code::Error, message)
            .hint("`countersign init` makes one; a pipeline sets COUNTERSIGN_MASKING_KEY"));
    }
    // Secret sources are relative to the folder that the configuration was read from.
    let folder = session.trusted_folder(false)?;
    if !references.is_empty() {
        external_access::ensure_confirmed(&trusted.config, session)?;
        session.progress("reading the secrets");
    }
    let vault = with_sources(&folder, session, |sources| {
        Vault::open(&trusted.config.secrets, &references, &proposal.target, mask, sources)
    })?;
    Ok(vault.with_recorded(planned.map(vault::Recorded::of).unwrap_or_default()))
}

/// Calls `read` with access to secret sources, relative to the trusted configuration's `folder`.
pub fn with_sources<T>(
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

/// Converts a vault error and adds a hint.
pub(crate) fn vault_error(error: &VaultError) -> WorkflowError {
    let hint = match error {
        VaultError::Unknown { .. } => {
            "add it to `[secrets]` in countersign.toml on the protected branch, or refer to another"
        }
        VaultError::Target { .. } | VaultError::Destination { .. } => {
            "`[secrets]` in countersign.toml says where an entry may go"
        }
        VaultError::Unset { .. } => "set it where this command runs",
        VaultError::File { .. } => {
            "use a regular file of at most 1 MiB; its path is relative to countersign.toml"
        }
        VaultError::Command { .. } => {
            "run it by hand in the directory of countersign.toml: it must print the value and exit with 0"
        }
        VaultError::Empty { .. } => "an empty value is treated as a mistake",
        VaultError::NotText { .. } => "`data` takes any bytes, `stringData` text only",
        VaultError::Literal { .. } => {
            "write `{\"$secret\": \"name\"}`, an entry of countersign.toml"
        }
        VaultError::NoKey { .. } => masking_key::HINT,
        VaultError::Unread(_) | VaultError::Masking(_) => "",
    };
    WorkflowError::from_error(Code::Error, error).hint(hint)
}
