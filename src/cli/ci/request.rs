//! `ci request`: plans a pull request's edits and checks the result of merging it.

use countersign_commands::apply::forecast;
use countersign_commands::check::PullRequestCheck;
use countersign_commands::check::job::{JobSource, RequestJob};
use countersign_core::document::exit_code::Code;
use countersign_project::workflow_error::WorkflowError;
use countersign_terminal::session::Session;

use super::event::CiEvent;
use super::{CiContext, RequestArgs, modules_job, output, pushes};
use crate::cli::request::report_check;

pub(super) fn run(
    args: &RequestArgs,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    let comment = args.comment.as_deref();
    let (fault, event) = match load(args, session) {
        Ok(mut step) => match plan_and_check(args, &mut step, session) {
            Ok(checked) => {
                let workflow = &mut session.workflow();
                let mut notices = forecast::notices(&checked, &step.tree, &step.trusted, workflow);
                notices.extend(modules_job::call_to_start(&checked, &step).into_iter().flatten());
                step.event.warnings.extend(notices);
                output::write(&checked, &step, comment, session)?;
                return report_check(&checked, args.report_only, session);
            }
            Err(fault) => (fault, step.event),
        },
        Err(fault) => (fault, CiEvent::read(session)?),
    };
    // Write a comment on failure too, so that no outdated one remains.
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

fn load(args: &RequestArgs, session: &mut Session<'_, '_>) -> Result<CiContext, WorkflowError> {
    let author = args.requested_by.as_deref();
    let mut step = CiContext::load(args.base.as_deref(), author, session)?;
    pushes::record(&mut step, author.is_some(), session)?;
    Ok(step)
}

fn plan_and_check(
    args: &RequestArgs,
    step: &mut CiContext,
    session: &mut Session<'_, '_>,
) -> Result<PullRequestCheck, WorkflowError> {
    let allowed = args.allow.as_ref().map(|_| modules_job::check_out_merge(step));
    let allowed = allowed.transpose()?.flatten();
    let event = &step.event;
    let source = if event.is_queue {
        JobSource::Queue { ahead: event.base.as_deref() }
    } else if event.is_fork {
        JobSource::Fork
    } else {
        JobSource::Branch
    };
    let mut job = RequestJob {
        tree: &step.tree,
        base: &step.base,
        trusted: &step.trusted,
        author: step.author.as_ref(),
        source,
        number: event.number,
        branch: args.branch.as_deref().or(event.branch.as_deref()),
        head: event.head.as_deref().filter(|_| event.branch.is_some()).or(allowed.as_deref()),
        allow: args.allow.as_deref(),
        pushed: None,
    };
    let checked = job.run(&mut session.workflow());
    // A job that cannot ask the remote comments all the same.
    step.event.is_late = job.is_late().unwrap_or(false);
    checked
}
