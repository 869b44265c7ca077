//! The change that an operation makes to the tree.

use countersign_core::document::ids::{Label, ResourceId};
use countersign_manifest::document::effect::{Because, Preview, PreviewState};
use countersign_manifest::document::operation::{Action, Operation, ResourceRef};
use countersign_manifest::object::{self, ObjectError};
use countersign_plan::check::directory::{PatchBudget, evaluate_action};
use countersign_project::config::DirectoryTarget;
use countersign_risk::objects::observed::ObservedChange;

use super::error::format_locations;
use super::locator::{self, ObjectLocator};
use super::{ObserveError, Tree, unread};

/// Returns an operation's change and the file that contains its object.
pub(super) fn evaluate_operation<'t>(
    operation: &Operation,
    target: &Label,
    tree: &'t Tree,
    located: &ObjectLocator<'t>,
    budget: &mut PatchBudget,
) -> Result<(ObservedChange, Option<&'t str>), ObserveError> {
    let refuse =
        |message: String| ObserveError::Operation { operation: operation.id.clone(), message };
    let named = validated_resource(operation)?;
    let placed = tree.with_default_namespace(&named);
    let id = placed.id();
    if !Tree::has_required_namespace(&placed) {
        let (words, instead) = (object::display_id(&id), locator::default_namespace_hint(target));
        return Err(refuse(format!("{words} has no metadata.namespace; write it, or {instead}")));
    }
    let found = located.find(&id).map_err(|places| {
        refuse(format!(
            "{} is defined in {}, and which of them to change is not clear; point `path` of target \
             {target} at the directory of one, or leave the others out with `exclude`",
            object::display_id(&id),
            format_locations(&places)
        ))
    })?;
    let wrong = |message: &str| refuse(format!("{}: {message}", object::display_id(&id)));
    if found.is_none() && !matches!(operation.action, Action::Apply(_)) {
        let unread = unread::describe_candidate(tree, &id).map(|unread| format!("; {unread}"));
        let why = located.describe_missing(&id, target) + &unread.unwrap_or_default();
        return Err(wrong(&why));
    }
    let before = found.map(|(_, object)| object.value.clone()).unwrap_or_default();
    let after = evaluate_action(&operation.action, &before, tree.namespace(), budget);
    let after = after.map_err(|message| wrong(&message))?;
    let preview =
        Preview { state: PreviewState::Local, because: Because::Evaluated, by: String::new() };
    // Use the new API version, or the old one for a deletion.
    let version = ResourceRef::from_object(if after.is_null() { &before } else { &after });
    let api_version = version.map_or(placed.api_version, |version| version.api_version);
    let resource = ResourceRef { api_version, ..placed };
    let change = ObservedChange::new(&operation.id, resource, (before, after), preview);
    Ok((change, found.map(|(file, _)| file.path.as_str())))
}

/// The validated reference of an operation's object. A missing namespace is allowed.
pub(super) fn validated_resource(operation: &Operation) -> Result<ResourceRef, ObserveError> {
    let refuse =
        |message: String| ObserveError::Operation { operation: operation.id.clone(), message };
    let named = operation.action.resource();
    let named = named.ok_or_else(|| refuse("the body names no object".to_owned()))?;
    match object::check(named.clone()) {
        Ok(_) | Err(ObjectError::NoNamespace { .. }) => Ok(named),
        Err(error) => Err(refuse(error.to_string())),
    }
}

pub(super) fn ensure_in_scope(
    operation: &Operation,
    id: &ResourceId,
    target: &DirectoryTarget,
    name: &Label,
) -> Result<(), ObserveError> {
    match target.covers(id) {
        true => Ok(()),
        false => Err(ObserveError::out_of_scope(&operation.id, id, name)),
    }
}
