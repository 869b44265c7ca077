//! Builds, signs and names the receipt of an apply.

use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::statement::{ApprovalId, GENERATOR, Statement};
use countersign_core::instant::Instant;
use countersign_core::trust::envelope;
use countersign_manifest::document::basis::Basis;
use countersign_manifest::document::receipt::Acceptance;
use countersign_manifest::document::receipt::{Outcome, Receipt};
use countersign_plan::Plan;
use countersign_policy::builtin;

use super::error::ApplyError;
use super::{ApplyContext, Report};

/// The file name of a receipt in its plan's folder.
pub fn receipt_name(receipt: &Receipt) -> String {
    let short: String = receipt.apply_id.as_str().chars().take(12).collect();
    if receipt.outcome.is_final() {
        return format!("{short}.intoto.json");
    }
    // A resume will write another receipt later.
    let time = receipt.finished_at.to_string().replace([':', '-'], "");
    format!("{short}-{time}.intoto.json")
}

/// The fields of a receipt that come from the apply itself.
pub(super) struct ReceiptDetails {
    /// Principal that applied.
    pub(super) principal: Label,
    /// Id of the attempt in the ledger.
    pub(super) apply_id: ApprovalId,
    /// How it ended.
    pub(super) outcome: Outcome,
    /// When it began.
    pub(super) started_at: Instant,
    /// Digest of the policies.
    pub(super) policy_digest: Digest,
    /// Version of the trust root.
    pub(super) trust_version: u64,
    /// Approvals spent, sorted.
    pub(super) approvals: Vec<ApprovalId>,
    /// The reason given by the user, if any.
    pub(super) reason: String,
    /// What allowed the apply, if not the usual quorum.
    pub(super) basis: Option<Basis>,
    /// Who accepted which denials, if there were any.
    pub(super) accepted: Option<Acceptance>,
}

/// Builds and signs the receipt of a plan.
pub(super) fn sign_receipt(
    plan: &Plan,
    report: &Report,
    said: ReceiptDetails,
    previous: Option<Digest>,
    context: &ApplyContext<'_>,
) -> Result<(Receipt, Vec<u8>), ApplyError> {
    let proposal = &plan.document().proposal;
    let receipt = Receipt {
        principal: said.principal,
        apply_id: said.apply_id,
        outcome: said.outcome,
        started_at: said.started_at,
        finished_at: (context.clock)(),
        generator: format!("{GENERATOR}, {}", builtin::version()),
        environment: proposal.environment.clone(),
        target: proposal.target.clone(),
        policy_digest: said.policy_digest,
        trust_version: said.trust_version.to_string(),
        approvals: said.approvals,
        items: report.items().to_vec(),
        outputs: report.outputs().clone(),
        previous: previous.map(|digest| digest.to_string()).unwrap_or_default(),
        reason: said.reason,
        basis: said.basis,
        accepted: said.accepted,
        before_merge: context.is_before_merge.then(|| proposal.name.clone()),
    };
    let statement = Statement { plan: plan.digest(), predicate: receipt };
    let envelope = envelope::seal(&statement.to_bytes()?, context.signer)?;
    Ok((statement.predicate, envelope))
}
