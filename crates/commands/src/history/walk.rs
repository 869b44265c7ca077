//! The walk through history. The audit, the publisher and the check of configuration changes each bring a judge.

use countersign_core::document::exit_code::Code;
use countersign_project::workflow_error::WorkflowError;

use super::{History, Step};
use crate::Session;

/// How often one walk reports its progress, at most.
const MAX_REPORTS: usize = 100;

impl History {
    /// Hands every change from the position `start` on to a judge. No commit is left out or taken twice.
    /// The judge gets the first commit of a change with its position, and returns the position of the last.
    pub(crate) fn walk(
        &self,
        start: usize,
        session: &mut Session<'_>,
        mut judge: impl FnMut(usize, &Step, &mut Session<'_>) -> Result<usize, WorkflowError>,
    ) -> Result<(), WorkflowError> {
        let total = self.steps.len();
        let mut at = start;
        let mut next_report = start;
        while let Some(step) = self.steps.get(at) {
            if at >= next_report {
                session.progress(&format!("judging commit {} of {total}", at + 1));
                next_report = at + total.div_ceil(MAX_REPORTS);
            }
            at = judge(at, step, session)? + 1;
            // A judge may take a program that was interrupted for a change that fails.
            if session.is_interrupted() {
                return Err(WorkflowError::new(Code::Interrupted, "interrupted"));
            }
        }
        Ok(())
    }
}
