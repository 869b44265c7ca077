//! Decides what the input of `plan` is, and has it planned.

use countersign_commands::plan::{self, PlanningContext, input};
use countersign_commands::{PlanOutcome, PlanRequest, PlanSource, Session};
use countersign_core::document::ids::Digest;
use countersign_project::workflow_error::WorkflowError;

use crate::answer;
use crate::exact_edits::EditDocument;

/// Creates, writes and shows plans without changing any target.
///
/// # Errors
/// [`WorkflowError`], with what to do next.
pub fn plan(args: &PlanRequest, session: &mut Session<'_>) -> Result<PlanOutcome, WorkflowError> {
    let done = write_plans(args, session)?;
    done.show(session);
    Ok(done)
}

fn write_plans(
    args: &PlanRequest,
    session: &mut Session<'_>,
) -> Result<PlanOutcome, WorkflowError> {
    let mut planning = PlanningContext::open(args, session)?;
    let (args, again) = plan::resolve_request(&mut planning, session)?;
    planning.args = &args;
    if let Some(done) = plan::plan_without_input(&planning, session)? {
        return Ok(done);
    }

    // An error is kept for later: a folder that is rendered need not be readable as manifests.
    let mut sources = input::gather(&planning, session);
    let mut document_digest = None;
    if let (Ok([source]), PlanSource::Input { set: None, .. }) =
        (sources.as_deref_mut(), &args.source)
        && let Some(document) = EditDocument::find(&String::from_utf8_lossy(&source.bytes))?
    {
        if !document.has_proposal() {
            return answer::plan_exact_edits(&document, source, planning, session);
        }
        // The plan names the input as it was given, not the Proposal within it.
        document_digest = Some(Digest::of(&source.bytes));
        source.bytes = document.proposal.into_bytes();
    } else if let Ok(all @ [source]) = sources.as_deref()
        && let Some(answer) = answer::read(all, &planning, session)?
    {
        return answer::plan(answer, source, planning, session);
    }
    if let Some(done) = plan::plan_rendered_edits(&planning, session)? {
        return Ok(done);
    }

    if let Ok(sources) = &sources {
        answer::ensure_one_change_each(sources, &planning)?;
    }
    let from_agent = sources.iter().flatten().filter(|_| args.agent.is_some());
    let typed: Vec<u8> = from_agent.flat_map(|source| source.bytes.iter().copied()).collect();
    let mut read = plan::read_proposal(again, sources, &planning, session)?;
    read.input = document_digest.unwrap_or(read.input);
    if !typed.is_empty() {
        let operations = serde_json::to_value(&read.proposal.operations).unwrap_or_default();
        answer::check_typed(&operations, &typed, &planning.trusted, session)?;
    }
    if answer::needs_overlay(&read.proposal, &planning) {
        return answer::plan_in_overlay(read.proposal, read.input, planning, session);
    }
    plan::plan_proposal(read, &planning, session)
}
