//! Plans what a merged plan has left undone, against the target as it is.

use countersign_core::document::ids::Digest;
use countersign_gate::policy::live_text::withhold_live_text;
use countersign_manifest::document::proposal::Proposal;
use countersign_project::attestations::STATEMENT_FILE;
use countersign_project::workflow_error::WorkflowError;
use countersign_verify::records::PLAN_FILE;

use super::{PlanRequest, PlanningContext, plan_with_replacements};
use crate::Session;
use crate::outstanding::FollowUp;

/// Adds the plan and the planner's statement to a follow-up of the `merged` proposal. The checkout must be
/// at the commit of its entry. A root module runs in the sandbox.
pub(crate) fn plan_follow_up(
    follow_up: &mut FollowUp,
    merged: &Proposal,
    session: &mut Session<'_>,
) -> Result<(), WorkflowError> {
    let author = merged.requested_by.as_ref().map(ToString::to_string).unwrap_or_default();
    let args =
        PlanRequest { request_author: Some(author), sandbox: true, ..PlanRequest::default() };
    let planning = PlanningContext::open(&args, session)?;
    let trusted = &planning.trusted;
    let proposal = follow_up.entry.proposal(merged)?;
    let proposal = Proposal { planner: planning.planner.principal.clone(), ..proposal };
    let namespace = planning.cluster_of(&proposal).and_then(|cluster| cluster.default_namespace());
    let observe = |proposal| planning.observe_or_forget(proposal, (namespace, true), session);
    let (plan, _) = plan_with_replacements(proposal, &trusted.config, observe)?;
    let storable = withhold_live_text(plan, trusted, &session.program);
    let plan = storable.map_err(WorkflowError::general)?.plan;
    planning.pin_state(plan.document(), session)?;

    let input = Digest::of(follow_up.entry.commit.as_bytes());
    let statement = planning.sign_statement(&plan, input, session)?;
    follow_up.files.insert(STATEMENT_FILE.to_owned(), statement);
    follow_up.files.insert(PLAN_FILE.to_owned(), plan.bytes().to_vec());
    Ok(())
}
