//! Resumes an incomplete apply by working out what remains of the approved plan.

use std::collections::BTreeMap;

use super::error::ModuleError;
use super::{Objects, Prepared, Work, module, send};
use crate::apply::report::{Report, Stop};
use crate::document::ids::ResourceId;
use crate::document::root_module::address_of;
use crate::document::statement::ApprovalId;
use crate::error_chain;
use crate::ledger::{Ledger, Line};
use crate::manifest::object;
use crate::plan::{self, Plan};
use crate::targets::opentofu::client::Writer;
use crate::targets::opentofu::model::changed_code;
use crate::targets::opentofu::model::remaining::{Now, Progress, remaining};
use crate::targets::opentofu::preview::{self, ModuleTarget};

/// The progress of each approved change.
type Approved = BTreeMap<ResourceId, Progress>;

/// The IDs of objects created by earlier attempts, according to their journals.
pub(super) fn made(
    attempts: &[ApprovalId],
    ledger: &Ledger,
) -> Result<BTreeMap<ResourceId, String>, Stop> {
    let mut found = BTreeMap::new();
    for attempt in attempts {
        let lines = ledger.journal_lines(attempt).map_err(|error| Stop::Ledger(Box::new(error)))?;
        for line in lines {
            if let Line::Made { item, id } = line
                && let Ok(item) = item.parse()
            {
                found.insert(item, id);
            }
        }
    }
    Ok(found)
}

/// Plans the module as it is now, and compares that with what was approved.
pub(super) fn progress(
    plan: &Plan,
    target: &ModuleTarget<'_>,
    made: &BTreeMap<ResourceId, String>,
) -> Result<(Approved, Prepared), Stop> {
    let item = || "the module".to_owned();
    let stale = |error: &(dyn std::error::Error + 'static)| Stop::Stale {
        item: item(),
        found: error_chain::line(error),
    };
    let kept = target.take().and_then(|mut kept| Some((kept.observed.take()?, kept)));
    let (observed, prepared) = match kept {
        Some(kept) => kept,
        None => {
            let proposal = plan.document().proposal.clone();
            target.looked(proposal).map_err(|error| stale(&error))?
        }
    };
    let now = plan::plan_of(observed, target).map_err(|error| stale(&error))?;
    let (approved, effect) = (&plan.document().effect, &now.document().effect);
    let differences = changed_code(approved, effect);
    if !differences.is_empty() {
        return Err(module(ModuleError::Drifted(differences)));
    }
    let live: Objects = preview::live(&prepared.document, &prepared.mask, &approved.changes)
        .map_err(|error| stale(&error))?;
    let found = remaining(approved, &Now { effect, live: &live, made });
    Ok((found.into_iter().collect(), prepared))
}

/// Returns the plan file for the remaining changes, and each change's progress.
pub(super) fn rest(work: &Work<'_>, report: &mut Report) -> Result<(Prepared, Approved), Stop> {
    let Work { plan, run, target } = work;
    // The effect of earlier attempts is unknown until it has been checked.
    report.lost_sight();
    let made = made(run.spent.resumes(), run.ledger)?;
    store_state(work)?;
    let (found, prepared) = progress(plan, target, &made)?;
    let mut lost = Vec::new();
    for (id, progress) in &found {
        match progress {
            Progress::Done | Progress::ToDo => {}
            Progress::Forgotten(object) => {
                lost.push((address_of(id).unwrap_or_default(), object.clone()));
            }
            Progress::Other(found) => {
                return Err(Stop::Stale { item: object::words(id), found: found.clone() });
            }
        }
    }
    if !lost.is_empty() {
        return Err(module(ModuleError::Lost(lost)));
    }
    report.in_sight();
    Ok((prepared, found))
}

/// Pushes the state that an earlier attempt on this machine failed to save.
fn store_state(work: &Work<'_>) -> Result<(), Stop> {
    let Work { run, target, .. } = work;
    let Some(kept) = target.take() else { return Ok(()) };
    let Some(state) = kept.room.errored().map(ToOwned::to_owned) else {
        target.put_back(kept);
        return Ok(());
    };
    run.may_begin()?;
    let recorded = run.ledger.begin(run.spent, "state", None, None);
    let recorded = recorded.map_err(|error| Stop::Ledger(Box::new(error)))?;
    let pushed = send::push(recorded, &Writer::of(&kept.program), &state);
    let written = pushed.map_err(|failure| {
        let place = state.display().to_string();
        module(ModuleError::Unsaved { place, source: work.filtered(failure) })
    })?;
    let _noted = run.ledger.done(run.spent, written);
    let removed = kept.room.forget_errored();
    // This plan predates the pushed state, so discard it.
    drop(kept);
    removed.map_err(|source| Stop::File { path: state.display().to_string(), source })
}
