//! Evaluates an operation on an object in memory. Planning, applying and offline verification all
//! use this function.

use countersign_core::document::ids::Label;
use countersign_manifest::document::operation::{Action, Patch, Propagation, ResourceRef};
use countersign_manifest::limits::{MAX_BODY_DEPTH, depth};
use countersign_manifest::mask::{self, SECRET_DATA_FIELDS};
use countersign_manifest::object::{self, ObjectError};
use serde_json::Value;

use super::json_patch::{self, PatchBudget};

/// Returns the object after an operation, given its value before (null if absent). `default` is the
/// default namespace. All operations of one plan share a budget.
///
/// # Errors
/// A message if the operation is not possible.
pub fn evaluate_action(
    action: &Action,
    before: &Value,
    default: Option<&Label>,
    budget: &mut PatchBudget,
) -> Result<Value, String> {
    let after = match action {
        Action::Apply(body) => body.clone(),
        Action::Delete(_) if before.is_null() => return Err("the object is not there".to_owned()),
        Action::Delete(body) => return evaluate_deletion(body.propagation),
        Action::Patch(_) if before.is_null() => return Err("the object is not there".to_owned()),
        Action::Patch(body) => {
            let mut after = before.clone();
            match &body.patch {
                Patch::Merge(patch) => ::json_patch::merge(&mut after, patch),
                Patch::Operations(operations) => {
                    json_patch::apply_patch(&mut after, operations, budget)?
                }
            }
            after
        }
        Action::Stack(_) => return Err("a directory of manifests has no stacks".to_owned()),
        Action::Module(_) => return Err("a directory of manifests has no modules".to_owned()),
        Action::Edit(_) => {
            return Err("file edits and object operations need separate plans".to_owned());
        }
    };
    let wanted = action.resource().ok_or("the body names no object")?;
    let found = match object::identity(&after) {
        Err(ObjectError::NoNamespace { .. }) if default.is_some() => {
            ResourceRef::from_object(&after)
        }
        found => Some(found.map_err(|error| error.to_string())?),
    };
    let found = found.ok_or("it would name no object")?;
    if !object::is_same(&found, &wanted, default) {
        let (from, to) = (object::display_id(&wanted.id()), object::display_id(&found.id()));
        return Err(format!("it would turn {from} into {to}"));
    }
    if depth(&after) > MAX_BODY_DEPTH {
        return Err(format!("it would nest deeper than {MAX_BODY_DEPTH} levels"));
    }
    if object::is_kustomization(&after) {
        return Err(
            "Kustomization files say how a tree is built and are not objects of it".to_owned()
        );
    }
    // Nothing resolves a reference to a secret in a file.
    let values = SECRET_DATA_FIELDS.into_iter().filter_map(|key| after.get(key)?.as_object());
    let has_reference = after.get("kind").is_some_and(|kind| kind == "Secret")
        && values.flatten().any(|(_, value)| mask::reference(value).is_some());
    if has_reference || object::holds_secret_values(&after) {
        return Err(
            "a Secret with values is not allowed in a plan or a tree of manifests".to_owned()
        );
    }
    Ok(after)
}

/// The result of a deletion. The tool that syncs the folder prunes missing objects, and manifests
/// cannot tell it to orphan their dependents.
fn evaluate_deletion(propagation: Propagation) -> Result<Value, String> {
    match propagation {
        Propagation::Background | Propagation::Foreground => Ok(Value::Null),
        Propagation::Orphan => {
            Err("a directory of manifests cannot say that the dependents of an \
             object stay; leave `propagation: Orphan` out"
                .to_owned())
        }
    }
}
