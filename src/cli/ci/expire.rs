//! `ci expire`: a forge keeps a passed check until the branch gets another commit, so this makes one.

use countersign_commands::pull_requests::open_requests;
use countersign_core::document::exit_code::Code;
use countersign_project::workflow_error::WorkflowError;
use countersign_terminal::session::Session;
use serde_json::json;

pub(super) fn run(session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    let branches = open_requests::expire(&mut session.workflow())?;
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
