//! Uses the vault to fill secret values into requests. Vault errors are operation errors.

use countersign_core::error_chain;
use countersign_manifest::document::operation::{Action, Patch, ResourceRef};
use countersign_manifest::mask;
use countersign_project::custody::vault::Vault;
use serde_json::Value;

/// The body of an apply or a patch.
pub(super) fn requested_body(action: &Action) -> Option<&Value> {
    match action {
        Action::Apply(body) => Some(body),
        Action::Patch(body) => match &body.patch {
            Patch::Merge(body) | Patch::Operations(body) => Some(body),
        },
        Action::Delete(_) | Action::Stack(_) | Action::Module(_) | Action::Edit(_) => None,
    }
}

/// Returns the body to send, with secret values filled in.
///
/// # Errors
/// The vault's error message.
pub(super) fn fill_body(
    vault: &Vault,
    resource: &ResourceRef,
    body: &Value,
) -> Result<Value, String> {
    if mask::is_incomplete(body) {
        let message = "it would write the digest of a hidden value, or the marker `(left alone)` or `(edited since)`; leave that field out, or change the others with a `patch` of `operations`";
        return Err(message.to_owned());
    }
    if !resource.is_secret() {
        return Ok(body.clone());
    }
    let filled = vault.substitute(resource, body).map_err(|error| error_chain::to_line(&error))?;
    Ok(filled.body().clone())
}
