//! Validates a stack's changes against its change set and templates: no change is missing or
//! invented, the request matches the operation, and all secrets are masked.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::{Replacement, replacement};
use crate::custody::vault;
use crate::document::effect::{Because, Preview, PreviewState, Step, TargetIdentity};
use crate::document::ids::{Pointer, ResourceId};
use crate::document::operation::{Action, Consent, Operation, StackBody};
use crate::document::proposal::Proposal;
use crate::document::stack::{Said, Stack};
use crate::objects::class::Difference;
use crate::objects::observed::ObservedChange;
use crate::objects::validate::{DeriveError, ValidatedChange, steps, wrong};
use crate::targets::cloudformation::resource_types;
use crate::targets::cloudformation::template::diff;
use crate::targets::cloudformation::template::diff::{STACK_TYPE, TemplateChange};
use crate::targets::cloudformation::template::nested;
use crate::targets::cloudformation::template::nested::Place;
use crate::targets::cloudformation::template::secrets::Secrets;
use crate::targets::cloudformation::template::unpinned;
use crate::targets::cloudformation::template::unpinned::Unpinned;

/// Validates a stack's changes against its single operation and computes the derived fields.
pub(super) fn settle<'s>(
    proposal: &Proposal,
    target: &TargetIdentity,
    stack: &Stack,
    changes: &'s [ObservedChange],
) -> Result<Vec<ValidatedChange<'s>>, DeriveError> {
    let [operation] = proposal.operations.as_slice() else {
        return Err(DeriveError::Stack("a plan of a stack has one operation".to_owned()));
    };
    let refuse = |message: String| Err(wrong(operation, &message));
    let Action::Stack(body) = &operation.action else {
        return refuse("a CloudFormation target accepts only `stack` operations".to_owned());
    };
    let TargetIdentity::Cloudformation { stack: name, .. } = target else {
        return Err(DeriveError::Target);
    };
    let places = Place::all(target, stack);
    let mut homes = BTreeMap::new();
    for place in &places {
        let home = Home::of(operation, place)?;
        shown(operation, place.stack, &home.secrets)?;
        if homes.insert(place.name(), home).is_some() {
            return refuse(format!("{} appears twice", place.name()));
        }
    }
    asked(operation, body, name, stack)?;
    let mut settled = Vec::with_capacity(changes.len());
    for seen in changes {
        let id = seen.resource.id();
        let unpaired =
            || DeriveError::Stack(format!("{id} is in no change set, and does not differ"));
        if seen.operation != operation.id {
            return Err(DeriveError::Pairing(seen.operation.clone()));
        }
        let home = homes.get_mut(nested::home(&seen.resource)).ok_or_else(unpaired)?;
        let mut one = match home.said.get(&id) {
            Some(said) if home.left.remove(&id) => of_change_set(operation, seen, said, home.name)?,
            Some(_) => return Err(DeriveError::Stack(format!("{id} changes twice"))),
            None => {
                let one = home.unsaid.remove(&id).ok_or_else(unpaired)?;
                of_templates(operation, seen, &one, home.stack)?
            }
        };
        one.sensitive = hidden(operation, seen, &home.secrets)?;
        plain(operation, seen)?;
        settled.push(one);
    }
    let missing = |home: Home<'_>| home.left.into_iter().chain(home.unsaid.into_keys()).next();
    match homes.into_values().find_map(missing) {
        Some(id) => Err(DeriveError::Stack(format!("{id} changes, but the plan omits it"))),
        None => Ok(settled),
    }
}

/// The changes that the plan must contain for one root or nested stack.
struct Home<'s> {
    name: &'s str,
    stack: &'s Stack,
    secrets: Secrets<'s>,
    said: BTreeMap<ResourceId, &'s Said>,
    /// Change set entries not yet matched to a change.
    left: BTreeSet<ResourceId>,
    unsaid: BTreeMap<ResourceId, TemplateChange>,
}

