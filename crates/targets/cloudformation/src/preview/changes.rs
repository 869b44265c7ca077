//! Converts a change set to observed changes: each resource before and after, and why it changes.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::effect::{Because, Preview, PreviewState, TargetIdentity};
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::document::stack::{Detail, Said, Stack};
use countersign_manifest::template::{TemplateResolver, diff};
use countersign_risk::objects::observed::ObservedChange;
use serde_json::{Map, Value};

use super::create::ChangeSetPreview;
use super::error::ObserveError;
use super::lost_text;
use super::mask::StackMasker;
use super::nested::NestedStack;
use super::readable::ResourceNormalizer;
use crate::client::{ChangeDetail, ResourceChange};

/// CloudFormation's placeholder for a value that is known only at deploy time.
pub(super) const KNOWN_AFTER_APPLY: &str = "{{changeSet:KNOWN_AFTER_APPLY}}";

/// A change set converted for a plan.
#[derive(Default)]
pub(super) struct ChangeSetContents {
    pub(super) said: Vec<Said>,
    pub(super) changes: Vec<ObservedChange>,
    pub(super) unresolved: BTreeSet<String>,
    /// Nested stacks that are created, updated or deleted.
    pub(super) inner: Vec<NestedStack>,
}

/// Converts the change set of the stack `identity`. `stack` is complete except for its changes.
pub(super) fn convert_change_set(
    identity: &TargetIdentity,
    mask: &StackMasker<'_>,
    stack: &Stack,
    answer: ChangeSetPreview,
) -> Result<ChangeSetContents, ObserveError> {
    let Some(change_set) = answer else { return Ok(ChangeSetContents::default()) };
    let TargetIdentity::Cloudformation { stack: name, .. } = identity else {
        return Ok(ChangeSetContents::default());
    };
    let nothing = BTreeMap::new();
    let old = match &stack.deployed {
        Some(deployed) => TemplateResolver::new(&deployed.template, &deployed.parameters, identity),
        None => TemplateResolver::new(&Value::Null, &nothing, identity),
    };
    let new = TemplateResolver::new(&stack.template, &stack.parameters, identity);
    let mut told = ChangeSetContents::default();
    for change in change_set.changes {
        let resource = diff::resource_ref(name, &change.kind, &change.logical);
        let comes = change.action == "Add";
        let goes = change.action == "Remove";
        let mut side =
            |there: bool, text: &Option<String>, filled: &TemplateResolver<'_>, word: &str| {
                if !there {
                    return Value::Null;
                }
                let asked = filled.resource(&change.logical);
                let (object, whole) = merge_with_template(&resource, text.as_deref(), asked);
                if !whole {
                    told.unresolved
                        .insert(format!("{}: what it is {word} is cut off", resource.id()));
                }
                object
            };
        let mut before = side(!comes, &change.before, &old, "before");
        let mut after = side(!goes, &change.after, &new, "after");
        let declared = new.resource(&change.logical).unwrap_or_default();
        lost_text::restore_change(&mut before, &mut after, &declared, &change);
        let templates = stack.deployed.as_ref().map(|deployed| &deployed.template);
        let secret = mask.secrets.parameters();
        ResourceNormalizer {
            logical: &change.logical,
            new: stack.deployed.is_none(),
            stack,
            secret,
        }
        .normalize((&mut before, templates, &old), (&mut after, Some(&stack.template), &new));
        let mut unknown = BTreeSet::new();
        remove_unknown_values(&mut after, &Pointer::default(), &mut unknown);
        let mut guard = BTreeMap::new();
        if !before.is_null() && !change.physical.is_empty() {
            guard.insert("physicalId".to_owned(), change.physical.clone());
        }
        let preview =
            Preview { state: PreviewState::Server, because: Because::Evaluated, by: String::new() };
        let sides = (mask.resource(&resource, before)?, mask.resource(&resource, after)?);
        let seen = ObservedChange::new(&mask.operation.id, resource.clone(), sides, preview);
        let unknown = unknown.into_iter().collect();
        told.changes.push(ObservedChange { unknown, guard, ..seen });
        told.inner.extend(NestedStack::from_change(&resource, &change));
        told.said.push(convert_change(resource, change));
    }
    told.said.sort_by(|a, b| a.resource.cmp(&b.resource));
    Ok(told)
}

/// Returns the change set's view of a resource, with omitted attributes filled in from the
/// template. The flag is `false` if CloudFormation truncated the resource.
fn merge_with_template(
    resource: &ResourceRef,
    text: Option<&str>,
    asked: Option<Value>,
) -> (Value, bool) {
    let asked = match asked {
        Some(Value::Object(asked)) => asked,
        Some(_) | None => Map::new(),
    };
    let shown = text.map(serde_json::from_str::<Map<String, Value>>);
    let whole = !matches!(shown, Some(Err(_)));
    let mut object = asked;
    if let Some(Ok(shown)) = shown {
        object.remove("Properties");
        object.extend(shown);
    }
    object.insert("Type".to_owned(), Value::from(resource.kind.as_str()));
    (Value::Object(object), whole)
}

/// Removes values that are known only at deploy time and adds their paths to `unknown`. A list with
/// an unknown item is removed whole, because the other items' indices would shift.
fn remove_unknown_values(value: &mut Value, at: &Pointer, unknown: &mut BTreeSet<Pointer>) -> bool {
    match value {
        Value::String(text) => text.contains(KNOWN_AFTER_APPLY),
        Value::Array(items) => {
            let mut inner = BTreeSet::new();
            let mut later = false;
            for (index, item) in items.iter_mut().enumerate() {
                later |= remove_unknown_values(item, &at.join(&index.to_string()), &mut inner);
            }
            if !later {
                unknown.append(&mut inner);
            }
            later
        }
        Value::Object(members) => {
            members.retain(|name, value| {
                let at = at.join(name);
                let later = remove_unknown_values(value, &at, unknown);
                if later {
                    unknown.insert(at);
                }
                !later
            });
            false
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => false,
    }
}

fn convert_change(resource: ResourceRef, change: ResourceChange) -> Said {
    let details: BTreeSet<Detail> = change.details.into_iter().map(convert_detail).collect();
    Said {
        resource: resource.id(),
        action: change.action,
        replacement: change.replacement,
        policy: change.policy,
        scope: change.scope.into_iter().collect(),
        details: details.into_iter().collect(),
    }
}

fn convert_detail(reason: ChangeDetail) -> Detail {
    let ChangeDetail { attribute, name, path, recreation, evaluation, source, entity, after } =
        reason;
    let built = [attribute, name]
        .iter()
        .filter(|part| !part.is_empty())
        .fold(Pointer::default(), |at, part| at.join(part));
    let path = path.parse::<Pointer>().ok().filter(|path| !path.as_str().is_empty());
    Detail {
        path: path.unwrap_or(built),
        recreation,
        evaluation,
        source,
        entity,
        after_unknown: after.contains(KNOWN_AFTER_APPLY),
    }
}
