//! Resumes an incomplete apply by working out what remains of the approved plan.

use std::collections::BTreeMap;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::ResourceId;
use countersign_core::document::statement::ApprovalId;
use countersign_core::error_chain;
use countersign_gate::apply::{Report, StopReason};
use countersign_gate::observe;
use countersign_ledger::{JournalLine, Ledger};
use countersign_manifest::document::receipt::{Fate, Outcome};
use countersign_manifest::document::root_module::address_of;
use countersign_manifest::object;
use countersign_plan::Plan;
use countersign_plan::check::opentofu::changed_code;
use countersign_target::values::digest;

use super::error::ModuleError;
use super::{ModuleExecutor, Objects, PreparedModule, effective_changes, module_error, send};
use crate::client::{Writer, import_blocks};
use crate::preview::{self, ModuleTarget};
use crate::remaining::{ChangeProgress, LiveModule, compare_with_approved};

/// The progress of each approved change.
type ProgressByChange = BTreeMap<ResourceId, ChangeProgress>;

/// The IDs of objects created by earlier attempts, according to their journals.
pub(super) fn created_ids(
    attempts: &[ApprovalId],
    ledger: &Ledger,
) -> Result<BTreeMap<ResourceId, String>, StopReason> {
    let mut found = BTreeMap::new();
    for attempt in attempts {
        let lines =
            ledger.journal_lines(attempt).map_err(|error| StopReason::Ledger(Box::new(error)))?;
        for line in lines {
            if let JournalLine::Made { item, id } = line
                && let Ok(item) = item.parse()
            {
                found.insert(item, id);
            }
        }
    }
    Ok(found)
}

/// Plans the module as it is now, and compares that with what was approved.
pub(super) fn check_progress(
    plan: &Plan,
    target: &ModuleTarget<'_>,
    made: &BTreeMap<ResourceId, String>,
) -> Result<(ProgressByChange, PreparedModule), StopReason> {
    let item = || "the module".to_owned();
    let stale = |error: &(dyn std::error::Error + 'static)| StopReason::Stale {
        item: item(),
        found: error_chain::to_line(error),
    };
    let kept = target.take_prepared().and_then(|mut kept| Some((kept.observed.take()?, kept)));
    let (observed, prepared) = match kept {
        Some(kept) => kept,
        None => {
            let proposal = plan.document().proposal.clone();
            target.plan_module(proposal).map_err(|error| stale(&error))?
        }
    };
    let now = observe::plan_from_observed(observed, target).map_err(|error| stale(&error))?;
    let (approved, effect) = (&plan.document().effect, &now.document().effect);
    let differences = changed_code(approved, effect);
    if !differences.is_empty() {
        return Err(module_error(ModuleError::Drifted(differences)));
    }
    let live: Objects =
        preview::objects_from_plan(&prepared.document, &prepared.mask, &approved.changes)
            .map_err(|error| stale(&error))?;
    let found = compare_with_approved(approved, &LiveModule { effect, live: &live, created: made });
    Ok((found.into_iter().collect_map(), prepared))
}

