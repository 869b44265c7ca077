//! `countersign verify`

use std::path::PathBuf;

use clap::Args;
use countersign_commands::VerifyRequest;
use countersign_core::document::exit_code::Code;
use countersign_project::workflow_error::WorkflowError;
use countersign_terminal::session::Session;
use serde_json::json;

use super::{apply, request};

/// Check a plan and its approvals without access to its target
///
/// Reads the ledger, to find approvals that were used.
///
/// Example: countersign verify plans/scale-web --trusted .
#[derive(Debug, Args)]
pub(super) struct VerifyArgs {
    /// The plan's directory, or its plan.json
    #[arg(value_name = "PLAN", required_unless_present = "request")]
    plan: Option<PathBuf>,
    /// Check the checked-out pull request: each changed file of a target must match exactly one
    /// approved plan. `--trusted` must name a checkout of the protected branch
    #[arg(long, visible_alias = "pr", conflicts_with_all = ["plan", "live", "approvals"])]
    request: bool,
    /// Report problems with the pull request but exit successfully
    #[arg(long, requires = "request")]
    report_only: bool,
    /// Also observe the live target and compare
    #[arg(long)]
    live: bool,
    /// An additional directory of approvals
    #[arg(long, value_name = "DIR")]
    approvals: Vec<PathBuf>,
}

pub(super) fn run(args: &VerifyArgs, session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    let Some(plan) = args.plan.clone() else {
        return request::run(args.report_only, session);
    };
    let request = VerifyRequest { plan, approvals: args.approvals.clone(), live: args.live };
    let (style, quiet) = (session.style(), session.quiet());
    // Without it, the apply would be refused, or judged by other rules.
    let trusted =
        session.options().trusted.as_deref().map(apply::trusted_option).unwrap_or_default();
    let status = |page: &countersign_review::Page<'_>| {
        countersign_review::status(
            &countersign_review::Page { folder: page.folder.filter(|_| !quiet), ..*page },
            &trusted,
            style,
        )
    };
    let done = countersign_commands::verify(&request, status, &mut session.workflow())?;
    if session.json() {
        session.print_json(&json!({
            "plan": done.cleared.plan().digest(), "verified": true,
            "standing": done.cleared.quorum(), "policy": done.policy,
            "trustVersion": done.trust_version.to_string(), "notChecked": done.unchecked,
        }));
        return Ok(Code::Ok);
    }
    for what in done.unchecked {
        session.print(&format!("Not checked: {what}.\n"));
    }
    session.print(&format!("{} can be applied.\n{}", done.place, done.page));
    Ok(Code::Ok)
}
