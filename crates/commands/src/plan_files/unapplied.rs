//! Finds the plans of the checkout that are not applied.

use std::path::PathBuf;

use countersign_change::request::RULES_TARGET;
use countersign_core::document::ids::Digest;
use countersign_gate::{OfflineChecks, Refusal, freeze, target_key};
use countersign_manifest::document::basis::Basis;
use countersign_manifest::document::receipt::Outcome;
use countersign_plan::Plan;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::applied;
use super::{folder, receipts};
use crate::Session;
use crate::ledger::selection::LedgerSelection;

/// How far the applies of a plan have come.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Progress {
    /// Nothing is known to be written.
    None,
    /// Its ledger cannot be read.
    Unknown,
    /// One has stopped half-way, or is running.
    Begun,
    /// It is applied or given up, or needs no apply.
    Over,
}

/// The directories of the checkout's plans for which neither a receipt nor a ledger shows a completed apply.
///
/// # Errors
/// The folder of plans cannot be listed.
pub(crate) fn plans(
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<Vec<PathBuf>, WorkflowError> {
    let open = applied::split(trusted, session)?.open;
    Ok(open.into_iter().filter_map(|path| examine(path, trusted, session)).collect())
}

/// Refuses an emergency in a freeze if it would also apply another plan of its target.
pub(crate) fn carried_along(
    checks: &OfflineChecks,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Option<Refusal> {
    let emergency = checks.plan();
    if !matches!(checks.basis(), Some(Basis::Emergency(_))) {
        return None;
    }
    freeze::in_force(emergency, &trusted.config, session.now())?;
    let unapplied = match plans(trusted, session) {
        Ok(unapplied) => unapplied,
        Err(error) => return Some(Refusal::WaitingUnknown(error.message().to_owned())),
    };
    unapplied.into_iter().find_map(|path| {
        // A plan that cannot be read cannot be applied after the freeze either, so it does not wait.
        let folder = folder::open(&path, trusted.config.limits.max_plan_bytes, session).ok()?;
        let waiting = folder.plan().ok()?;
        if waiting.digest() == emergency.digest() || target_key(&waiting) != target_key(emergency) {
            return None;
        }
        let object = Box::new(freeze::carried_object(emergency, &waiting)?.clone());
        Some(Refusal::CarriesWaiting { plan: waiting.document().proposal.name.clone(), object })
    })
}

fn examine(path: PathBuf, trusted: &Trusted, session: &mut Session<'_>) -> Option<PathBuf> {
    let Ok(folder) = folder::open(&path, trusted.config.limits.max_plan_bytes, session) else {
        return Some(path);
    };
    let newest = receipts::read_receipts(&folder, Digest::of(&folder.bytes), &trusted.root).newest;
    if newest.is_some_and(|receipt| is_over(receipt.outcome)) {
        return None;
    }
    (progress(&folder.bytes, trusted, session) != Progress::Over).then_some(path)
}

/// What the ledger says about a plan, or about a change that signs paths outside its plans.
pub(crate) fn progress(document: &[u8], trusted: &Trusted, session: &mut Session<'_>) -> Progress {
    let (digest, selection) = (Digest::of(document), LedgerSelection::for_plan(document));
    // Rules take effect by their merge.
    if selection.target.as_ref().is_some_and(|name| name.as_str() == RULES_TARGET)
        && Plan::open(document.to_vec()).is_ok_and(|plan| plan.document().effect.target.is_rules())
    {
        return Progress::Over;
    }
    let ledger = match selection.open_if_available(trusted, session) {
        Ok(Some(ledger)) => ledger,
        Ok(None) => return Progress::None,
        Err(_) => return Progress::Unknown,
    };
    if ledger.outcome(digest).is_some_and(is_over) {
        return Progress::Over;
    }
    let last = ledger.attempts(digest).ok().and_then(|mut attempts| attempts.pop());
    if last.is_some_and(|last| last.state.may_be_partial()) {
        Progress::Begun
    } else {
        Progress::None
    }
}

fn is_over(outcome: Outcome) -> bool {
    matches!(outcome, Outcome::Applied | Outcome::NotReady | Outcome::Abandoned)
}
