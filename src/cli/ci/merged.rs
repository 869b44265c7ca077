//! `ci merged`: checks the merged changes again and applies their plans.

use countersign_commands::apply::merged::{JobResult, MergeApplier, MergeJob};
use countersign_commands::{AppliedPlan, ApplyRequest};
use countersign_core::document::exit_code::Code;
use countersign_project::workflow_error::WorkflowError;
use countersign_terminal::output;
use countersign_terminal::session::Session;

use super::outcome::OutcomeComment;
use super::{CiContext, MergedArgs};

/// Checks and applies what the checkout has since `base`, or else since the base in the job's event.
pub(super) fn run(
    base: Option<&str>,
    args: &MergedArgs,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    let step = CiContext::load(base, None, session)?;
    let job = MergeJob {
        tree: &step.tree,
        base: &step.base,
        trusted: &step.trusted,
        author: step.author.as_ref(),
        rules_since: args.rules_since.as_deref(),
        commit: args.commit,
        branch: args.branch.as_deref(),
    };
    let records = job.record(&mut session.workflow())?;
    let JobResult { targets, error } = match job.check(records.as_ref(), &mut session.workflow()) {
        Ok(merge) => {
            merge.skipped.iter().for_each(|line| session.print(&format!("{line}\n")));
            if merge.is_empty {
                session.print("The push contains no plan to apply.\n");
            }
            merge.apply(&job, &mut Terminal(session))
        }
        Err(error) => JobResult { targets: Vec::new(), error: Some(error) },
    };
    let outcome = job.outcome(targets, error.is_some(), &mut session.workflow())?;
    let requests = &step.trusted.config.requests;
    OutcomeComment { outcome: &outcome, error: error.as_ref(), requests }
        .post(job.request_numbers()?, session);
    for (number, outcome) in job.settle(error.as_ref(), &mut session.workflow())? {
        OutcomeComment { outcome: &outcome, error: None, requests }.post([number].into(), session);
    }
    crate::cli::log::report_emergencies(session);
    error.map_or(Ok(Code::Ok), Err)
}

struct Terminal<'t, 's, 'w>(&'t mut Session<'s, 'w>);

impl MergeApplier for Terminal<'_, '_, '_> {
    fn show_result(
        &mut self,
        request: &ApplyRequest,
        done: &AppliedPlan,
    ) -> Result<(), WorkflowError> {
        crate::cli::apply::show_result(request, done, self.0).map(drop)
    }

    fn show_error(&mut self, error: &WorkflowError) {
        let format = self.0.options().output;
        output::write_error(error, format, self.0.process());
    }

    fn session(&mut self) -> countersign_commands::Session<'_> {
        self.0.workflow()
    }
}
