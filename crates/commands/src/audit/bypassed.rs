//! Finds a merge commit that takes the branch back, because its first parent is an old commit. The line
//! then leaves out the merges since, and only their entries show that the branch had them.

use std::collections::HashSet;

use countersign_project::git::ObjectId;
use countersign_project::workflow_error::WorkflowError;

use super::Limit;
use super::auditor::Auditor;
use super::authors::read_branch;
use super::receipts::Receipts;
use super::row::{Kind, Row};
use crate::Session;

impl Auditor<'_> {
    /// Adds a row for each commit that leads past a recorded merge which was approved.
    pub(super) fn add_bypassed(&mut self, session: &mut Session<'_>) -> Result<(), WorkflowError> {
        let branch = self.branch;
        for (at, (step, brought)) in branch.history.steps.iter().zip(&branch.commits).enumerate() {
            for last in brought.iter().map(|authored| &authored.commit.id) {
                if branch.bypassed.iter().any(|id| id == last.as_str())
                    && self.passes_off_the_line(last, session)?
                {
                    let author = brought.last().map(|own| own.commit.name.clone());
                    let (commit, author) = (step.id.to_string(), author.unwrap_or_default());
                    self.rows.push(Row {
                        reason: format!("it leads past the recorded merge {last}"),
                        step: Some(at),
                        ..Row::new(Kind::Uncovered, step.time, commit, author)
                    });
                    break;
                }
            }
        }
        Ok(())
    }

    /// Whether the audit passes for the commits up to `tip` that the line does not have.
    fn passes_off_the_line(
        &self,
        tip: &ObjectId,
        session: &mut Session<'_>,
    ) -> Result<bool, WorkflowError> {
        let side = read_branch(self.tree, tip, &HashSet::new(), session.now())?;
        let steps = &side.history.steps;
        let common = std::iter::zip(steps, &self.history.steps);
        let fork = common.take_while(|(theirs, ours)| theirs.id == ours.id).enumerate().last();
        let since = fork.map(|(at, (step, _))| Limit { time: step.time, step: Some(at) });
        let is_common = |at: &usize| fork.is_some_and(|(fork, _)| *at <= fork);

        let (receipts, _) = Receipts::read(self.tree, steps, session)?;
        let mut auditor = Auditor::new(self.tree, &side, receipts, false);
        auditor.period = (since, None);
        auditor.rules_since = self.rules_since.filter(is_common);
        auditor.start = self.start.filter(is_common);
        auditor.walk(session)?;
        let mut uncovered = auditor.rows.iter().filter(|row| row.kind == Kind::Uncovered);
        Ok(uncovered.all(|row| row.step.as_ref().is_some_and(is_common)))
    }
}