/// Returns the plan file for the remaining changes, and each change's progress.
pub(super) fn plan_remaining(
    work: &ModuleExecutor<'_>,
    report: &mut Report,
) -> Result<(PreparedModule, ProgressByChange), StopReason> {
    let ModuleExecutor { plan, run, target } = work;
    // The effect of earlier attempts is unknown until it has been checked.
    report.mark_indeterminate();
    let made = created_ids(run.spent.resumes(), run.ledger)?;
    push_errored_state(work)?;
    let (found, prepared) = check_progress(plan, target, &made).inspect_err(|_| {
        if recall_progress(plan, run.spent.resumes(), run.ledger, report) {
            report.clear_indeterminate();
        }
    })?;
    let (mut lost, mut diverged) = (Vec::new(), Vec::new());
    for (id, progress) in &found {
        match progress {
            ChangeProgress::Done | ChangeProgress::Pending => {}
            ChangeProgress::Orphaned(object) => {
                lost.push((address_of(id).unwrap_or_default(), object.clone()))
            }
            ChangeProgress::Diverged(why) => {
                diverged.push(format!("{}: {why}", object::display_id(id)))
            }
        }
    }
    if !lost.is_empty() {
        report.snippet = import_blocks(&lost.iter().cloned().collect_map());
        record_progress(plan, &found, report);
        return Err(module_error(ModuleError::Orphaned(lost)));
    }
    report.clear_indeterminate();
    if !diverged.is_empty() {
        record_progress(plan, &found, report);
        report.mark_changed();
        let done =
            effective_changes(plan).filter(|one| found.get(&one.id) == Some(&ChangeProgress::Done));
        let written = Vec::from_iter(done.map(|change| object::display_id(&change.id)));
        let written =
            if written.is_empty() { "nothing else".to_owned() } else { written.join(", ") };
        return Err(StopReason::Diverged { differences: diverged, written });
    }
    Ok((prepared, found))
}

/// Reports what the receipt of the last attempt says, for a module that cannot be compared with the
/// plan. Returns `false` if that attempt was killed, or did not know what it had written.
pub(super) fn recall_progress(
    plan: &Plan,
    attempts: &[ApprovalId],
    ledger: &Ledger,
    report: &mut Report,
) -> bool {
    let receipts = ledger.receipts(&countersign_gate::target_key(plan)).unwrap_or_default();
    let mut receipts = receipts.into_iter().map(|stored| stored.statement.predicate);
    let last = receipts.rfind(|receipt| Some(&receipt.apply_id) == attempts.last());
    let Some(last) = last.filter(|last| last.outcome == Outcome::Partial) else { return false };
    for (at, change) in effective_changes(plan).enumerate() {
        let id = change.id.to_string();
        let Some(item) = last.items.iter().find(|one| one.item == id) else { continue };
        match item.fate {
            Fate::Written | Fate::AlreadyWritten => {
                report.mark_already_written(at, digest(&change.after));
            }
            Fate::Failed => report.mark_failed(at, None, item.because.clone()),
            Fate::NotWritten => {}
        }
    }
    report.mark_changed();
    true
}

/// Reports what earlier attempts did.
pub(super) fn record_progress(plan: &Plan, progress: &ProgressByChange, report: &mut Report) {
    for (at, change) in effective_changes(plan).enumerate() {
        let because = match progress.get(&change.id) {
            Some(ChangeProgress::Done) => {
                report.mark_written(at, digest(&change.after));
                continue;
            }
            Some(ChangeProgress::Pending) | None => continue,
            Some(ChangeProgress::Orphaned(id)) => {
                format!("it was made as {id}, and the state does not know it")
            }
            Some(ChangeProgress::Diverged(why)) => why.clone(),
        };
        report.mark_failed(at, None, because);
        report.mark_changed();
    }
}

/// Pushes the state that an earlier attempt on this machine failed to save.
fn push_errored_state(work: &ModuleExecutor<'_>) -> Result<(), StopReason> {
    let ModuleExecutor { run, target, .. } = work;
    let Some(kept) = target.take_prepared() else { return Ok(()) };
    let Some(state) = kept.work_dir.errored_state().map(ToOwned::to_owned) else {
        target.store_prepared(kept);
        return Ok(());
    };
    run.ensure_may_write()?;
    let recorded = run.ledger.begin(run.spent, "state", None, None);
    let recorded = recorded.map_err(|error| StopReason::Ledger(Box::new(error)))?;
    let pushed = send::push_state(recorded, &Writer::new(&kept.program), &state);
    let written = pushed.map_err(|failure| {
        let place = state.display().to_string();
        module_error(ModuleError::StateNotSaved { place, source: work.redact(failure) })
    })?;
    let _noted = run.ledger.record_done(run.spent, written);
    let removed = kept.work_dir.remove_errored_state();
    // This plan predates the pushed state, so discard it.
    drop(kept);
    removed.map_err(|source| StopReason::File { path: state.display().to_string(), source })
}
