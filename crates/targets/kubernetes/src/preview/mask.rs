//! Masks the secrets that live objects have outside the data of Secrets: in variables, arguments,
//! annotations and configuration.
//!
//! What the operation itself sets stays readable. The proposal has it anyway, and so an author
//! cannot hide a change by making it look like a secret.

use std::cell::LazyCell;
use std::collections::BTreeSet;

use countersign_core::document::ids::Pointer;
use countersign_core::error_chain;
use countersign_manifest::document::operation::{Action, ResourceRef};
use countersign_manifest::mask;
use countersign_project::custody::known::KnownSecrets;
use countersign_project::custody::vault::{PlanMasker, Vault, VaultError};
use countersign_project::secrets::{Detector, Field, values};
use serde_json::Value;

use super::secrets::requested_body;

/// Members that identify objects. The dependency graph needs them.
const IDENTIFIERS: [&str; 4] = ["apiVersion", "kind", "name", "namespace"];
/// Maps that select objects or describe a format.
const STRUCTURAL: [&str; 7] = [
    "$secret",
    "labels",
    "matchExpressions",
    "matchLabels",
    "nodeSelector",
    "openAPIV3Schema",
    "selector",
];
/// Members with arbitrary text, which may repeat a secret from another field.
const FREE_TEXT: [&str; 6] = ["annotations", "args", "command", "data", "value", "values"];

/// Masks both sides of one change.
pub struct ObjectMasker<'a> {
    vault: &'a Vault,
    detector: Detector<'a>,
    action: &'a Action,
    resource: &'a ResourceRef,
    /// The secrets of the live object. A patch may rename or move them.
    known: KnownSecrets,
}

impl<'a> ObjectMasker<'a> {
    /// Learns the secrets of the live object, and has the vault remove them from messages.
    pub fn new(
        vault: &'a Vault,
        not_secret: &'a BTreeSet<String>,
        action: &'a Action,
        resource: &'a ResourceRef,
        live: &Value,
    ) -> Self {
        let detector = Detector::new(not_secret);
        let mut found = BTreeSet::new();
        if !resource.is_secret() {
            detector.for_each_secret(&Field::ROOT, live, |field, secret| {
                if !is_structural(field) && !resource.name.contains(secret) {
                    found.insert(secret.to_owned());
                }
            });
        }
        let distinctive = found.iter().filter(|secret| values::is_distinctive(secret));
        distinctive.for_each(|secret| vault.register_value(secret.as_bytes()));
        let known = KnownSecrets::found(found.iter().map(String::as_str));
        Self { vault, detector, action, resource, known }
    }

    /// Masks an object for a plan.
    ///
    /// # Errors
    /// The vault's error message.
    pub fn mask(&self, object: Value) -> Result<Value, String> {
        self.try_mask(object).map_err(|error| error_chain::to_line(&error))
    }

    fn try_mask(&self, mut object: Value) -> Result<Value, VaultError> {
        let body = requested_body(self.action);
        if self.resource.is_secret() {
            object = self.vault.mask_object(self.resource, &object, body)?;
        }
        let id = self.resource.id();
        let masker = PlanMasker { vault: self.vault, resource: &id, detector: self.detector };
        let requested = LazyCell::new(|| body.map(requested_strings).unwrap_or_default());
        let steps = body.and_then(Value::as_array).into_iter().flatten();
        let copies: Vec<_> =
            steps.filter(|step| step.get("from").is_some()).map(step_path).collect();
        Field::replace_scalars(&mut object, |field, value| {
            let Some(text) = value.as_str().filter(|text| !mask::is_mask(text)) else {
                return Ok(None);
            };
            let is_copy = copies.iter().any(|to| path_of(field).ends_with(to));
            if !is_copy && is_structural(field) {
                return Ok(None);
            }
            let may_repeat = is_copy || field.keys().any(|key| FREE_TEXT.contains(&key));
            masker.mask_string(field, text, may_repeat.then_some(&self.known), || {
                let is_set = |name: &str| {
                    requested.contains(&(path_of(field), name.to_owned(), text.to_owned()))
                };
                is_set(field.name()) || is_set("")
            })
        })?;
        Ok(object)
    }
}

fn is_structural(field: &Field<'_>) -> bool {
    IDENTIFIERS.contains(&field.name()) || field.keys().any(|key| STRUCTURAL.contains(&key))
}

/// The keys that lead to a field, innermost first, without anything that could be a list index.
type Path = Vec<String>;

fn is_index(segment: &str) -> bool {
    segment.bytes().all(|c| c.is_ascii_digit() || c == b'-')
}

fn path_of(field: &Field<'_>) -> Path {
    field.keys().filter(|key| !is_index(key)).map(str::to_owned).collect()
}

/// Where a step of a JSON patch writes.
fn step_path(step: &Value) -> Path {
    let pointer = step.get("path").and_then(Value::as_str).and_then(|path| path.parse().ok());
    let pointer: Pointer = pointer.unwrap_or_default();
    let mut path: Path = pointer.segments().filter(|segment| !is_index(segment)).collect();
    path.reverse();
    path
}

/// The path, name and text of each string that a body sets. The name is empty if only the live
/// object tells it.
fn requested_strings(body: &Value) -> BTreeSet<(Path, String, String)> {
    let mut found = BTreeSet::new();
    let mut add = |base: Path, value: &Value| {
        Field::ROOT.for_each_scalar(value, &mut |field, value| {
            if let Some(text) = value.as_str() {
                let path = [path_of(field), base.clone()].concat();
                found.insert((path, field.name().to_owned(), text.to_owned()));
            }
        });
    };
    match body.as_array() {
        Some(steps) => {
            steps
                .iter()
                .for_each(|step| add(step_path(step), step.get("value").unwrap_or(&Value::Null)));
        }
        None => add(Path::new(), body),
    }
    found
}
