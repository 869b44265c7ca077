//! Locates the secrets of a stack that follow from its secret parameters.
//!
//! Source: the Template Reference (`NoEcho`).

use std::collections::BTreeSet;

use countersign_core::document::ids::Pointer;
use serde_json::Value;

use super::pointers::{enclosing_expression, locate_in_object};
use super::references::{Reference, as_intrinsic, references};
use crate::document::operation::ResourceRef;

/// Locates secrets using both templates of a stack. A value marked in either is secret in both.
#[derive(Clone, Debug)]
pub struct SecretInputs<'t> {
    /// The deployed and the new template, either of which may be null.
    pub templates: [&'t Value; 2],
    /// Parameters whose values are secret.
    pub parameters: BTreeSet<String>,
    /// Whether an attribute of this name is secret.
    pub is_secret_attribute: fn(&str) -> bool,
}

impl<'t> SecretInputs<'t> {
    /// Only what the templates declare with `NoEcho`, which is the same in every version.
    pub fn declared(deployed: &'t Value, template: &'t Value) -> Self {
        let templates = [deployed, template];
        let parameters = templates.into_iter().flat_map(no_echo_parameters).collect();
        Self { templates, parameters, is_secret_attribute: |_| false }
    }

    /// Returns the paths of secrets in a resource from a change set or template: values derived
    /// from secret parameters. Each must be masked in full.
    fn in_resource(&self, logical: &str, object: &Value) -> BTreeSet<Pointer> {
        let mut found: BTreeSet<Pointer> = BTreeSet::new();
        let asked = self.templates.into_iter().filter_map(|one| one.get("Resources")?.get(logical));
        for place in asked.flat_map(|asked| self.derived_paths(asked)) {
            if let Some(at) = locate_in_object(object, &place)
                && object.pointer(at.as_str()).is_some_and(could_be_secret)
            {
                found.insert(at);
            }
        }
        outermost(found)
    }

    /// Returns the paths of secrets in a change to a resource or to the stack itself.
    pub fn in_change(&self, resource: &ResourceRef, object: &Value) -> BTreeSet<Pointer> {
        if !resource.namespace.is_empty() {
            return self.in_resource(&resource.name, object);
        }
        let at = Pointer::default().join("Properties").join("Parameters");
        let places = self.parameters.iter().map(|name| at.join(name));
        places.filter(|at| object.pointer(at.as_str()).is_some_and(could_be_secret)).collect()
    }

    /// Returns the paths of the defaults of secret parameters.
    pub fn in_template(&self, template: &Value) -> BTreeSet<Pointer> {
        let mut found = BTreeSet::new();
        let root = Pointer::default();
        for name in &self.parameters {
            let at = root.join("Parameters").join(name).join("Default");
            if template.pointer(at.as_str()).is_some_and(could_be_secret) {
                found.insert(at);
            }
        }
        outermost(found)
    }

    /// Whether a template value, such as an output, is derived from a secret.
    pub fn is_referenced_in(&self, value: &Value) -> bool {
        references(value).iter().any(|one| self.is_secret(one))
    }

    /// Whether it refers to a secret parameter or an attribute such as `SecretAccessKey`.
    fn is_secret(&self, one: &Reference) -> bool {
        self.parameters.contains(&one.name) || (self.is_secret_attribute)(&one.attribute)
    }

    /// The paths in a resource whose values are derived from a secret.
    fn derived_paths(&self, resource: &Value) -> Vec<Pointer> {
        let uses = references(resource).into_iter();
        let secret = uses.filter(|one| self.is_secret(one));
        secret.map(|one| enclosing_expression(resource, &one.at)).collect()
    }
}

/// The parameters that a template marks with `NoEcho`.
pub fn no_echo_parameters(template: &Value) -> BTreeSet<String> {
    let declared = template.get("Parameters").and_then(Value::as_object).into_iter().flatten();
    declared.filter(|(_, one)| no_echo(one)).map(|(name, _)| name.clone()).collect()
}

/// Whether a parameter is marked `NoEcho`.
fn no_echo(parameter: &Value) -> bool {
    match parameter.get("NoEcho") {
        None | Some(Value::Bool(false)) => false,
        Some(Value::String(text)) => !text.eq_ignore_ascii_case("false"),
        Some(_) => true,
    }
}

/// Whether a value could be a secret: it is not empty, a function, or a reference to a secret
/// stored elsewhere.
pub fn could_be_secret(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(_) => false,
        Value::String(text) => {
            let dynamic = text.starts_with("{{resolve:") && text.ends_with("}}");
            let elsewhere =
                text.starts_with("arn:") || (dynamic && text.matches("{{").count() == 1);
            !text.is_empty() && !elsewhere
        }
        Value::Number(_) | Value::Array(_) => true,
        Value::Object(_) => match as_intrinsic(value) {
            // This is how a plan represents decoded base64 text.
            Some(("Fn::Base64", inner)) => inner.is_string(),
            function => function.is_none(),
        },
    }
}

/// Drops paths that are nested under other paths.
pub fn outermost(found: BTreeSet<Pointer>) -> BTreeSet<Pointer> {
    let covered = |at: &Pointer| found.iter().any(|other| other != at && at.is_within(other));
    found.iter().filter(|at| !covered(at)).cloned().collect()
}