impl<'s> Home<'s> {
    fn of(operation: &Operation, place: &'s Place<'s>) -> Result<Self, DeriveError> {
        let (name, stack) = (place.name(), place.stack);
        let refuse = |message: &str| Err(DeriveError::Stack(format!("{name}: {message}")));
        let in_order = stack.said.is_sorted_by(|a, b| a.resource < b.resource)
            && stack.exports.is_sorted_by(|a, b| a.name < b.name);
        if !in_order {
            return refuse("its change set entries or exports are unsorted or duplicated");
        }
        // The root template is checked together with the operation.
        let inner = Some(&stack.template).filter(|_| nested::is_within(name));
        if let Some(floating) = inner.and_then(|inner| unpinned::floating(inner).into_iter().next())
        {
            return Err(later(operation, floating));
        }
        if !stack.said.iter().all(|said| is_listed(stack, said)) {
            return refuse("the plan omits the changes to a nested stack");
        }
        let known = |logical: &String| {
            let plain = logical.bytes().all(|letter| letter.is_ascii_alphanumeric());
            let deployed = stack.deployed.as_ref().map(|deployed| &deployed.template);
            let mut sides = [Some(&stack.template), deployed].into_iter().flatten();
            plain && sides.any(|side| nested::declared(side).any(|one| one == logical))
        };
        if !stack.nested.keys().all(known) {
            return refuse("a nested stack is not declared in either template");
        }
        let said: BTreeMap<ResourceId, &Said> =
            stack.said.iter().map(|said| (said.resource.clone(), said)).collect();
        let unsaid = diff::unsaid(&place.target, stack).into_iter();
        Ok(Self {
            name,
            stack,
            secrets: place.secrets(),
            left: said.keys().cloned().collect(),
            said,
            unsaid: unsaid.map(|one| (one.resource.id(), one)).collect(),
        })
    }
}

/// Whether the plan has a nested stack's old and new templates, as its action requires.
fn is_listed(stack: &Stack, said: &Said) -> bool {
    if said.resource.kind != STACK_TYPE {
        return true;
    }
    let sides = stack
        .nested
        .get(&said.resource.name)
        .map(|inner| (inner.deployed.is_some(), !inner.template.is_null()));
    match said.action.as_str() {
        "Add" => sides == Some((false, true)),
        // A retained stack does not change.
        "Remove" => sides.is_none_or(|sides| sides == (true, false)),
        _ => sides == Some((true, true)),
    }
}

/// Checks that the stack to be deployed matches the operation.
fn asked(
    operation: &Operation,
    body: &StackBody,
    name: &str,
    stack: &Stack,
) -> Result<(), DeriveError> {
    let StackBody { name: asked, template, parameters, tags, capabilities } = body;
    let differs =
        |what: &str| Err(wrong(operation, &format!("{what} not what the operation says")));
    if asked != name {
        return differs("the stack is");
    }
    if let Some(floating) = unpinned::floating(template).into_iter().next() {
        return Err(later(operation, floating));
    }
    if *template != stack.template {
        return differs("the template is");
    }
    if *capabilities != stack.capabilities {
        return differs("the capabilities are");
    }
    if tags.iter().any(|(key, value)| stack.tags.get(key) != Some(value)) {
        return differs("the tags are");
    }
    for (key, value) in parameters {
        let given = stack.parameters.get(key);
        let same = match vault::reference(value) {
            Some(name) => {
                let named = given.and_then(|given| given.pointer("/$secret/name")?.as_str());
                name.is_ok_and(|name| named == Some(name.as_str()))
            }
            // Null keeps the previous value.
            None => given == Some(value) || (value.is_null() && given.is_some()),
        };
        if !same {
            return differs(&format!("parameter {key} is"));
        }
    }
    Ok(())
}

fn later(operation: &Operation, floating: Unpinned) -> DeriveError {
    let (operation, message) = (operation.id.clone(), floating.to_string());
    DeriveError::Unpinned { operation, message, instead: floating.instead }
}

