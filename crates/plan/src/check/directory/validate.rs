//! Validates a change in a manifest folder by recomputing the operation's result.

use std::sync::Arc;

use countersign_core::document::ids::Label;
use countersign_manifest::document::effect::{Because, Preview, PreviewState};
use countersign_manifest::document::operation::{Action, Consent, Operation};
use countersign_risk::objects::class::{self, ObjectDiff};
use countersign_risk::objects::observed::ObservedChange;
use countersign_risk::objects::validate::{
    DeriveError, ValidatedChange, derive_steps, mismatch_error,
};

use super::{FILE_GUARD, PatchBudget, evaluate_action};

pub(super) fn validate_change<'s>(
    operation: &Operation,
    observed: &'s ObservedChange,
    difference: Arc<ObjectDiff<'s>>,
    default: Option<&Label>,
    budget: &mut PatchBudget,
) -> Result<ValidatedChange<'s>, DeriveError> {
    let after = evaluate_action(&operation.action, &observed.before, default, budget)
        .map_err(|message| mismatch_error(operation, &message))?;
    if after != *observed.after {
        return Err(mismatch_error(
            operation,
            "`after` is not what the operation makes of `before`",
        ));
    }
    let observed_nothing = observed.unknown.is_empty()
        && observed.force.is_empty()
        && observed.warnings.is_empty()
        && observed.guard.keys().all(|name| name == FILE_GUARD && observed.before.is_null());
    if !observed_nothing {
        let message = "a directory of manifests has no unknown, force, warnings or fields without effect, and only a new object has a guard: its file";
        return Err(mismatch_error(operation, message));
    }
    Ok(from_difference(operation, observed, difference))
}

/// Derives a change from an object's difference, for both operations and edited files.
pub(crate) fn from_difference<'s>(
    operation: &Operation,
    observed: &'s ObservedChange,
    difference: Arc<ObjectDiff<'s>>,
) -> ValidatedChange<'s> {
    let replace_paths = difference.immutable_paths().to_vec();
    let blocked = !replace_paths.is_empty() && operation.replace == Consent::Refused;
    let because = match replace_paths.first() {
        Some(path) if blocked && matches!(operation.action, Action::Edit(_)) => {
            format!("{path} is immutable; `countersign plan --allow-replace` deletes the object and makes it anew").into()
        }
        Some(path) if blocked => {
            format!("{path} is immutable; the operation lacks `replace: allowed`").into()
        }
        Some(_) | None => Because::Evaluated,
    };
    let state = if blocked { PreviewState::Blocked } else { PreviewState::Local };
    let actions = derive_steps(&observed.before, &observed.after, !replace_paths.is_empty());
    let preview = Preview { state, because, by: String::new() };
    let sensitive = class::sensitive_paths(&observed.resource, &observed.before, &observed.after);
    // No propagation policy: the tool that syncs the folder decides how dependents are deleted.
    let plain = ValidatedChange::new(operation, observed, difference, actions);
    ValidatedChange { preview, replace_paths, sensitive, ..plain }
}
