//! Finds secret references, `{"$secret": "name"}`, in a proposal and checks their destinations.

use std::collections::BTreeSet;

use countersign_core::document::ids::{IdParts, Label, Pointer, ResourceId};
use countersign_manifest::document::operation::{Action, Operation, Patch, PatchBody};
use countersign_manifest::document::proposal::Proposal;
use countersign_manifest::document::root_module::{self, MODULE_GROUP};
use countersign_manifest::mask::{SECRET_DATA_FIELDS, reference};
use countersign_manifest::template::diff;
use serde_json::Value;

use super::VaultError;
use crate::config::{Secret, join_names};

/// The name of the root module in a destination.
const MODULE: &str = "Module";

/// A secret reference in a proposal.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Reference {
    /// The entry.
    pub name: Label,
    /// The object that gets its value.
    pub resource: ResourceId,
    /// Where in that object.
    pub at: Pointer,
}

impl Reference {
    /// The destination in configuration syntax: `Kind/namespace/name#/pointer`.
    pub(super) fn destination(&self) -> String {
        destination(&self.resource, &self.at)
    }
}

/// All secret references in an operation, in order.
pub fn references(operation: &Operation) -> Vec<Reference> {
    let (resource, values): (ResourceId, Vec<(Pointer, &Value)>) = match &operation.action {
        Action::Stack(body) => {
            let values = body.parameters.iter().map(|(key, value)| (parameter_pointer(key), value));
            (diff::stack_ref(&body.name).id(), values.collect())
        }
        Action::Module(body) => {
            let values = body.variables.iter().map(|(key, value)| (variable_pointer(key), value));
            (module_id(), values.collect())
        }
        Action::Apply(body)
        | Action::Patch(PatchBody {
            patch: Patch::Merge(body) | Patch::Operations(body), ..
        }) => {
            let Some(secret) = operation.action.resource().filter(|one| one.is_secret()) else {
                return Vec::new();
            };
            (secret.id(), secret_values(body))
        }
        Action::Delete(_) | Action::Edit(_) => return Vec::new(),
    };
    let named = |(at, value)| {
        Some(Reference { name: reference(value)?.ok()?, resource: resource.clone(), at })
    };
    values.into_iter().filter_map(named).collect()
}

/// The pointer to a stack parameter.
pub fn parameter_pointer(name: &str) -> Pointer {
    Pointer::default().join("Parameters").join(name)
}

/// The resource id used for a root module's variables.
pub fn module_id() -> ResourceId {
    root_module::resource(MODULE, MODULE).id()
}

/// The pointer to a module variable.
pub fn variable_pointer(name: &str) -> Pointer {
    Pointer::default().join("variables").join(name)
}

/// Whether a proposal reads or writes a Secret, whose values are always masked.
pub fn touches_a_secret(proposal: &Proposal) -> bool {
    let resources = proposal.operations.iter().filter_map(|operation| operation.action.resource());
    resources.into_iter().any(|resource| resource.is_secret())
}

/// Every value in a Secret's body, with its pointer. The body may be an object, a merge patch or a
/// JSON patch.
pub(super) fn secret_values(body: &Value) -> Vec<(Pointer, &Value)> {
    let mut found = Vec::new();
    match body {
        Value::Array(operations) => {
            for operation in operations {
                let path = operation.get("path").and_then(Value::as_str).unwrap_or_default();
                if let (Ok(path), Some(value)) = (path.parse::<Pointer>(), operation.get("value")) {
                    collect_values_at(&path, value, &mut found);
                }
            }
        }
        Value::Object(members) => {
            for holder in SECRET_DATA_FIELDS {
                if let Some(value) = members.get(holder) {
                    collect_values_at(&Pointer::default().join(holder), value, &mut found);
                }
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
    found
}

/// The part of a Secret that a pointer refers to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SecretPart {
    /// `/data`, `/stringData`: a map of values.
    Map,
    /// `/data/x`: one value.
    Value,
    /// Anything else.
    Elsewhere,
}

impl SecretPart {
    pub(super) fn from_pointer(at: &Pointer) -> Self {
        let segments: Vec<_> = at.segments().collect();
        match segments.as_slice() {
            [holder] if SECRET_DATA_FIELDS.contains(&holder.as_str()) => Self::Map,
            [holder, _] if SECRET_DATA_FIELDS.contains(&holder.as_str()) => Self::Value,
            _ => Self::Elsewhere,
        }
    }
}

fn collect_values_at<'v>(at: &Pointer, value: &'v Value, found: &mut Vec<(Pointer, &'v Value)>) {
    match SecretPart::from_pointer(at) {
        SecretPart::Map => {
            let map = value.as_object().into_iter().flatten();
            found.extend(map.map(|(key, value)| (at.join(key), value)));
        }
        SecretPart::Value => found.push((at.clone(), value)),
        SecretPart::Elsewhere => {}
    }
}

/// Maps `/stringData` pointers to `/data`, where the server stores the values.
pub(super) fn normalize_pointer(at: &Pointer) -> Pointer {
    let mut segments = at.segments();
    match segments.next() {
        Some(first) if first == "stringData" => {
            segments.fold(Pointer::default().join("data"), |at, segment| at.join(&segment))
        }
        Some(_) | None => at.clone(),
    }
}

/// Formats a destination as `Kind/namespace/name#/pointer`, using the normalized pointer.
pub(super) fn destination(resource: &ResourceId, at: &Pointer) -> String {
    format_destination(resource, &normalize_pointer(at))
}

/// Formats a destination without normalizing it: `Kind/namespace/name#/pointer`,
/// `Stack/name#/Parameters/key` or `Module#/variables/key`.
pub(super) fn format_destination(resource: &ResourceId, at: &Pointer) -> String {
    let IdParts { group, kind, namespace, name } = &**resource;
    if kind == diff::STACK_TYPE && namespace.is_empty() {
        return format!("Stack/{name}#{at}");
    }
    if kind == MODULE && group == MODULE_GROUP {
        return format!("{MODULE}#{at}");
    }
    format!("{kind}/{namespace}/{name}#{at}")
}

/// A secret's allowed destinations, normalized as by [`destination`].
pub(super) fn allowed_destinations(secret: &Secret) -> BTreeSet<String> {
    let stored = |place: &String| match place.split_once('#') {
        Some((object, at)) => match at.parse::<Pointer>() {
            Ok(at) => format!("{object}#{}", normalize_pointer(&at)),
            Err(_) => place.clone(),
        },
        None => place.clone(),
    };
    secret.pointers.iter().map(stored).collect()
}

/// Checks that a secret is allowed for this target.
pub(super) fn check_target(
    name: &Label,
    secret: &Secret,
    target: &Label,
) -> Result<(), VaultError> {
    match secret.targets.contains(target) {
        true => Ok(()),
        false => Err(VaultError::Target {
            name: name.clone(),
            target: target.clone(),
            targets: join_names(secret.targets.iter()),
        }),
    }
}

/// Checks that a secret is allowed at this destination.
pub(super) fn check_destination(
    name: &Label,
    places: &BTreeSet<String>,
    place: &str,
) -> Result<(), VaultError> {
    match places.contains(place) {
        true => Ok(()),
        false => Err(VaultError::Destination {
            name: name.clone(),
            place: place.to_owned(),
            places: join_names(places.iter()),
        }),
    }
}