/// Checks that secrets are masked in the new and deployed templates and parameters.
fn shown(operation: &Operation, stack: &Stack, secrets: &Secrets<'_>) -> Result<(), DeriveError> {
    let sides = [
        Some((&stack.template, &stack.parameters)),
        stack.deployed.as_ref().map(|deployed| (&deployed.template, &deployed.parameters)),
    ];
    for (template, parameters) in sides.into_iter().flatten() {
        let bare = |at: &Pointer| !template.pointer(at.as_str()).is_some_and(vault::is_masked);
        if let Some(at) = secrets.in_template(template).into_iter().find(bare) {
            return Err(unmasked(operation, &format!("{at} of the template")));
        }
        let hidden = parameters.iter().filter(|(name, _)| secrets.parameters().contains(*name));
        for (name, value) in hidden {
            if !vault::is_masked(value) && value != "" && !value.is_null() {
                return Err(unmasked(operation, &format!("parameter {name}")));
            }
        }
    }
    Ok(())
}

fn unmasked(operation: &Operation, what: &str) -> DeriveError {
    wrong(operation, &format!("{what} holds a secret value, and a plan holds masks only"))
}

/// Returns the paths of a change's secrets, checking that each is masked.
fn hidden(
    operation: &Operation,
    seen: &ObservedChange,
    secrets: &Secrets<'_>,
) -> Result<Vec<Pointer>, DeriveError> {
    let mut found = BTreeSet::new();
    for object in [&seen.before, &seen.after] {
        for at in secrets.in_change(&seen.resource, object) {
            if !object.pointer(at.as_str()).is_some_and(vault::is_masked) {
                return Err(unmasked(operation, &format!("{}: {at}", seen.resource.id())));
            }
            found.insert(at);
        }
    }
    Ok(found.into_iter().collect())
}

/// Checks the invariants that hold for every stack change.
fn plain(operation: &Operation, seen: &ObservedChange) -> Result<(), DeriveError> {
    let id = seen.resource.id();
    let refuse = |message: &str| Err(wrong(operation, &format!("{id}: {message}")));
    if !seen.force.is_empty() || !seen.without_effect.is_empty() {
        return refuse("a stack has no field managers");
    }
    let physical = seen.guard.get("physicalId").is_some_and(|id| !id.is_empty());
    let guarded = seen.guard.is_empty() || (physical && seen.guard.len() == 1);
    if !guarded || (seen.before.is_null() && physical) {
        return refuse("`guard` does not match the existing resource");
    }
    if let Some(path) = seen.unknown.iter().find(|at| seen.after.pointer(at.as_str()).is_some()) {
        return refuse(&format!("{path} is set, but is listed in `unknown`"));
    }
    for object in [&seen.before, &seen.after] {
        let kind = object.get("Type").and_then(Value::as_str);
        if !object.is_null() && kind != Some(&seen.resource.kind) {
            return refuse("its type does not match the change");
        }
    }
    Ok(())
}

