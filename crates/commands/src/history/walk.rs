//! The walk through history. The audit, the publisher and the check of the rules each bring a judge.

use countersign_core::document::exit_code::Code;
use countersign_project::workflow_error::WorkflowError;

use super::{History, Step};
use crate::Session;

/// How often one walk reports its progress, at most.
const MAX_REPORTS: usize = 100;

/// Judges changes in the order of the branch, each by what it has accepted before.
pub(crate) trait ChangeJudge {
    /// Judges the change that begins with `step`, the commit at position `at`. Returns the position of
    /// its last commit.
    fn judge_change(
        &mut self,
        at: usize,
        step: &Step,
        session: &mut Session<'_>,
    ) -> Result<usize, WorkflowError>;
}

impl History {
    /// Hands every change from the position `start` on to a judge. No commit is left out or taken twice.
    pub(crate) fn walk(
        &self,
        start: usize,
        judge: &mut impl ChangeJudge,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        let total = self.steps.len();
        let mut at = start;
        let mut next_report = start;
        while let Some(step) = self.steps.get(at) {
            if at >= next_report {
                session.progress(&format!("judging commit {} of {total}", at + 1));
                next_report = at + total.div_ceil(MAX_REPORTS);
            }
            at = judge.judge_change(at, step, session)? + 1;
            // A judge may take a program that was interrupted for a change that fails.
            if session.is_interrupted() {
                return Err(WorkflowError::new(Code::Interrupted, "interrupted"));
            }
        }
        Ok(())
    }
}
