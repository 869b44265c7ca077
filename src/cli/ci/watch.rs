//! `ci watch`: on GitHub, starts the applier for merges that have started no workflow.

use countersign_change::request::RemoteBranches;
use countersign_commands::session::checkout;
use countersign_core::document::exit_code::Code;
use countersign_project::config::PipelineSettings;
use countersign_project::workflow_error::WorkflowError;
use countersign_setup::host::{Api, JOB_TOKEN};
use countersign_setup::pipeline::{find_applier, is_mark_behind};
use countersign_terminal::session::Session;

use super::GIT_TIMEOUT;
use super::event::CiEvent;

pub(super) fn run(session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    let api = Api::of_job(session.context()).ok_or_else(|| {
        WorkflowError::new(Code::Usage, "`ci watch` runs in a job of GitHub Actions")
            .hint(format!("there, set {JOB_TOKEN} to the job's token"))
    })?;
    let event = CiEvent::read(session)?;
    let tree = checkout::open(GIT_TIMEOUT, &session.workflow())?;
    let branches = RemoteBranches::list(&tree)?;
    let protected = branches.protected()?;
    let is_waiting = match event.number {
        // A fork's token starts nothing, so its merge is left to the scheduled job.
        Some(number) => !event.is_fork && api.wait_for_merge_by_workflow(number)?,
        None => match find_applier(tree.top(), &PipelineSettings::default())
            .and_then(|applier| applier.mark)
        {
            Some(mark) => is_mark_behind(tree.repository(), &mark.parse()?, &protected.head)?,
            None => false,
        },
    };
    if is_waiting {
        api.start_applier(protected.branch.short())?;
        session.print_line("Started the workflow that applies merges.");
    } else {
        session.print_line("No merge is waiting.");
    }
    Ok(Code::Ok)
}
