//! Recovers an apply that wrote its receipt but died before the ledger marked it as finished.
//! The attempt is closed from that receipt and reported as usual.

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_core::document::statement::Outcome;
use countersign_gate::apply::{self, ApplyResult};
use countersign_ledger::{Holder, Ledger};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::ApplyRequest;
use crate::Session;
use crate::plan_files::folder::PlanFolder;
use crate::plan_files::receipts::verify_receipt;
use crate::session::keys::{self, Machine};

/// Returns the result of an earlier apply if it already did what `--resume` or `--abandon` asks
/// for, and `None` otherwise.
pub(crate) fn recover_finished_apply(
    args: &ApplyRequest,
    (folder, plan): (&PlanFolder, Digest),
    (trusted, ledger, applier): (&Trusted, &Ledger, &Machine),
    session: &mut Session<'_>,
) -> Result<Option<ApplyResult>, WorkflowError> {
    let rounds = ledger.attempts(plan)?;
    if !rounds.last().is_some_and(|round| round.state.is_open()) {
        return Ok(None);
    }
    let document = folder.plan()?;
    let holder = Holder {
        principal: applier.principal.clone(),
        host: session.host.clone(),
        pid: std::process::id(),
        since: session.now(),
    };
    let found =
        ledger.conclude(&countersign_gate::target_key(&document), plan, keys::random_id()?, holder);
    let Some(found) = found? else { return Ok(None) };
    let receipt = verify_receipt(&found.envelope, plan, &trusted.root).map_err(|because| {
        WorkflowError::new(
            Code::LedgerUnusable,
            "an apply of this plan has a receipt that cannot be verified",
        )
        .because(because)
        .hint("look at the target, and find out who wrote to the ledger: `countersign log`")
    })?;
    let told = match receipt.outcome {
        Outcome::Applied | Outcome::NotReady | Outcome::RolledBack => args.resume,
        Outcome::Abandoned => args.abandon,
        Outcome::FailedClean | Outcome::Partial | Outcome::Indeterminate => false,
    };
    Ok(told.then(|| apply::result_from_receipt(&document, receipt, found.envelope)))
}
