//! Replaces a stack's secret values with masks.

use serde_json::Value;

use super::error::ObserveError;
use crate::custody::vault::{self, Vault};
use crate::document::canonical;
use crate::document::ids::{Pointer, ResourceId};
use crate::document::operation::{Operation, ResourceRef};
use crate::error_chain;
use crate::targets::cloudformation::template::secrets::Secrets;

/// The prefix of every mask.
pub(super) const MASK_PREFIX: &str = "hmac-sha256:";

/// The locations of secrets, and the vault that masks them.
#[derive(Clone, Copy)]
pub(super) struct StackMasker<'m> {
    pub(super) secrets: &'m Secrets<'m>,
    pub(super) vault: &'m Vault,
    pub(super) operation: &'m Operation,
}

impl StackMasker<'_> {
    /// Masks one value and registers it with the vault for redaction.
    pub(super) fn value(
        &self,
        resource: &ResourceId,
        at: &Pointer,
        value: &Value,
    ) -> Result<Value, ObserveError> {
        self.register_secrets(value);
        let failed = |message: String| {
            let operation = self.operation.id.clone();
            ObserveError::Operation { operation, message: format!("{resource}: {message}") }
        };
        let bytes = match value.as_str() {
            Some(text) => text.as_bytes().to_vec(),
            None => {
                canonical::to_jcs(value).map_err(|error| failed(error_chain::to_line(&error)))?
            }
        };
        let masked = self.vault.mask(resource, at, &bytes);
        masked.map(Value::from).map_err(|error| failed(error_chain::to_line(&error)))
    }

    /// Returns a parameter's value, masked if its name or content marks it as secret.
    pub(super) fn parameter(
        &self,
        stack: &ResourceId,
        name: &str,
        text: &str,
    ) -> Result<Value, ObserveError> {
        let value = Value::from(text);
        match self.secrets.parameters().contains(name) || self.secrets.looks_secret(name, text) {
            true => self.value(stack, &vault::parameter_pointer(name), &value),
            false => Ok(value),
        }
    }

    /// Registers every string in a value as secret, so that messages never repeat it.
    fn register_secrets(&self, value: &Value) {
        match value {
            Value::String(text) if !text.chars().all(|c| c == '*') => {
                self.vault.register_value(text.as_bytes());
            }
            Value::Array(items) => items.iter().for_each(|item| self.register_secrets(item)),
            Value::Object(members) => {
                members.values().for_each(|value| self.register_secrets(value))
            }
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        }
    }

    /// Masks the secrets in a resource.
    pub(super) fn resource(
        &self,
        resource: &ResourceRef,
        mut object: Value,
    ) -> Result<Value, ObserveError> {
        let id = resource.id();
        for at in self.secrets.in_change(resource, &object) {
            self.replace(&id, &at, &mut object)?;
        }
        Ok(object)
    }

    /// Masks the secrets in a template.
    pub(super) fn template(
        &self,
        stack: &ResourceId,
        mut template: Value,
    ) -> Result<Value, ObserveError> {
        for at in self.secrets.in_template(&template) {
            self.replace(stack, &at, &mut template)?;
        }
        Ok(template)
    }

    fn replace(
        &self,
        id: &ResourceId,
        at: &Pointer,
        object: &mut Value,
    ) -> Result<(), ObserveError> {
        if let Some(value) = object.pointer_mut(at.as_str()) {
            *value = self.value(id, at, value)?;
        }
        Ok(())
    }
}
