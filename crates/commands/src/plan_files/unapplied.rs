//! Finds the plans on the protected branch that were merged and not applied.

use std::path::PathBuf;

use countersign_change::request::RULES_TARGET;
use countersign_core::document::ids::Digest;
use countersign_gate::{OfflineChecks, Refusal, freeze, target_key};
use countersign_manifest::document::basis::Basis;
use countersign_manifest::document::receipt::Outcome;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::{folder, receipts};
use crate::ledger::selection::LedgerSelection;
use crate::{Session, status};

/// A plan that is not applied.
pub struct Unapplied {
    /// Its folder.
    pub path: PathBuf,
    /// Whether an apply of it has stopped half-way, or is running.
    pub is_begun: bool,
}

/// The plans of the checkout for which neither a receipt nor a ledger shows a completed apply.
///
/// # Errors
/// The folder of plans cannot be listed.
pub fn plans(
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<Vec<Unapplied>, WorkflowError> {
    let open = status::applied::split(trusted, session)?.open;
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
    unapplied.into_iter().find_map(|Unapplied { path, .. }| {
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

fn examine(path: PathBuf, trusted: &Trusted, session: &mut Session<'_>) -> Option<Unapplied> {
    let Ok(folder) = folder::open(&path, trusted.config.limits.max_plan_bytes, session) else {
        return Some(Unapplied { path, is_begun: false });
    };
    let (digest, selection) = (Digest::of(&folder.bytes), LedgerSelection::for_plan(&folder.bytes));
    // Rules take effect by their merge.
    let is_rules = selection.target.as_ref().is_some_and(|name| name.as_str() == RULES_TARGET);
    if is_rules && folder.plan().is_ok_and(|plan| plan.document().effect.target.is_rules()) {
        return None;
    }
    let is_over =
        |outcome| matches!(outcome, Outcome::Applied | Outcome::NotReady | Outcome::Abandoned);
    let newest = receipts::read_receipts(&folder, digest, &trusted.root).newest;
    if newest.is_some_and(|receipt| is_over(receipt.outcome)) {
        return None;
    }
    let ledger = selection.open_if_available(trusted, session).ok().flatten();
    if ledger.as_ref().and_then(|ledger| ledger.outcome(digest)).is_some_and(is_over) {
        return None;
    }
    let last = ledger.and_then(|ledger| ledger.attempts(digest).ok()?.pop());
    Some(Unapplied { path, is_begun: last.is_some_and(|last| last.state.may_be_partial()) })
}
