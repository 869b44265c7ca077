//! Finds what the API server would refuse in one object.
//!
//! [`mismatches`] validates a built-in kind against its schema. `refusals` adds custom kinds, the
//! rules that no schema states, and the syntax of embedded files.

mod builtin;
mod custom;
pub(crate) mod doubts;
mod embedded;
mod hints;
pub mod kind_names;
pub mod plan;
pub mod pods;
mod server;
pub mod strategic;
mod types;
mod validator;

use std::collections::BTreeMap;

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::json::text;
use countersign_manifest::secret_values;
use serde_json::Value;

pub(crate) use self::custom::CustomKind;
pub(crate) use self::embedded::syntax_errors;
pub(crate) use self::server::moved_volume;
use self::types::ObjectType;
use crate::gitops::UNKNOWN;

/// Something in an object that the API server refuses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mismatch {
    /// The offending field.
    pub pointer: Pointer,
    /// What is wrong.
    pub message: String,
    /// How to fix it.
    pub hint: String,
    /// Whether something is only missing, which a patch or a base may still supply.
    pub is_omission: bool,
}

/// The message for a field that the schema does not have.
pub(crate) const UNKNOWN_FIELD: &str = "unknown field";

/// How close an object is to what the API server gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Form {
    /// The server gets exactly this.
    Final,
    /// Patches may still add to it.
    Base,
    /// It is merged into another object, and its name may be a dummy.
    Patch,
}

impl Mismatch {
    fn new(pointer: Pointer, message: impl Into<String>, hint: impl Into<String>) -> Self {
        Self { pointer, message: message.into(), hint: hint.into(), is_omission: false }
    }

    fn omission(pointer: Pointer, message: impl Into<String>, hint: impl Into<String>) -> Self {
        Self { is_omission: true, ..Self::new(pointer, message, hint) }
    }

    /// Identifies a mismatch without list indexes, since items can move.
    pub(crate) fn stable_key(&self) -> (String, String) {
        let names = |segment: &String| segment.parse::<usize>().is_err();
        let names: Vec<_> = self.pointer.segments().filter(names).collect();
        (names.join("/"), self.message.clone())
    }
}

/// Finds the schema violations in an object. Kinds and versions that are not built in are skipped.
pub fn mismatches(object: &Value) -> Vec<Mismatch> {
    match builtin::schema(text(object, "/apiVersion"), text(object, "/kind")) {
        Some(schema) if !is_encrypted(object) => schema.mismatches(object),
        _ => Vec::new(),
    }
}

/// Finds what the `openAPIV3Schema` of a custom kind refuses in an object.
pub fn custom_mismatches(schema: &Value, object: &Value) -> Vec<Mismatch> {
    CustomKind::from_schema(schema.clone()).map(|kind| kind.mismatches(object)).unwrap_or_default()
}

/// Whether an object's kind has a schema here.
pub fn is_known(object: &Value) -> bool {
    ObjectType::of_kind(text(object, "/apiVersion"), text(object, "/kind")).is_some()
}

/// Whether an object lacks a field that its kind requires.
pub fn lacks_required(object: &Value) -> bool {
    mismatches(object).iter().any(|mismatch| mismatch.is_omission)
        || !pods::introduced(&Value::Null, object).is_empty()
}

/// The mismatches that a change introduces. Existing ones are not held against it.
pub fn introduced(before: &Value, after: &Value) -> Vec<Mismatch> {
    let found = mismatches(after);
    if found.is_empty() { found } else { without_known(found, &mismatches(before)) }
}

/// What keeps an object from applying.
#[derive(Default)]
pub(crate) struct Refusals {
    /// What the change adds.
    pub(crate) new: Vec<Mismatch>,
    /// What was wrong before, in a field that the change edits.
    pub(crate) edited: Vec<Mismatch>,
}

