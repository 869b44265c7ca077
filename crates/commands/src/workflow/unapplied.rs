//! Finds the plans on the protected branch that were merged and not applied.

use std::path::PathBuf;

use countersign_change::request::RULES_TARGET;
use countersign_core::document::ids::Digest;
use countersign_core::document::statement::Outcome;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::ledger::selection::LedgerSelection;
use super::{Session, plan_folder, receipts, status};

/// The plans of the checkout for which neither a receipt nor a ledger shows a completed apply.
///
/// # Errors
/// The folder of plans cannot be listed.
pub fn plans(trusted: &Trusted, session: &mut Session<'_>) -> Result<Vec<PathBuf>, WorkflowError> {
    let mut found = status::applied::split(trusted, session)?.open;
    found.retain(|path| {
        let Ok(folder) = plan_folder::open(path, trusted.config.limits.max_plan_bytes, session)
        else {
            return true;
        };
        let (digest, selection) =
            (Digest::of(&folder.bytes), LedgerSelection::for_plan(&folder.bytes));
        // Rules take effect by their merge.
        let is_rules = selection.target.as_ref().is_some_and(|name| name.as_str() == RULES_TARGET);
        if is_rules && folder.plan().is_ok_and(|plan| plan.document().effect.target.is_rules()) {
            return false;
        }
        let is_over =
            |outcome| matches!(outcome, Outcome::Applied | Outcome::NotReady | Outcome::Abandoned);
        if receipts::read_receipts(&folder, digest, &trusted.root)
            .newest
            .is_some_and(|receipt| is_over(receipt.outcome))
        {
            return false;
        }
        let ledger = selection.open_if_available(trusted, session).ok().flatten();
        !ledger.and_then(|ledger| ledger.outcome(digest)).is_some_and(is_over)
    });
    Ok(found)
}
