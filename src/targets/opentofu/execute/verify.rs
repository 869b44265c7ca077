//! Checks the state against the approved plan after an apply, instead of trusting the exit status.

use super::{ModuleError, Prepared, Work, is_noted, module};
use crate::apply::report::{Report, Stop};
use crate::document::effect::Change;
use crate::document::root_module::PlannedChange;
use crate::targets::opentofu::model::remaining::difference;
use crate::targets::opentofu::preview;

/// Compares the state with the changes and adds its outputs to the report.
pub(super) fn compare(
    work: &Work<'_>,
    prepared: &Prepared,
    open: &[(usize, &Change)],
    report: &mut Report,
) -> Result<(), Stop> {
    let unread = |failure| module(ModuleError::Unread(work.filtered(failure)));
    let document = prepared.program.show_state().map_err(unread)?;
    let effect = &work.plan.document().effect;
    let live = preview::state(&document, &prepared.mask, &effect.changes);
    let live = live.map_err(|error| Stop::Target(error.to_string()))?;
    let planned = effect.module.iter().flat_map(|module| &module.planned);
    let forgotten: Vec<&PlannedChange> = planned.filter(|one| one.forgets()).collect();
    for (at, change) in open {
        if is_noted(change) {
            continue;
        }
        let goes = change.after.is_null()
            || forgotten.iter().any(|one| one.resource == change.id && one.actions.len() == 1);
        match live.get(&change.id) {
            None if goes => {}
            Some(live) if !goes => {
                // Only a note: the program tolerates this from some providers and fails otherwise.
                if let Some(place) = difference(&change.after, live, &change.unknown) {
                    report.adds(
                        *at,
                        format!("the provider stored another value than planned at {place}"),
                    );
                }
            }
            found => {
                let is = if found.is_some() { "still has it" } else { "does not have it" };
                report.failed(*at, None, format!("the state {is}"));
                report.took_effect();
            }
        }
    }
    let plain = &work.target.target.not_secret;
    report.gave(preview::outputs(&document, &work.target.vault, plain));
    Ok(())
}
