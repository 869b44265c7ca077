//! `ci request`: plans a pull request's edits and checks the result of merging it.

use countersign_change::request::{
    Destination, Identity, RequestError, RequestId, TargetName, publish,
};
use countersign_commands::check::{PullRequestCheck, check, queue};
use countersign_commands::plan;
use countersign_commands::plan_files::removal;
use countersign_commands::pull_requests::rejections::RejectionCopies;
use countersign_commands::session::keys;
use countersign_core::document::exit_code::Code;
use countersign_gate::request::{CheckInputs, ExaminedPlan, Stage};
use countersign_project::git::{ObjectId, RefName};
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Untrusted;
use countersign_terminal::session::Session;

use super::event::CiEvent;
use super::{CiContext, RequestArgs, output, pushes, request_in_ref};
use crate::cli::request::report_check;

pub(super) fn run(
    args: &RequestArgs,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    let comment = args.comment.as_deref();
    let fault = match plan_and_check(args, session) {
        Ok((step, checked)) => {
            output::write(&checked, &step, comment, session)?;
            return report_check(&checked, args.report_only, session);
        }
        Err(fault) => fault,
    };
    // Write a comment on failure too, so that no outdated one remains.
    let event = CiEvent::read(session)?;
    output::write_error(&fault, &event, comment, session)?;
    // `--allow` explicitly asks for plans, so its failures are errors even with `--report-only`.
    if !args.report_only || args.allow.is_some() || fault.code() == Code::Usage {
        return Err(fault);
    }
    let message = "This check would block the merge if it were required.";
    let masked = fault.clone().masked(&countersign_commands::session::masker::for_context(session));
    session.print(&format!("{message}\n{}", countersign_review::error_entry(&masked)));
    Ok(Code::Ok)
}

fn plan_and_check(
    args: &RequestArgs,
    session: &mut Session<'_, '_>,
) -> Result<(CiContext, PullRequestCheck), WorkflowError> {
    let (base, asked) = (args.base.as_deref(), args.requested_by.as_deref());
    let mut step = CiContext::load(base, asked, session)?;
    pushes::record(&mut step, asked.is_some(), session)?;
    let checked = if step.trusted.config.keeps_records_in_refs() {
        request_in_ref::plan_and_check(args, &step, session)?
    } else {
        plan_and_check_on_branch(args, &step, session)?
    };
    // A merge train names no entry ahead. Only a merge commit tells where that ends.
    if step.event.is_queue
        && checked.verdict().is_ok()
        && (step.event.base.is_some()
            || step.tree.repository().resolve_revision("HEAD^2")?.is_some())
    {
        let ahead = step.event.base.as_deref().unwrap_or("HEAD^");
        queue::ensure_passes_alone(ahead, step.inputs(Stage::Queued), &mut session.workflow())?;
    }
    Ok((step, checked))
}

fn plan_and_check_on_branch(
    args: &RequestArgs,
    step: &CiContext,
    session: &mut Session<'_, '_>,
) -> Result<PullRequestCheck, WorkflowError> {
    let inputs = step.inputs(if step.event.is_queue { Stage::Queued } else { Stage::Open });
    let (mut pushed, mut not_standing) = (plan::PullRequestOutcome::default(), Vec::new());
    if can_plan(step, session)? {
        // The check builds the request's files, so a commit that was not allowed must stop here.
        is_allowed(args, step)?;
        // What a standing approval covers gets no plan on the branch. Errors show in the check below.
        let first = (!step.trusted.standing.is_empty())
            .then(|| check(inputs, &mut session.workflow()).ok());
        let mut covered = Vec::new();
        if let Some(first) = first.flatten() {
            let has_own_plans = first.found.plans.iter().any(|one| one.made_from().is_none());
            if first.verdict().is_ok() && !has_own_plans && args.allow.is_none() {
                ensure_no_rejection_dropped(args, step)?;
                return Ok(first);
            }
            covered = covered_targets(&first);
            not_standing = first.found.not_standing;
        }
        pushed = plan_and_push(args, step, &covered, session)?;
    }
    ensure_build_allowed(args, step)?;
    ensure_no_rejection_dropped(args, step)?;
    let inputs = CheckInputs { planned: &pushed.names, withdrawn: &pushed.withdrawn, ..inputs };
    let mut checked = check(inputs, &mut session.workflow())?;
    if checked.found.not_standing.is_empty() {
        checked.found.not_standing = not_standing;
    }
    Ok(checked)
}

