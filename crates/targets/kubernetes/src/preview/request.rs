//! Builds an operation's request, conditional on the object that was read. The dry run and the
//! write use the same request.

use countersign_manifest::document::operation::{Action, Patch, Propagation, ResourceRef};
use countersign_project::custody::vault::Vault;
use countersign_remote::kubernetes::{Mutation, ObjectRef, ObjectRequest};
use serde_json::{Map, Value, json};

use super::secrets;

/// The version sent for an object that must not exist. If it does, the server reports a conflict.
pub(super) const ABSENT_VERSION: &str = "1";

/// The uid and the version of an object that was read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ObjectVersion<'o> {
    /// `metadata.uid`.
    pub uid: &'o str,
    /// `metadata.resourceVersion`.
    pub resource_version: &'o str,
}

impl<'o> ObjectVersion<'o> {
    /// Reads both from an object; `None` if either is missing.
    pub fn from_object(object: &'o Value) -> Option<Self> {
        let text = |pointer: &str| object.pointer(pointer).and_then(Value::as_str);
        let (uid, resource_version) = (text("/metadata/uid")?, text("/metadata/resourceVersion")?);
        (!uid.is_empty() && !resource_version.is_empty()).then_some(Self { uid, resource_version })
    }

    fn required(live: &'o Value) -> Result<Self, &'static str> {
        Self::from_object(live).ok_or("the cluster's object has no uid or version")
    }
}

/// Builds an operation's request, with preconditions on `live` (`None`: it must not exist).
///
/// # Errors
/// A message if the request cannot be built.
pub fn operation_request(
    action: &Action,
    place: &ObjectRef,
    live: Option<&Value>,
    force: bool,
    vault: &Vault,
) -> Result<ObjectRequest, String> {
    let resource = action.resource().ok_or(NO_OBJECT)?;
    let version = live.map(ObjectVersion::required).transpose()?;
    let present = || version.ok_or(NOT_PRESENT.to_owned());
    let change = match action {
        Action::Apply(body) => {
            let mut body = secrets::fill_body(vault, &resource, body)?;
            if is_aggregated(&body)
                && let Some(members) = body.as_object_mut()
            {
                members.remove("rules");
            }
            let metadata = metadata_mut(&mut body)?;
            match version {
                Some(version) => set_preconditions(metadata, version),
                None => {
                    metadata.insert("resourceVersion".to_owned(), ABSENT_VERSION.into());
                }
            }
            Mutation::Apply { body, force }
        }
        Action::Patch(body) => patch(&body.patch, &resource, present()?, vault)?,
        Action::Delete(body) => delete(present()?, body.propagation),
        Action::Stack(_) => return Err("a cluster has no stacks".to_owned()),
        Action::Module(_) => return Err("a cluster has no modules".to_owned()),
        Action::Edit(_) => return Err("a cluster has no files".to_owned()),
    };
    Ok(ObjectRequest { place: place.clone(), change })
}

/// Builds the request that deletes the object that was read.
///
/// # Errors
/// See [`operation_request`].
pub fn delete_request(
    place: &ObjectRef,
    live: &Value,
    propagation: Propagation,
) -> Result<ObjectRequest, String> {
    let version = ObjectVersion::required(live)?;
    Ok(ObjectRequest { place: place.clone(), change: delete(version, propagation) })
}

/// The error for an operation that does not identify an object.
pub(super) const NO_OBJECT: &str = "the body names no object";

/// The error for patching or deleting an object that does not exist.
pub(super) const NOT_PRESENT: &str = "the object is not there";

fn delete(version: ObjectVersion<'_>, propagation: Propagation) -> Mutation {
    let ObjectVersion { uid, resource_version } = version;
    Mutation::Delete {
        uid: uid.to_owned(),
        resource_version: resource_version.to_owned(),
        propagation,
    }
}

fn patch(
    patch: &Patch,
    resource: &ResourceRef,
    version: ObjectVersion<'_>,
    vault: &Vault,
) -> Result<Mutation, String> {
    match patch {
        Patch::Merge(body) => {
            let mut body = secrets::fill_body(vault, resource, body)?;
            set_preconditions(metadata_mut(&mut body)?, version);
            Ok(Mutation::Merge(body))
        }
        Patch::Operations(operations) => {
            let Value::Array(operations) = secrets::fill_body(vault, resource, operations)? else {
                return Err("the patch is not RFC 6902: it is no list".to_owned());
            };
            Ok(conditional_json_patch(version, operations))
        }
    }
}

/// Makes a JSON Patch conditional on the uid and version that were read.
fn conditional_json_patch(version: ObjectVersion<'_>, operations: Vec<Value>) -> Mutation {
    let ObjectVersion { uid, resource_version } = version;
    let mut all = vec![
        json!({"op": "test", "path": "/metadata/uid", "value": uid}),
        json!({"op": "test", "path": "/metadata/resourceVersion", "value": resource_version}),
    ];
    all.extend(operations);
    Mutation::JsonPatch(Value::Array(all))
}

/// Builds a JSON Patch request for the object that was read. Secret references are not resolved.
///
/// # Errors
/// See [`operation_request`].
pub fn json_patch_request(
    place: &ObjectRef,
    live: &Value,
    operations: Vec<Value>,
) -> Result<ObjectRequest, String> {
    let version = ObjectVersion::required(live)?;
    Ok(ObjectRequest { place: place.clone(), change: conditional_json_patch(version, operations) })
}

/// Whether an action is a JSON Patch.
pub fn is_json_patch(action: &Action) -> bool {
    matches!(action, Action::Patch(body) if matches!(body.patch, Patch::Operations(_)))
}

/// Whether an object is an aggregated ClusterRole, whose controller overwrites its rules.
pub fn is_aggregated(object: &Value) -> bool {
    object.get("kind").and_then(Value::as_str) == Some("ClusterRole")
        && object.get("aggregationRule").is_some_and(Value::is_object)
}

fn set_preconditions(metadata: &mut Map<String, Value>, version: ObjectVersion<'_>) {
    let ObjectVersion { uid, resource_version } = version;
    metadata.insert("uid".to_owned(), uid.into());
    metadata.insert("resourceVersion".to_owned(), resource_version.into());
}

/// The body's `metadata`, which is created if a patch has none.
fn metadata_mut(body: &mut Value) -> Result<&mut Map<String, Value>, String> {
    let members = body.as_object_mut().ok_or("the body is no object")?;
    let metadata = members.entry("metadata").or_insert_with(|| Value::Object(Map::new()));
    metadata.as_object_mut().ok_or_else(|| "`metadata` of the body is no object".to_owned())
}
