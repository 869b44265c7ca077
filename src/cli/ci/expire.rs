//! `ci expire`: a Git host keeps a passed check for ever, so this ends those whose approvals have expired.

use countersign_commands::pull_requests::open_requests::{self, PullRequest};
use countersign_core::document::exit_code::Code;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Untrusted;
use countersign_setup::host::{Api, JOB_TOKEN};
use countersign_terminal::session::Session;
use serde_json::json;

pub(super) fn run(session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    let api = Api::of_job(session.context());
    let fail_check = |request: &PullRequest| match (&api, request.number) {
        (Some(api), Some(number)) => Ok(api.end_passed_check(number, &request.head)?),
        _ => {
            let branch = Untrusted::value(&request.branch);
            let message =
                format!("an approval of branch {branch} has expired, and its check may still pass");
            Err(WorkflowError::new(Code::Error, message).hint(format!(
                "run that check again; with a token in {JOB_TOKEN}, this job does it"
            )))
        }
    };
    let branches = open_requests::expire(fail_check, &mut session.workflow())?;
    if session.json() {
        session.print_json(&json!({"expired": branches}));
    } else if branches.is_empty() {
        session.print("No approval of an open pull request has expired since its check.\n");
    } else {
        for branch in branches {
            session.print_line(&format!("Branch {branch} needs a new approval."));
        }
    }
    Ok(Code::Ok)
}
