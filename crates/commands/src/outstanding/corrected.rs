//! Finds what is left of a plan that stopped half-way, and whose apply a correction has ended.

use std::collections::BTreeSet;

use countersign_core::document::ids::Digest;
use countersign_ledger::{Ledger, LedgerError};
use countersign_manifest::document::receipt::{Fate, Outcome};
use countersign_plan::Plan;
use countersign_project::trusted::Trusted;

use super::{Merge, ProtectedBranch, Supersession};
use crate::Session;
use crate::ledger::selection::LedgerSelection;
use crate::plan_files::receipts::SUPERSEDED;

/// The objects that such a plan has not written. Empty for any other plan.
pub(crate) fn left_by_correction(
    plan: &[u8],
    ledger: &Ledger,
) -> Result<BTreeSet<String>, LedgerError> {
    let is_abandoned = ledger.outcome(Digest::of(plan)) == Some(Outcome::Abandoned);
    let Some(plan) = is_abandoned.then(|| Plan::open(plan.to_vec()).ok()).flatten() else {
        return Ok(BTreeSet::new());
    };
    let receipts = ledger.receipts(&countersign_gate::target_key(&plan))?;
    let last = receipts.into_iter().rfind(|stored| stored.statement.plan == plan.digest());
    let end = last
        .map(|stored| stored.statement.predicate)
        .filter(|end| end.reason.starts_with(SUPERSEDED));
    let items = end.into_iter().flat_map(|end| end.items);
    let unwritten = items.filter(|item| matches!(item.fate, Fate::NotWritten | Fate::Failed));
    Ok(unwritten.map(|unwritten| unwritten.item).collect())
}

impl ProtectedBranch {
    /// Whether the branch still asks for an object that a correction has left unwritten. `current` is the
    /// `merged` plan, or the follow-up that has taken its place. In doubt it does, since a plan that leaves the
    /// list loses its ref.
    pub(super) fn has_unwritten_rest(
        &self,
        merged: &[u8],
        current: &[u8],
        merge: &Merge,
        trusted: &Trusted,
        session: &mut Session<'_>,
    ) -> bool {
        let ledger = LedgerSelection::for_plan(current).open_if_available(trusted, session);
        let Ok(Some(ledger)) = ledger else { return false };
        let Ok(left) = left_by_correction(current, &ledger) else { return true };
        if left.is_empty() {
            return false;
        }
        let Ok(merged) = Plan::open(merged.to_vec()) else { return true };
        match self.supersession(merged.document(), merge, trusted, session) {
            Ok(Supersession::Part { operations: Some(replaced), .. }) => {
                merged.document().effect.changes.iter().any(|change| {
                    !replaced.contains(&change.operation) && left.contains(&change.id.to_string())
                })
            }
            Ok(Supersession::Part { operations: None, .. }) | Err(_) => true,
            // A correction that was never merged has told its applier what is left.
            Ok(Supersession::Whole { .. } | Supersession::None | Supersession::OtherFields) => {
                false
            }
        }
    }
}
