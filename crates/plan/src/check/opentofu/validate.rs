//! Validates a module's changes against the program's plan: no change is missing or invented.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::{Pointer, ResourceId};
use countersign_manifest::document::effect::Step;
use countersign_manifest::document::operation::{Action, Operation};
use countersign_manifest::document::proposal::Proposal;
use countersign_manifest::document::root_module::{PlannedChange, RootModule};
use countersign_manifest::mask;
use countersign_risk::objects::observed::ObservedChange;
use countersign_risk::objects::validate::{DeriveError, ValidatedChange, mismatch_error};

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
    let mut left: BTreeMap<&ResourceId, &PlannedChange> =
        module.planned.iter().map(|one| (&one.resource, one)).collect_map();
    let mut found = Vec::with_capacity(changes.len());
    for seen in changes {
        if seen.operation != operation.id {
            return Err(DeriveError::Pairing(seen.operation.clone()));
        }
        let id = seen.resource.id();
        let planned = left
            .remove(&id)
            .ok_or_else(|| mismatch_error(operation, &format!("{id} is in no plan")))?;
        found.push(validate_change(operation, seen, planned)?);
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
    let masks =
        [&observed.before, &observed.after].into_iter().flat_map(|side| mask::pointers(side));
    let sensitive: BTreeSet<Pointer> = masks.filter_map(|at| at.parse().ok()).collect();
    let plain = ValidatedChange::new(operation, observed, observed.difference().into(), actions);
    let replace_paths = observed.replace_paths.clone();
    Ok(ValidatedChange { sensitive: sensitive.into_iter().collect(), replace_paths, ..plain })
}
