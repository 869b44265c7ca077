//! Accepts a plan that was applied before its merge, although its approvals are spent and may have
//! expired. The branch must get what the target has.

use countersign_core::document::statement::ApprovalId;
use countersign_ledger::Ledger;
use countersign_project::attestations::Attestations;
use countersign_project::workflow_error::WorkflowError;

use super::authors::{AuthorDoubt, find_doubt};
use super::check::CheckInputs;
use crate::{OfflineChecks, PastInputs, target_key, verify_past, verify_receipt};

/// The approvals of a plan at the time of its apply.
pub(super) struct PastApproval {
    /// Set if one of them may be the author's.
    pub(super) doubt: Option<AuthorDoubt>,
}

/// `None` unless the target's latest receipt awaits the merge of this plan, which was approved at that time.
/// Counts only the approvals that were spent, and none of the request's authors, whom the apply may
/// not have known.
pub(super) fn awaits_merge(
    today: &OfflineChecks,
    attestations: &Attestations,
    ledger: &Ledger,
    inputs: CheckInputs<'_>,
    worker: &std::path::Path,
) -> Result<Option<PastApproval>, WorkflowError> {
    let (plan, trusted) = (today.plan(), inputs.trusted);
    let latest = ledger.receipts(&target_key(plan))?.pop();
    let receipt =
        latest.and_then(|one| verify_receipt(&one.envelope, plan.digest(), &trusted.root).ok());
    let Some(receipt) = receipt.filter(|receipt| receipt.awaits_merge().is_some()) else {
        return Ok(None);
    };
    let past = PastInputs {
        attestations,
        trusted,
        submission: today.submission(),
        worker: Some(worker),
        accepted: &[],
        spent: &|id: &ApprovalId| !receipt.approvals.contains(id),
        at: receipt.started_at,
    };
    let checks = verify_past(plan.clone(), past);
    let doubt = inputs.author.and_then(|author| find_doubt(&checks, author, trusted));
    Ok(checks.refusals().is_empty().then_some(PastApproval { doubt }))
}