/// `definitions` are the candidates for the object's kind, if that is a custom one.
pub(crate) fn refusals(
    before: &Value,
    after: &Value,
    form: Form,
    definitions: &[CustomKind],
) -> Refusals {
    if is_encrypted(after) {
        return Refusals::default();
    }
    let mut found = faults(after, form, definitions);
    let mut edited = Vec::new();
    if !found.is_empty() && !before.is_null() {
        let known = faults(before, form, definitions);
        for fault in found.iter().filter(|fault| !fault.is_omission && known.contains(fault)) {
            if before.pointer(fault.pointer.as_str()) != after.pointer(fault.pointer.as_str()) {
                edited.push(fault.clone());
            }
        }
        // An object that needed no patch to be complete is taken to get none.
        let was_complete = form == Form::Base && !known.iter().any(|fault| fault.is_omission);
        found = without_known(found, &known);
        found.retain(|fault| !fault.is_omission || form == Form::Final || was_complete);
    } else if form != Form::Final {
        found.retain(|fault| !fault.is_omission);
    }
    found.extend(server::smaller_claim(before, after));
    found.extend(syntax_errors(before, after));
    Refusals { new: found, edited }
}

/// The mismatches that a change introduces in an object of Flux, Argo CD or cert-manager, by the
/// releases that this program knows.
pub(crate) fn introduced_in_controller_kind(before: &Value, after: &Value) -> Vec<Mismatch> {
    let schema = builtin::controller_schema(text(after, "/apiVersion"), text(after, "/kind"));
    let Some(schema) = schema.filter(|_| !is_encrypted(after)) else { return Vec::new() };
    let mut found = schema.mismatches(after);
    // Directives such as `$patch` are for the tool that merges.
    found.retain(|fault| !fault.pointer.as_str().contains("/$"));
    without_known(found, &schema.mismatches(before))
}

/// What the `new` definition of its kind refuses in an object, and the `old` one did not.
pub(crate) fn newly_refused(object: &Value, old: &CustomKind, new: &CustomKind) -> Vec<Mismatch> {
    if is_encrypted(object) {
        return Vec::new();
    }
    without_known(new.mismatches(object), &old.mismatches(object))
}

fn faults(object: &Value, form: Form, definitions: &[CustomKind]) -> Vec<Mismatch> {
    let mut found = if is_known(object) {
        mismatches(object)
    } else {
        let mut found = builtin::metadata_mismatches(object);
        // Nothing says which of several definitions the cluster has, so the best fit counts.
        let by_definition = definitions.iter().map(|definition| definition.mismatches(object));
        found.extend(by_definition.min_by_key(Vec::len).unwrap_or_default());
        found
    };
    if definitions.is_empty() {
        found.extend(server::unserved_version(object));
    }
    if form == Form::Patch {
        // Directives such as `$patch` are for the tool that merges.
        found.retain(|fault| !fault.pointer.as_str().contains("/$"));
    } else {
        found.extend(server::violations(object));
    }
    found
}

fn without_known(mut found: Vec<Mismatch>, known: &[Mismatch]) -> Vec<Mismatch> {
    let mut counts: BTreeMap<(String, String), usize> = BTreeMap::new();
    for mismatch in known {
        *counts.entry(mismatch.stable_key()).or_default() += 1;
    }
    found.retain(|mismatch| match counts.get_mut(&mismatch.stable_key()) {
        Some(left) if *left > 0 => {
            *left -= 1;
            false
        }
        _ => true,
    });
    found
}

/// `sops` adds its own field, and replaces values of any type with strings.
fn is_encrypted(object: &Value) -> bool {
    object.get("sops").is_some_and(Value::is_object)
}

/// Whether the API server gets another text in place of this one: from Flux, envsubst, Helm, the
/// Argo CD Vault plugin or `sops`, or because a build here cannot know the value, or a plan masks it.
pub(crate) fn is_placeholder(text: &str) -> bool {
    ["${", "$(", "{{", "<path:", "ENC[", UNKNOWN].iter().any(|mark| text.contains(mark))
        || secret_values::is_placeholder(&Value::from(text))
}
