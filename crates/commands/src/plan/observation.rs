//! Observes the target of a proposal, and builds the plan from what is found.

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label};
use countersign_gate::observe::{self, PlanError};
use countersign_manifest::document::operation::{Action, Consent};
use countersign_manifest::document::proposal::Proposal;
use countersign_plan::Plan;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::will_not_apply::Origin;

use super::input::ReadProposal;
use super::{PlanningContext, edits, schema, secret_input};
use crate::Session;
use crate::targets::connect::{self, ConnectOptions};

/// Observes the target of a proposal that was read, and builds the plan.
pub fn plan_from_input(
    context @ PlanningContext { args, trusted, .. }: &PlanningContext<'_>,
    ReadProposal { mut proposal, input, written }: ReadProposal,
    session: &mut Session<'_>,
) -> Result<(Plan, Vec<String>, Digest), WorkflowError> {
    if let Ok(target) = trusted.config.target(&proposal.environment, &proposal.target) {
        for operation in &mut proposal.operations {
            let added = target.add_configured_values(&mut operation.action);
            added.map_err(|message| WorkflowError::new(Code::Error, message))?;
        }
    }
    context.add_consents(&mut proposal);
    let target = trusted.config.target(&proposal.environment, &proposal.target);
    // A module is planned from the files as they are now, whatever an earlier plan bound.
    if trusted.config.sign_sources
        && target.is_ok_and(|target| target.as_module().is_some())
        && let Some(found) = edits::find_if_committed(context, session)?
    {
        context.add_module_sources(std::slice::from_mut(&mut proposal), &found)?;
    }
    let set = match (args.source.set(), proposal.tracking.set.take()) {
        (Some(set), _) => {
            Some((set.name.clone(), if set.allow_large_prune { usize::MAX } else { 0 }))
        }
        // With `--again`, find anew what has left the set.
        (None, Some(set)) => Some((
            set,
            proposal
                .operations
                .extract_if(.., |one| matches!(one.action, Action::Delete(_)))
                .count(),
        )),
        (None, None) => None,
    };
    let (plan, notes) = match set {
        Some((set, allowed)) => context.plan_set(proposal, (&set, allowed), session)?,
        None => context.observe_or_forget(proposal, (args.namespace.as_ref(), false), session)?,
    };
    secret_input::check_files(&plan.document().effect, trusted, session)?;
    schema::check(&plan, written.as_ref(), &trusted.config.limits)?;
    // A proposal says itself whether it may replace an object, and is blocked otherwise.
    let plan = schema::record_apply_errors(plan, &Origin::default(), Consent::Allowed)?;
    Ok((plan, notes, input))
}

/// Plans a proposal against the live target. Also returns notes, which are not part of the plan.
pub(crate) fn observe_and_plan(
    proposal: Proposal,
    namespace: Option<&Label>,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<(Plan, Vec<String>), WorkflowError> {
    observe_with(
        proposal,
        ConnectOptions { namespace, ..ConnectOptions::default() },
        trusted,
        session,
    )
}

pub(super) fn observe_with(
    proposal: Proposal,
    purpose: ConnectOptions<'_>,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<(Plan, Vec<String>), WorkflowError> {
    let unknown = |error| {
        WorkflowError::from_error(Code::Error, &error)
            .hint("name another with --env and --target, or in the proposal")
    };
    trusted.config.target(&proposal.environment, &proposal.target).map_err(unknown)?;
    session.progress("reading the target");
    let project = session.project()?;
    let target = connect::open_target(&proposal, purpose, (&project, trusted), session)?;
    let plan =
        observe::plan(trusted.bundle.with_risk_rules(proposal), &*target).map_err(|error| {
            match error {
                PlanError::Observe(error) => error.into(),
                PlanError::Make(error) => match error.suggestion() {
                    Some(instead) => {
                        WorkflowError::from_error(Code::NotApplyable, &error).hint(instead)
                    }
                    None => WorkflowError::from_error(Code::Error, &error),
                },
            }
        })?;
    check_size(&plan, trusted)?;
    let notes = match plan.is_empty() {
        // A setting that was ignored may be why nothing changes.
        true if plan.document().effect.module().is_some() => {
            target.notes(&plan.document().effect).iter().for_each(|note| session.note(note));
            Vec::new()
        }
        true => Vec::new(),
        false => target.notes(&plan.document().effect),
    };
    Ok((plan, notes))
}

pub(super) fn check_size(plan: &Plan, trusted: &Trusted) -> Result<(), WorkflowError> {
    let most = trusted.config.limits.max_plan_bytes;
    if plan.bytes().len() <= most {
        return Ok(());
    }
    let message = format!("the plan has {} bytes, and at most {most} are read", plan.bytes().len());
    Err(WorkflowError::new(Code::Error, message)
        .hint("split the proposal, or raise `limits.max-plan-bytes` in countersign.toml on the protected branch"))
}
