//! Validates a change in a manifest folder by recomputing the operation's result.

use std::sync::Arc;

use super::{Budget, FILE, result_of};
use crate::document::effect::{Because, Preview, PreviewState};
use crate::document::ids::Label;
use crate::document::operation::{Action, Consent, Operation};
use crate::objects::class;
use crate::objects::class::Difference;
use crate::objects::observed::ObservedChange;
use crate::objects::validate::{DeriveError, ValidatedChange, steps, wrong};

pub(super) fn change<'s>(
    operation: &Operation,
    seen: &'s ObservedChange,
    difference: Arc<Difference<'s>>,
    default: Option<&Label>,
    budget: &mut Budget,
) -> Result<ValidatedChange<'s>, DeriveError> {
    let after = result_of(&operation.action, &seen.before, default, budget)
        .map_err(|message| wrong(operation, &message))?;
    if after != *seen.after {
        return Err(wrong(operation, "`after` is not what the operation makes of `before`"));
    }
    let observed_nothing = seen.unknown.is_empty()
        && seen.force.is_empty()
        && seen.warnings.is_empty()
        && seen.guard.keys().all(|name| name == FILE && seen.before.is_null());
    if !observed_nothing {
        let message = "a folder of manifests has no unknown, force, warnings or fields without effect, and only a new object has a guard: its file";
        return Err(wrong(operation, message));
    }
    Ok(of_difference(operation, seen, difference))
}

/// Derives a change from an object's difference, for both operations and edited files.
pub(super) fn of_difference<'s>(
    operation: &Operation,
    seen: &'s ObservedChange,
    difference: Arc<Difference<'s>>,
) -> ValidatedChange<'s> {
    let replace_paths = difference.fixed().to_vec();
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
    let actions = steps(&seen.before, &seen.after, !replace_paths.is_empty());
    let preview = Preview { state, because, by: String::new() };
    let sensitive = class::sensitive(&seen.resource, &seen.before, &seen.after);
    // No propagation policy: the tool that syncs the folder decides how dependents are deleted.
    let plain = ValidatedChange::plain(operation, seen, difference, actions);
    ValidatedChange { preview, replace_paths, sensitive, ..plain }
}