/// Fails if a force push has dropped a rejection. The checkout has this job's plans by now.
fn ensure_no_rejection_dropped(args: &RequestArgs, step: &CiContext) -> Result<(), WorkflowError> {
    // A fork's branch may have the name of another, and a queue has requests that passed.
    if step.event.is_fork || step.event.is_queue {
        return Ok(());
    }
    let Some(request) = RequestId::new(step.event.number, branch(args, step)?.as_deref()) else {
        return Ok(());
    };
    RejectionCopies::fetch(&step.tree, &request)?.ensure_none_dropped(&step.trusted)
}

/// The branch of the pull request, if that is known.
fn branch(args: &RequestArgs, step: &CiContext) -> Result<Option<String>, RequestError> {
    match args.branch.clone().or_else(|| step.event.branch.clone()) {
        Some(branch) => Ok(Some(branch)),
        None => step.tree.branch(),
    }
}

/// The targets that have a standing approval, and no plan of the request that needs to be made again.
pub(super) fn covered_targets(checked: &PullRequestCheck) -> Vec<TargetName> {
    let plans = &checked.found.plans;
    let stale: Vec<TargetName> =
        plans.iter().filter(|plan| is_stale(plan, checked)).filter_map(target_of).collect();
    let covered = plans
        .iter()
        .filter(|examined| examined.made_from().is_some() && !examined.is_unsigned())
        .filter_map(target_of);
    covered.filter(|name| !stale.contains(name)).collect()
}

pub(super) fn target_of(examined: &ExaminedPlan) -> Option<TargetName> {
    let proposal = &examined.plan()?.document().proposal;
    Some((proposal.environment.clone(), proposal.target.clone()))
}

pub(super) fn is_stale(examined: &ExaminedPlan, checked: &PullRequestCheck) -> bool {
    checked.errors_of(examined).iter().any(|error| error.code() == Code::PlanStale)
}

/// Refuses to run Kustomize or Helm on a fork's files unless a maintainer allowed the commit.
pub(super) fn ensure_build_allowed(
    args: &RequestArgs,
    step: &CiContext,
) -> Result<(), WorkflowError> {
    let head = step.event.head.as_deref().unwrap_or_default();
    if !step.event.is_fork
        || is_allowed(args, step)?
        || step.trusted.config.all_targets().all(|(.., target)| target.render_settings().is_none())
    {
        return Ok(());
    }
    let message = "manifests are rendered from this pull request, which comes from a fork";
    Err(WorkflowError::new(Code::NotApplyable, message)
        .because(format!("nobody has allowed that for commit {}", Untrusted::value(head)))
        .hint("read what the commit changes, then run this job again with `--allow COMMIT`"))
}

/// Whether `--allow` names the pull request's head commit.
///
/// # Errors
/// The allowed commit is not the head, or a different, unreviewed commit is checked out.
pub(super) fn is_allowed(args: &RequestArgs, step: &CiContext) -> Result<bool, WorkflowError> {
    let Some(allowed) = &args.allow else { return Ok(false) };
    let found = |named| {
        let found = step.tree.repository().resolve_revision(named)?;
        Ok::<_, WorkflowError>(found.map(|found| found.as_str().to_owned()).unwrap_or_default())
    };
    let here = found("HEAD")?;
    let head = pull_request_head(step).map_or_else(|| here.clone(), str::to_owned);
    // CI services check out a merge commit whose second parent is the head.
    let is_here = here == head || found("HEAD^2")? == head;
    if allowed.len() >= 12 && head.starts_with(&allowed.to_ascii_lowercase()) && is_here {
        return Ok(true);
    }
    let newest = if is_here { head } else { here };
    let message =
        format!("--allow names {}, and {newest} is checked out", Untrusted::value(allowed));
    Err(WorkflowError::new(Code::NotApplyable, message)
        .hint("read what that commit changes, then allow it by at least 12 digits"))
}

/// The pull request's head commit; `None` for other events, which use HEAD.
pub(super) fn pull_request_head(step: &CiContext) -> Option<&str> {
    step.event.head.as_deref().filter(|_| step.event.branch.is_some())
}

