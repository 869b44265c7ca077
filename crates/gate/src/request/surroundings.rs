//! What the check of a request asks of the program around it: files, ledgers and targets. None of
//! these answers is a verdict.

use std::path::Path;
use std::sync::Arc;

use countersign_change::request::{
    ChangeSet, ProposalMetadata, RecordSet, TargetEdits, TargetName,
};
use countersign_core::instant::Instant;
use countersign_ledger::Ledger;
use countersign_manifest::document::proposal::Proposal;
use countersign_plan::Plan;
use countersign_project::attestations::PlanFiles;
use countersign_project::files::Scratch;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::Builds;

use crate::{OfflineChecks, Refusal};

/// The checkout of a request, and what its trusted configuration names. An error means that an
/// answer is not to be had, and fails the check.
pub trait Surroundings {
    /// The current time.
    fn now(&self) -> Instant;

    /// The program that runs the policy worker.
    fn worker(&self) -> &Path;

    /// A new private folder.
    fn scratch(&self) -> Result<Scratch, WorkflowError>;

    /// Says what takes time.
    fn progress(&mut self, step: &str);

    /// The builds of this command.
    fn builds(&mut self) -> Result<Arc<Builds>, WorkflowError>;

    /// Reads `plans/NAME`, with its change. `records` are those that the change at hand has in Git.
    fn plan_files(&mut self, name: &str, records: &RecordSet) -> Result<PlanFiles, WorkflowError>;

    /// Opens the ledger of a target, or else the project's.
    fn ledger(&mut self, target: Option<TargetName>) -> Result<Arc<Ledger>, WorkflowError>;

    /// Compares a plan with the files of the checkout, and an emergency in a freeze with the plans that
    /// wait there. Asks no target, and runs no program.
    fn drift(&mut self, checks: &OfflineChecks) -> Option<Refusal>;

    /// Whether the plan of a Helm release has what the changed chart gives.
    fn is_current_release(
        &mut self,
        proposal: &Proposal,
        changes: &ChangeSet,
    ) -> Result<bool, WorkflowError>;

    /// Makes the plan of a folder's or a cluster's edits, in memory.
    fn plan_edits(
        &mut self,
        names: ProposalMetadata,
        edits: &TargetEdits,
    ) -> Result<Plan, WorkflowError>;
}
