//! Replaces a stack's secret values with masks.

use std::collections::BTreeSet;

use countersign_core::document::ids::{Pointer, ResourceId};
use countersign_core::error_chain;
use countersign_manifest::document::json::all_strings;
use countersign_manifest::document::operation::{Operation, ResourceRef};
use countersign_manifest::document::stack::Stack;
use countersign_project::custody::vault::{self, PlanMasker, Vault};
use countersign_project::secrets::stack::Secrets;
use countersign_project::secrets::{Field, values};
use serde_json::{Value, json};

use super::error::ObserveError;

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
        let masked = self.masker(resource).mask_whole(&Field::at(at.as_str(), ""), value);
        masked.map(Value::from).map_err(|error| self.error(resource, &error))
    }

    fn masker<'a>(&'a self, resource: &'a ResourceId) -> PlanMasker<'a> {
        PlanMasker { vault: self.vault, resource, detector: self.secrets.detector() }
    }

    fn error(&self, resource: &ResourceId, error: &vault::VaultError) -> ObserveError {
        let why = error_chain::to_line(error);
        ObserveError::operation(self.operation, format!("{resource}: {why}"))
    }

    /// Whether the value of a parameter is hidden because of its content. Conditions compare
    /// parameters, so it is hidden as a whole.
    pub(super) fn hides_content(&self, stack: &ResourceId, name: &str, text: &str) -> bool {
        let at = vault::parameter_pointer(name);
        self.masker(stack).recorded_mask(&Field::at(at.as_str(), ""), &text.into()).is_some()
            || (self.secrets.looks_secret(name, text) && !self.vault.recorded().shows(text))
    }

    /// Returns a parameter's value, masked if its name or content marks it as secret.
    pub(super) fn parameter(
        &self,
        stack: &ResourceId,
        name: &str,
        text: &str,
    ) -> Result<Value, ObserveError> {
        let value = Value::from(text);
        match self.secrets.parameters().contains(name) || self.hides_content(stack, name, text) {
            true => self.value(stack, &vault::parameter_pointer(name), &value),
            false => Ok(value),
        }
    }

    /// Registers every string in a value as secret, so that messages never repeat it.
    fn register_secrets(&self, value: &Value) {
        for text in all_strings(value).filter(|text| !text.chars().all(|c| c == '*')) {
            self.vault.register_value(text.as_bytes());
        }
    }

    /// Masks the secrets in a resource.
    pub(super) fn resource(
        &self,
        resource: &ResourceRef,
        object: Value,
    ) -> Result<Value, ObserveError> {
        self.mask(&resource.id(), &self.secrets.in_change(resource, &object), object)
    }

    /// Masks the secrets in a template.
    pub(super) fn template(
        &self,
        stack: &ResourceId,
        template: Value,
    ) -> Result<Value, ObserveError> {
        self.mask(stack, &self.secrets.in_template(&template), template)
    }

    /// Masks the `whole` secrets of an object, and the secret parts of its other strings.
    fn mask(
        &self,
        id: &ResourceId,
        whole: &BTreeSet<Pointer>,
        mut object: Value,
    ) -> Result<Value, ObserveError> {
        let masker = self.masker(id);
        for at in whole {
            let Some(value) = object.pointer_mut(at.as_str()) else { continue };
            let is_shown = self.vault.recorded().shows_value(value)
                && masker.recorded_mask(&Field::at(at.as_str(), ""), value).is_none();
            if !is_shown {
                *value = self.value(id, at, value)?;
            }
        }
        masker.detector.for_each_secret(&Field::ROOT, &object, |_, secret| {
            if values::is_distinctive(secret) {
                self.vault.register_value(secret.as_bytes());
            }
        });
        let masked = Field::replace_scalars(&mut object, |field, value| match value.as_str() {
            Some(text) => masker.mask_string(field, text, None, || false),
            None => Ok(None),
        });
        masked.map(|()| object).map_err(|error| self.error(id, &error))
    }

    /// Refuses secrets in what an apply sends as the plan has it: tags, and what macros wrote.
    pub(super) fn refuse_literals(&self, stack: &Stack) -> Result<(), ObserveError> {
        let tags = json!({"Tags": stack.tags, "DeployedTags": stack.deployed.as_ref().map(|one| &one.tags)});
        for object in [&stack.template, &tags] {
            let is_new = |at: &Pointer| {
                object
                    .pointer(at.as_str())
                    .is_some_and(|value| !self.vault.recorded().shows_value(value))
            };
            if let Some(at) = self.secrets.literals(object).into_iter().find(is_new) {
                let message = format!(
                    "{at} holds a secret value, and a plan holds masks only; remove it, or list its name in the target's `not-secret`"
                );
                return Err(ObserveError::operation(self.operation, message));
            }
        }
        Ok(())
    }
}
