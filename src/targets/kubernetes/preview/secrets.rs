//! Uses the vault to fill secret values into requests and to mask them in responses. Vault errors
//! are operation errors.

use serde_json::Value;

use crate::custody::vault::Vault;
use crate::document::operation::{Action, Patch, ResourceRef};
use crate::error_chain;

/// The body of an apply or a patch.
fn requested_body(action: &Action) -> Option<&Value> {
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
    if !resource.is_secret() {
        return Ok(body.clone());
    }
    let filled = vault.substitute(resource, body).map_err(|error| error_chain::to_line(&error))?;
    Ok(filled.body().clone())
}

/// Masks an object for either side of a change in a plan. The vault remembers its values.
///
/// # Errors
/// The vault's error message.
pub fn mask_object(
    vault: &Vault,
    action: &Action,
    resource: &ResourceRef,
    object: Value,
) -> Result<Value, String> {
    if !resource.is_secret() {
        return Ok(object);
    }
    vault
        .mask_object(resource, &object, requested_body(action))
        .map_err(|error| error_chain::to_line(&error))
}
