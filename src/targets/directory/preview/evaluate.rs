//! The change that an operation makes to the tree.

use super::error::listed;
use super::locator::{self, Located};
use super::{ObserveError, Tree, unread};
use crate::config::DirectoryTarget;
use crate::document::effect::{Because, Preview, PreviewState};
use crate::document::ids::{Label, ResourceId};
use crate::document::operation::{Action, Operation, ResourceRef};
use crate::manifest::object::{self, ObjectError};
use crate::objects::observed::ObservedChange;
use crate::targets::directory::model::{Budget, result_of};

/// Returns an operation's change and the file that contains its object.
pub(super) fn change<'t>(
    operation: &Operation,
    target: &Label,
    tree: &'t Tree,
    located: &Located<'t>,
    budget: &mut Budget,
) -> Result<(ObservedChange, Option<&'t str>), ObserveError> {
    let refuse =
        |message: String| ObserveError::Operation { operation: operation.id.clone(), message };
    let named = named(operation)?;
    let placed = tree.placed(&named);
    let id = placed.id();
    if !Tree::is_placed(&placed) {
        let (words, instead) = (object::words(&id), locator::default_namespace(target));
        return Err(refuse(format!("{words} has no metadata.namespace; write it, or {instead}")));
    }
    let found = located.find(&id).map_err(|places| {
        refuse(format!(
            "{} is defined in {}, and which of them to change is not clear; point `path` of target \
             {target} at the folder of one, or leave the others out with `exclude`",
            object::words(&id),
            listed(&places)
        ))
    })?;
    let wrong = |message: &str| refuse(format!("{}: {message}", object::words(&id)));
    if found.is_none() && !matches!(operation.action, Action::Apply(_)) {
        let unread = unread::hiding(tree, &id).map(|unread| format!("; {unread}"));
        let why = located.why_absent(&id, target) + &unread.unwrap_or_default();
        return Err(wrong(&why));
    }
    let before = found.map(|(_, object)| object.value.clone()).unwrap_or_default();
    let after = result_of(&operation.action, &before, tree.namespace(), budget);
    let after = after.map_err(|message| wrong(&message))?;
    let preview =
        Preview { state: PreviewState::Local, because: Because::Evaluated, by: String::new() };
    // Use the new API version, or the old one for a deletion.
    let version = ResourceRef::of(if after.is_null() { &before } else { &after });
    let api_version = version.map_or(placed.api_version, |version| version.api_version);
    let resource = ResourceRef { api_version, ..placed };
    let change = ObservedChange::plain(&operation.id, resource, (before, after), preview);
    Ok((change, found.map(|(file, _)| file.path.as_str())))
}

/// The validated reference of an operation's object. A missing namespace is allowed.
pub(super) fn named(operation: &Operation) -> Result<ResourceRef, ObserveError> {
    let refuse =
        |message: String| ObserveError::Operation { operation: operation.id.clone(), message };
    let named = operation.action.resource();
    let named = named.ok_or_else(|| refuse("the body names no object".to_owned()))?;
    match object::check(named.clone()) {
        Ok(_) | Err(ObjectError::NoNamespace { .. }) => Ok(named),
        Err(error) => Err(refuse(error.to_string())),
    }
}

pub(super) fn in_scope(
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
