//! The part of `apply --saved-plan` that comes before the gate.

use std::path::PathBuf;

use countersign_core::document::exit_code::Code;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use crate::Session;
use crate::plan_files::folder::PlanFolder;
use crate::pull_requests::own_runner::{RunnerCheckout, RunnerSubmission};

/// How the plan comes before the gate.
pub(super) fn submission(
    runner: &RunnerCheckout,
    folder: &PlanFolder,
    approvals: &[PathBuf],
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<RunnerSubmission, WorkflowError> {
    let plan = folder.plan()?;
    if plan.document().effect.module().is_none() {
        let message = format!("{} is not the plan of a root module", folder.display_path);
        return Err(WorkflowError::new(Code::Usage, message).hint(
            "name the plan that `countersign plan --saved-plan` wrote, or leave --saved-plan out",
        ));
    }
    // The check of the pull request reads the plans itself, and must count what the gate will count.
    session.approval_directories = approvals.to_vec();
    let submission = runner.submission(&plan, trusted, session);
    session.approval_directories.clear();
    submission
}
