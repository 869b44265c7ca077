//! Finds what is left of a plan that stopped half-way, and whose apply a correction has ended.

use countersign_core::document::ids::Digest;
use countersign_ledger::Ledger;
use countersign_manifest::document::receipt::{Fate, Outcome};
use countersign_manifest::object::display_item;
use countersign_plan::Plan;
use countersign_project::trusted::Trusted;

use super::{Merge, ProtectedBranch, Supersession};
use crate::Session;
use crate::ledger::selection::LedgerSelection;
use crate::plan_files::receipts::SUPERSEDED;

/// The objects that such a plan has not written, and that no later apply has. Empty for any other plan.
pub(crate) fn left_by_correction(plan: &[u8], ledger: &Ledger) -> Vec<String> {
    let is_abandoned = ledger.outcome(Digest::of(plan)) == Some(Outcome::Abandoned);
    let Some(plan) = is_abandoned.then(|| Plan::open(plan.to_vec()).ok()).flatten() else {
        return Vec::new();
    };
    let chain = ledger.receipts(&countersign_gate::target_key(&plan)).unwrap_or_default();
    let mut left = Vec::new();
    for stored in &chain {
        let receipt = &stored.statement.predicate;
        if stored.statement.plan == plan.digest() && receipt.reason.starts_with(SUPERSEDED) {
            left = Vec::from_iter(&receipt.items);
            left.retain(|item| matches!(item.fate, Fate::NotWritten | Fate::Failed));
        } else if receipt.outcome == Outcome::Applied {
            left.retain(|item| receipt.items.iter().all(|later| later.item != item.item));
        }
    }
    left.into_iter().map(|item| display_item(&item.item)).collect()
}

impl ProtectedBranch {
    /// Whether the branch still asks for an object that a correction has left unwritten. `current` is the
    /// `merged` plan, or the follow-up that has taken its place.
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
        let left = left_by_correction(current, &ledger);
        if left.is_empty() {
            return false;
        }
        let Ok(merged) = Plan::open(merged.to_vec()) else { return false };
        let supersession = self.supersession(merged.document(), merge, trusted, session);
        let Ok(Supersession::Part { changed, .. }) = supersession else { return false };
        left.iter().any(|object| !changed.contains(object))
    }
}
