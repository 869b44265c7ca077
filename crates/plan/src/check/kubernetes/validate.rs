//! Checks a server-reported change against its operation: the result was requested, no field that
//! it sets is marked unknown, overrides and replacements were explicitly allowed, and the guard
//! identifies the object.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use countersign_core::document::ids::{Label, Pointer};
use countersign_manifest::document::effect::{Because, Preview, PreviewState, Step};
use countersign_manifest::document::operation::{Action, Consent, Operation, Propagation};
use countersign_manifest::{mask, subset};
use countersign_risk::objects::class::{self, ObjectDiff};
use countersign_risk::objects::observed::ObservedChange;
use countersign_risk::objects::validate::{
    DeriveError, ValidatedChange, derive_steps, mismatch_error,
};
use serde_json::Value;

use super::{find_omitted_field, yields_to};

pub(super) fn validate_change<'s>(
    operation: &Operation,
    observed: &'s ObservedChange,
    difference: Arc<ObjectDiff<'s>>,
    makers: &BTreeMap<String, &Label>,
) -> Result<ValidatedChange<'s>, DeriveError> {
    let refuse = |message: &str| Err(mismatch_error(operation, message));
    let deletes = match &operation.action {
        Action::Apply(_) => false,
        Action::Patch(_) if observed.before.is_null() => return refuse("the object is not there"),
        Action::Patch(_) => false,
        Action::Delete(_) if observed.before.is_null() => return refuse("the object is not there"),
        Action::Delete(_) => true,
        Action::Stack(_) => return refuse("a cluster has no stacks"),
        Action::Module(_) => return refuse("a cluster has no modules"),
        Action::Edit(_) => return refuse("a cluster has no files"),
    };
    if observed.after.is_null() != deletes {
        return refuse("`after` is not what the operation asks for");
    }
    check_no_omitted_fields(operation)?;
    check_guard(operation, observed)?;
    check_secrets_masked(operation, observed)?;
    check_unknown_fields(operation, observed)?;
    let of_others = observed.force.iter().any(|field| !yields_to(&field.manager, operation));
    if of_others && operation.force == Consent::Refused {
        return refuse("fields of others are taken over, and the operation lacks `force: allowed`");
    }
    let Preview { state, because, by } = &observed.preview;
    let own_id = observed.resource.id().to_string();
    let replaces = *state == PreviewState::Deferred && *because == Because::Replacement;
    let told = !because.is_empty();
    let good = match state {
        PreviewState::Server => !told && by.is_empty() && observed.replace_paths.is_empty(),
        PreviewState::Deferred if replaces => {
            operation.replace == Consent::Allowed
                && *by == own_id
                && !observed.before.is_null()
                && !observed.replace_paths.is_empty()
                && contains_body(operation, observed)
        }
        PreviewState::Deferred => {
            let maker = makers.get(by.as_str()).is_some_and(|maker| **maker != operation.id);
            // An existing object can only be deferred for its CRD, and keeps its other fields.
            let asked = match observed.before.is_null() {
                true => equals_body(operation, observed),
                false => *because == Because::Kind && contains_body(operation, observed),
            };
            told && maker && observed.replace_paths.is_empty() && asked
        }
        PreviewState::Blocked | PreviewState::Unpreviewable => told && by.is_empty(),
        PreviewState::Local => false,
    };
    if !good {
        return refuse("`preview` does not fit the operation and its object");
    }
    check_hook(operation, observed, replaces)?;
    let mut needs = operation.depends_on.clone();
    if let Some(maker) = makers.get(by.as_str()).filter(|maker| **maker != &operation.id) {
        needs.push((*maker).clone());
    }
    let actions = derive_steps(&observed.before, &observed.after, replaces);
    let propagation = if let Action::Delete(body) = &operation.action {
        Some(body.propagation)
    } else {
        // The old object's dependents must be gone before the new one is created.
        actions.contains(&Step::Delete).then_some(Propagation::Foreground)
    };
    Ok(ValidatedChange {
        replace_paths: observed.replace_paths.clone(),
        without_effect: observed.without_effect.clone(),
        sensitive: class::sensitive_paths(&observed.resource, &observed.before, &observed.after),
        propagation,
        needs,
        ..ValidatedChange::new(operation, observed, difference, actions)
    })
}

