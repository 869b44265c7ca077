//! `ci follow-up`: plans the root modules and stacks again that `ci merged` has found stale.

use countersign_change::request::{RequestError, config_at};
use countersign_commands::apply::follow_up_job::{self, FollowedRequest};
use countersign_commands::session::checkout;
use countersign_core::document::exit_code::Code;
use countersign_project::workflow_error::WorkflowError;
use countersign_terminal::session::Session;

use super::GIT_TIMEOUT;
use super::event::CiEvent;
use super::outcome::OutcomeComment;

pub(super) fn run(session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    if !CiEvent::read(session)?.is_job {
        let message = "`ci follow-up` discards edits, so it runs only in a job";
        return Err(WorkflowError::new(Code::Usage, message).hint(
            "on a new branch, run `countersign plan --env ENVIRONMENT --target TARGET`, and merge that plan with its approvals",
        ));
    }
    let tree = checkout::open(GIT_TIMEOUT, &session.workflow())?;
    let tip = tree.repository().head()?.ok_or(RequestError::Unborn)?;
    let requests = &config_at(&tree, &tip)?.map(|config| config.requests).unwrap_or_default();
    let followed = follow_up_job::run(&tree, &mut session.workflow())?;
    if followed.is_empty() {
        session.print_line("No follow-up waits for its plan.");
    }
    let mut failures = Vec::new();
    for FollowedRequest { number, outcome, results } in followed {
        let comment = OutcomeComment { outcome: &outcome, error: None, requests };
        comment.post(number.into_iter().collect(), session);
        for result in results {
            match result {
                Ok(line) => session.print_line(&line),
                Err(error) => failures.push(error),
            }
        }
    }
    let Some(last) = failures.pop() else { return Ok(Code::Ok) };
    for failure in failures {
        session.print_stderr(&countersign_review::error_entry(&failure));
    }
    Err(last)
}