/// Whether this job can plan, which needs a planner key. Jobs for forks get no secrets and cannot
/// push to the branch.
pub(super) fn can_plan(
    step: &CiContext,
    session: &mut Session<'_, '_>,
) -> Result<bool, WorkflowError> {
    const KEY: &str = "COUNTERSIGN_PLANNER_KEY";
    let why = match (step.event.is_fork, step.event.is_queue) {
        (true, _) => "it comes from a fork".to_owned(),
        (_, true) => "its pull requests have their plans".to_owned(),
        (false, false) => {
            match keys::load_machine("planner", KEY, &step.trusted, &mut session.workflow()) {
                Ok(_) => return Ok(true),
                // CI services pass an undefined secret as an empty variable.
                Err(fault) if session.environment(KEY).is_some_and(|key| !key.is_empty()) => {
                    return Err(fault);
                }
                Err(_) => "there is no planner's key".to_owned(),
            }
        }
    };
    session.note(&format!("Nothing is planned here ({why}): the pull request's own plans count."));
    Ok(false)
}

pub(super) fn required_branch(
    args: &RequestArgs,
    step: &CiContext,
) -> Result<String, WorkflowError> {
    branch(args, step)?.ok_or_else(|| {
        WorkflowError::new(Code::Usage, "cannot determine the branch of the pull request")
            .hint("name it with --branch")
    })
}

/// The commit that the pull request's branch is at.
pub(super) fn head_commit(step: &CiContext) -> Result<ObjectId, RequestError> {
    let head =
        step.tree.repository().resolve_revision(pull_request_head(step).unwrap_or("HEAD"))?;
    head.ok_or(RequestError::Unborn)
}

/// Brings the plans in the work tree up to date. New ones are named after `name`.
pub(super) fn plan_edits(
    args: &RequestArgs,
    step: &CiContext,
    name: &str,
    covered: &[TargetName],
    in_ref: &[&str],
    session: &mut Session<'_, '_>,
) -> Result<plan::PullRequestOutcome, WorkflowError> {
    // Nothing is planned for a fork, so this is a branch of the repository.
    let may_run = is_allowed(args, step)? || step.trusted.config.pipeline.plan_modules;
    let asked = plan::PullRequestOptions {
        base: step.base.as_str(),
        branch: name,
        may_run,
        covered,
        in_ref,
        plans_rules: step.trusted.config.approve_rule_changes,
    };
    plan::plan_pull_request(asked, step.author.as_ref(), &mut session.workflow())
}

/// Plans the edits and pushes new plans to the pull request's branch.
fn plan_and_push(
    args: &RequestArgs,
    step: &CiContext,
    covered: &[TargetName],
    session: &mut Session<'_, '_>,
) -> Result<plan::PullRequestOutcome, WorkflowError> {
    let branch = required_branch(args, step)?;
    let mut outcome = plan_edits(args, step, &branch, covered, &[], session)?;
    let mut names = [outcome.names.as_slice(), &outcome.withdrawn].concat();
    let parent = head_commit(step)?;
    let remote = step.tree.repository().default_remote()?;
    let to = Destination { remote, branch: RefName::branch(&branch)?, parent };
    let (tree, trusted) = (&step.tree, &step.trusted);
    // A late job must not bring back the branch of a pull request that was merged or closed.
    if pull_request_head(step).is_some()
        && tree.repository().remote_ref(&to.remote, &to.branch)?.is_none()
    {
        session
            .note(&format!("Branch {} is gone, so no plan is pushed.", Untrusted::value(&branch)));
        return outcome.error.take().map_or(Ok(outcome), Err);
    }
    names.extend(removal::remove_applied(tree, &names, &to, trusted, &mut session.workflow())?);
    let message = "Plan what the request edits";
    let published = match publish(&step.tree, &names, &to, (message, Identity::Countersign)) {
        Err(RequestError::Moved(branch)) => {
            session.note(&format!("Branch {branch} has moved on, and is left as it is: its newest commit has a job of its own."));
            None
        }
        published => published?,
    };
    if let Some(published) = published {
        let commit: String = published.commit.chars().take(12).collect();
        session.note(&format!("Pushed the plans to branch {}: {commit}", published.branch));
    }
    outcome.error.take().map_or(Ok(outcome), Err)
}