/// Validates a change that the change set reports.
fn of_change_set<'s>(
    operation: &Operation,
    seen: &'s ObservedChange,
    said: &Said,
    stack: &str,
) -> Result<ValidatedChange<'s>, DeriveError> {
    let id = seen.resource.id();
    let refuse = |message: &str| Err(wrong(operation, &format!("{id}: {message}")));
    let named = diff::resource(stack, &seen.resource.kind, &seen.resource.name);
    if named != seen.resource {
        return refuse("`resource` is not a resource of this stack");
    }
    let (there, stays) = (!seen.before.is_null(), !seen.after.is_null());
    let fits = match said.action.as_str() {
        "Add" => !there && stays,
        "Remove" => there && !stays,
        "Modify" | "Dynamic" => there && stays,
        _ => return refuse("its action is not supported"),
    };
    if !fits {
        return refuse("`before` and `after` do not match its action");
    }
    let replaces = replacement(said, &seen.after);
    let actions = match said.action.as_str() {
        "Add" => vec![Step::Create],
        "Remove" => vec![Step::Delete],
        _ if replaces == Replacement::Yes => vec![Step::Delete, Step::Create],
        _ => vec![Step::Update],
    };
    let paths = said.details.iter().filter(|detail| detail.recreation != "Never");
    let paths = paths.filter(|detail| !detail.recreation.is_empty());
    let paths: BTreeSet<Pointer> = paths.map(|detail| detail.path.clone()).collect();
    let consent = match replaces {
        // The old revision remains available to anything that still runs it.
        Replacement::Yes => !resource_types::is_revision(&seen.resource.kind),
        // Stateless types lose nothing, and many routine deployments may replace one.
        Replacement::Maybe => !resource_types::is_stateless(&seen.resource.kind),
        Replacement::No => false,
    };
    let shown = seen.preview.state;
    let preview = match shown == PreviewState::Server || shown == PreviewState::Unpreviewable {
        _ if consent && operation.replace == Consent::Refused => {
            let what = match (replaces, paths.first()) {
                (Replacement::Yes, Some(path)) => format!("{path} cannot be changed in place"),
                (Replacement::Yes, None) => "it cannot be changed in place".to_owned(),
                (_, Some(path)) => format!("{path} may not be changeable in place"),
                (_, None) => "it may not be changeable in place".to_owned(),
            };
            let because = format!("{what}; the operation lacks `replace: allowed`").into();
            Preview { state: PreviewState::Blocked, because, by: String::new() }
        }
        _ if said.action == "Remove"
            && said.policy != "Retain"
            && resource_types::is_held(&seen.before) =>
        {
            held()
        }
        true => seen.preview.clone(),
        // A blocked change makes the whole plan unappliable, so its reason needs no check.
        false if shown == PreviewState::Blocked => seen.preview.clone(),
        false => return refuse("`preview` does not fit what the change set says"),
    };
    told(operation, &preview)?;
    let replace_paths = paths.into_iter().collect();
    Ok(ValidatedChange { preview, replace_paths, ..of(operation, seen, actions) })
}

/// Validates a template difference that the change set omits.
fn of_templates<'s>(
    operation: &Operation,
    seen: &'s ObservedChange,
    one: &TemplateChange,
    stack: &Stack,
) -> Result<ValidatedChange<'s>, DeriveError> {
    let id = seen.resource.id();
    let TemplateChange { resource, before, after } = one;
    if (resource, before, after) != (&seen.resource, &seen.before, &seen.after) {
        return Err(wrong(operation, &format!("{id}: it is not what the templates say")));
    }
    let because = match stack.template.is_null() {
        true => Because::NoChangeSet,
        false => Because::AbsentFromChangeSet,
    };
    let fits = match seen.preview.state {
        PreviewState::Local => seen.preview.because == because,
        // CloudFormation sees no difference, so it will not make the change.
        PreviewState::Blocked => true,
        PreviewState::Server | PreviewState::Deferred | PreviewState::Unpreviewable => false,
    };
    if !fits {
        let message = format!("{id}: `preview` is invalid for a change that the change set omits");
        return Err(wrong(operation, &message));
    }
    told(operation, &seen.preview)?;
    let plain = of(operation, seen, steps(before, after, false));
    Ok(match after.is_null() && resource_types::is_held(before) {
        true => ValidatedChange { preview: held(), ..plain },
        false => plain,
    })
}

/// The preview of a deletion blocked by deletion protection.
fn held() -> Preview {
    let because = "it is protected from deletion; first turn that off in a plan of its own";
    Preview { state: PreviewState::Blocked, because: because.into(), by: String::new() }
}

/// Checks that a preview has a reason if and only if it needs one.
fn told(operation: &Operation, preview: &Preview) -> Result<(), DeriveError> {
    let Preview { state, because, by } = preview;
    let server = *state == PreviewState::Server;
    match because.is_empty() == server && by.is_empty() {
        true => Ok(()),
        false => Err(wrong(operation, "`preview` has a missing or unexpected reason")),
    }
}

fn of<'s>(
    operation: &Operation,
    seen: &'s ObservedChange,
    actions: Vec<Step>,
) -> ValidatedChange<'s> {
    let difference = Difference::between(&seen.resource, &seen.before, &seen.after);
    ValidatedChange::plain(operation, seen, difference.into(), actions)
}