/// Checks that a hook deletes only an object that the plan creates. Otherwise it would be a
/// deletion that no rule has classified.
fn check_hook(
    operation: &Operation,
    observed: &ObservedChange,
    replaces: bool,
) -> Result<(), DeriveError> {
    let Some(hook) = &operation.hook else { return Ok(()) };
    let runs = matches!(observed.preview.state, PreviewState::Server | PreviewState::Deferred);
    let outlives = runs && hook.may_be_deleted() && !observed.before.is_null() && !replaces;
    match matches!(operation.action, Action::Apply(_)) && !outlives {
        true => Ok(()),
        false => Err(mismatch_error(operation, "a hook deletes only the object that it creates")),
    }
}

/// Checks that the operation writes only fields that reviewers can see in the plan.
fn check_no_omitted_fields(operation: &Operation) -> Result<(), DeriveError> {
    match find_omitted_field(&operation.action) {
        Some(at) => {
            let message = format!("{at} is omitted from plans, so an operation may not set it");
            Err(mismatch_error(operation, &message))
        }
        None => Ok(()),
    }
}

/// Checks that the guard has the object's uid if, and only if, the object exists.
fn check_guard(operation: &Operation, observed: &ObservedChange) -> Result<(), DeriveError> {
    let uid = observed.guard.get("uid").map(String::as_str);
    match (&*observed.before, uid, observed.guard.len()) {
        (Value::Null, None, 0) => Ok(()),
        (before, Some(uid), 1) if !before.is_null() && !uid.is_empty() => Ok(()),
        _ => Err(mismatch_error(operation, "`guard` does not name the object that is there")),
    }
}

/// Checks that all Secret values in the change are masked.
fn check_secrets_masked(
    operation: &Operation,
    observed: &ObservedChange,
) -> Result<(), DeriveError> {
    let bare = [&observed.before, &observed.after]
        .into_iter()
        .find_map(|object| mask::find_unmasked(&observed.resource, object));
    match bare {
        Some(at) => {
            let message = format!("{at} holds a secret value, and a plan holds masks only");
            Err(mismatch_error(operation, &message))
        }
        None => Ok(()),
    }
}

/// Checks that neither the operation nor `after` sets a field that is marked unknown.
fn check_unknown_fields(
    operation: &Operation,
    observed: &ObservedChange,
) -> Result<(), DeriveError> {
    for path in &observed.unknown {
        let sets = |object: &Value| object.pointer(path.as_str()).is_some();
        if matches!(&operation.action, Action::Apply(body) if sets(body)) || sets(&observed.after) {
            let message = format!("{path} is set, but is also listed in `unknown`");
            return Err(mismatch_error(operation, &message));
        }
    }
    Ok(())
}

/// Whether `after` equals the body, ignoring secrets, as it must if nothing has evaluated it.
fn equals_body(operation: &Operation, observed: &ObservedChange) -> bool {
    body_and_after(operation, observed).is_some_and(|[asked, told]| asked == told)
}

/// Whether `after` contains the body, ignoring secrets.
fn contains_body(operation: &Operation, observed: &ObservedChange) -> bool {
    body_and_after(operation, observed)
        .is_some_and(|[asked, told]| subset::missing(&asked, &told).is_empty())
}

/// The body and `after`, both without the values of secrets.
fn body_and_after(operation: &Operation, seen: &ObservedChange) -> Option<[Value; 2]> {
    let Action::Apply(body) = &operation.action else { return None };
    let mut sides = [body.clone(), Value::clone(&seen.after)];
    let hidden: BTreeSet<Pointer> =
        class::sensitive_paths(&seen.resource, body, &seen.after).into_iter().collect();
    for side in &mut sides {
        for pointer in &hidden {
            if let Some(value) = side.pointer_mut(pointer.as_str()) {
                *value = Value::Null;
            }
        }
    }
    Some(sides)
}

/// Checks that the target identity lists exactly the namespaces of the changes.
pub(super) fn check_namespaces(
    named: &BTreeMap<String, String>,
    changes: &[ObservedChange],
) -> Result<(), DeriveError> {
    let used: BTreeSet<&str> = changes
        .iter()
        .map(|seen| seen.resource.namespace.as_str())
        .filter(|namespace| !namespace.is_empty())
        .collect();
    let made = |name: &str| {
        changes.iter().any(|seen| {
            let resource = &seen.resource;
            resource.group().is_empty()
                && (resource.kind.as_str(), resource.name.as_str()) == ("Namespace", name)
                && seen.before.is_null()
        })
    };
    if let Some(missing) = used.iter().find(|name| !named.contains_key(**name)) {
        return Err(DeriveError::Namespaces((*missing).to_owned()));
    }
    let stray = named
        .iter()
        .find(|(name, uid)| !used.contains(name.as_str()) || uid.is_empty() != made(name));
    match stray {
        Some((name, _)) => Err(DeriveError::Namespaces(name.clone())),
        None => Ok(()),
    }
}
