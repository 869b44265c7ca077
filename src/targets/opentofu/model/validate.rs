//! Validates a module's changes against the program's plan: no change is missing or invented, and
//! all secrets are masked.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::secret_names::find_unmasked;
use crate::custody::vault::is_masked;
use crate::document::effect::Step;
use crate::document::ids::{Pointer, ResourceId};
use crate::document::operation::{Action, Operation};
use crate::document::proposal::Proposal;
use crate::document::root_module::{PlannedChange, RootModule};
use crate::objects::class::ObjectDiff;
use crate::objects::observed::ObservedChange;
use crate::objects::validate::{DeriveError, ValidatedChange, mismatch_error};

/// Validates each change against its entry in the program's plan.
pub(super) fn validate_changes<'s>(
    proposal: &Proposal,
    module: &RootModule,
    changes: &'s [ObservedChange],
) -> Result<Vec<ValidatedChange<'s>>, DeriveError> {
    let [operation] = proposal.operations.as_slice() else {
        return Err(DeriveError::Stack("a plan of a module has one operation".to_owned()));
    };
    if !matches!(operation.action, Action::Module(_)) {
        return Err(mismatch_error(operation, "a root module takes `module` alone"));
    }
    if !module.planned.is_sorted_by(|a, b| a.resource < b.resource) {
        return Err(mismatch_error(
            operation,
            "what is said of it is not in order, or stands twice",
        ));
    }
    let hidden = |value: &Value| find_unmasked(value, &module.not_secret);
    if let Some(at) = module.variables.iter().find_map(|(name, value)| {
        hidden(&Value::Object([(name.clone(), value.clone())].into_iter().collect()))
    }) {
        return Err(mismatch_error(
            operation,
            &format!("variable {at} holds a secret value, and a plan holds masks only"),
        ));
    }
    let mut left: BTreeMap<&ResourceId, &PlannedChange> =
        module.planned.iter().map(|one| (&one.resource, one)).collect();
    let mut found = Vec::with_capacity(changes.len());
    for seen in changes {
        if seen.operation != operation.id {
            return Err(DeriveError::Pairing(seen.operation.clone()));
        }
        let id = seen.resource.id();
        let planned = left
            .remove(&id)
            .ok_or_else(|| mismatch_error(operation, &format!("{id} is in no plan")))?;
        found.push(validate_change(operation, seen, planned, module)?);
    }
    match left.into_keys().next() {
        Some(id) => {
            Err(mismatch_error(operation, &format!("{id} changes, and the plan does not say it")))
        }
        None => Ok(found),
    }
}

fn validate_change<'s>(
    operation: &Operation,
    observed: &'s ObservedChange,
    planned: &PlannedChange,
    module: &RootModule,
) -> Result<ValidatedChange<'s>, DeriveError> {
    let id = observed.resource.id();
    let refuse = |message: &str| Err(mismatch_error(operation, &format!("{id}: {message}")));
    let Some(actions) = planned.steps() else { return refuse("no plan can show its actions") };
    let sides = (observed.before.is_null(), observed.after.is_null());
    let fits = match actions.as_slice() {
        [] => true,
        [Step::Create] => sides == (true, false),
        [Step::Delete] => sides == (false, true),
        _ => sides == (false, false),
    };
    if !fits {
        return refuse("`before` and `after` are not what its actions make of it");
    }
    if !observed.force.is_empty()
        || !observed.without_effect.is_empty()
        || !observed.guard.is_empty()
    {
        return refuse("a module has no fields that others hold");
    }
    let mut sensitive = BTreeSet::new();
    for object in [&observed.before, &observed.after] {
        if let Some(at) = find_unmasked(object, &module.not_secret) {
            return refuse(&format!("{at} holds a secret value, and a plan holds masks only"));
        }
        collect_masked_paths(object, &Pointer::default(), &mut sensitive);
    }
    let difference = ObjectDiff::between(&observed.resource, &observed.before, &observed.after);
    let plain = ValidatedChange::new(operation, observed, difference.into(), actions);
    let replace_paths = observed.replace_paths.clone();
    Ok(ValidatedChange { sensitive: sensitive.into_iter().collect(), replace_paths, ..plain })
}

/// Collects the paths of all masks.
fn collect_masked_paths(value: &Value, at: &Pointer, found: &mut BTreeSet<Pointer>) {
    match value {
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
        Value::String(_) => {
            if is_masked(value) {
                found.insert(at.clone());
            }
        }
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                collect_masked_paths(item, &at.join(&index.to_string()), found);
            }
        }
        Value::Object(members) => {
            members
                .iter()
                .for_each(|(name, item)| collect_masked_paths(item, &at.join(name), found));
        }
    }
}
