//! Finishes a model's change in the work tree: writes its edits, and plans all that the branch then
//! changes, as `plan --base` does for anybody. So several calls add up to one pull request.

use countersign_change::request::protected_tip;
use countersign_commands::Session;
use countersign_commands::plan::{PlanOutcome, PlanRequest, PlanSource, PlanningContext, write};
use countersign_commands::session::checkout;
use countersign_manifest::document::effect::FileChange;
use countersign_project::workflow_error::WorkflowError;

/// Writes edits that are known to build, and plans the branch. If that fails, they are undone.
pub(super) fn write_and_plan(
    edits: &[FileChange],
    planning: PlanningContext<'_>,
    session: &mut Session<'_>,
) -> Result<PlanOutcome, WorkflowError> {
    let tree = checkout::open(checkout::LOCAL_TIMEOUT, session)?;
    let args = PlanRequest {
        source: PlanSource::Edits,
        base: protected_tip(&tree)?.map(|tip| tip.to_string()),
        // The check needs a plan for every target that the edits reach.
        env: None,
        target: None,
        ..planning.args.clone()
    };
    if args.agent.is_some_and(|agent| agent.may_run_modules) {
        session.enable_sandbox();
    }
    let planning = PlanningContext { args: &args, ..planning };
    write::write_edits(&planning.project, edits)?;
    match planning.plan_edits(session) {
        Ok(done) => {
            let paths: Vec<&str> = edits.iter().map(|file| file.path.as_str()).collect();
            session.note(&format!("Edited {}.", paths.join(", ")));
            Ok(done)
        }
        Err(error) => {
            let reverse = |FileChange { path, before, after }| FileChange {
                path,
                before: after,
                after: before,
            };
            let undo: Vec<FileChange> = edits.iter().cloned().map(reverse).collect();
            write::write_edits(&planning.project, &undo)?;
            Err(error.hint("the edits were undone"))
        }
    }
}
