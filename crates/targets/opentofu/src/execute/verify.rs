//! Checks the state against the approved plan after an apply, instead of trusting the exit status.

use countersign_core::document::ids::Pointer;
use countersign_gate::apply::{Report, StopReason};
use countersign_manifest::document::effect::Change;
use countersign_manifest::document::root_module::PlannedChange;

use super::{ModuleError, ModuleExecutor, PreparedModule, is_state_only, module_error};
use crate::preview;
use crate::remaining::first_difference;

/// Compares the state with the changes and adds its outputs to the report.
pub(super) fn verify_state(
    work: &ModuleExecutor<'_>,
    prepared: &PreparedModule,
    open: &[(usize, &Change)],
    report: &mut Report,
) -> Result<(), StopReason> {
    let unread = |failure| module_error(ModuleError::StateUnreadable(work.redact(failure)));
    let document = prepared.program.show_state().map_err(unread)?;
    let effect = &work.plan.document().effect;
    let live = preview::objects_from_state(&document, &prepared.mask, &effect.changes);
    let live = live.map_err(|error| StopReason::Target(error.to_string()))?;
    let planned = effect.module().into_iter().flat_map(|module| &module.planned);
    let forgotten: Vec<&PlannedChange> = planned.filter(|one| one.forgets()).collect();
    for (at, change) in open {
        if is_state_only(change) {
            continue;
        }
        let goes = change.after.is_null()
            || forgotten.iter().any(|one| one.resource == change.id && one.actions.len() == 1);
        match live.get(&change.id) {
            None if goes => {}
            Some(live) if !goes => {
                // Only a note: the program tolerates this from some providers and fails otherwise.
                // What the plan leaves alone may have moved since.
                let is_written = |at: &Pointer| {
                    change.before.pointer(at.as_str()) != change.after.pointer(at.as_str())
                };
                let place = first_difference(&change.after, live, &change.unknown);
                if let Some(place) = place.filter(is_written) {
                    report.note_additions(
                        *at,
                        format!("the provider stored another value than planned at {place}"),
                    );
                }
            }
            found => {
                let is = if found.is_some() { "still has it" } else { "does not have it" };
                report.mark_failed(*at, None, format!("the state {is}"));
                report.mark_changed();
            }
        }
    }
    let plain = &work.target.target.not_secret;
    report.set_outputs(preview::redacted_outputs(&document, &work.target.vault, plain));
    Ok(())
}
