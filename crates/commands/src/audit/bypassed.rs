//! Finds a merge commit that takes the branch back, because its first parent is an old commit. The line
//! then leaves out the merges since, and only their entries or signatures show that the branch had them.

use std::collections::HashSet;

use countersign_core::document::exit_code::Code;
use countersign_project::git::ObjectId;
use countersign_project::workflow_error::WorkflowError;

use super::Limit;
use super::auditor::Auditor;
use super::authors::read_branch;
use super::receipts::Receipts;
use super::row::{Kind, Row};
use crate::Session;
use crate::rules::{left_out, rule_history};

impl Auditor<'_> {
    /// Adds a row for each commit that leads past an approved merge with an entry, or past rules in use.
    pub(super) fn add_bypassed(
        &mut self,
        tip: &ObjectId,
        session: &mut Session<'_>,
    ) -> Result<(), WorkflowError> {
        let branch = self.branch;
        let first_uses = left_out::first_uses(self.tree, tip)?;
        for (at, (step, commits)) in branch.history.steps.iter().zip(&branch.commits).enumerate() {
            let Some((own, brought)) = commits.split_last() else { continue };
            for last in brought.iter().map(|authored| &authored.commit.id) {
                let reason = if branch.bypassed.iter().any(|id| id == last.as_str())
                    && self.passes_off_the_line(last, session)?
                {
                    format!("it leads past the recorded merge {last}")
                } else if first_uses.contains(last) && self.replaces_rules_of(last, at, session)? {
                    format!("it replaces the configuration of {last} without its quorum")
                } else {
                    continue;
                };
                let author = own.commit.name.clone();
                let row = Row::new(Kind::Uncovered, step.time, step.id.to_string(), author);
                self.rows.push(Row { reason, step: Some(at), ..row });
                break;
            }
        }
        Ok(())
    }

    /// Whether the rules that count from the commit `at` on lack the approval of those in an `earlier` one.
    fn replaces_rules_of(
        &self,
        earlier: &ObjectId,
        at: usize,
        session: &mut Session<'_>,
    ) -> Result<bool, WorkflowError> {
        let first = self.history.steps.get(at.max(self.start.unwrap_or_default()));
        let Some(first) = first.filter(|_| self.rules_since < Some(at)) else { return Ok(false) };
        match rule_history::ensure_approved_since(self.tree, &first.id, Some(earlier), session) {
            Err(refusal) if refusal.code() == Code::ApprovalRequired => Ok(true),
            result => result.map(|()| false),
        }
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
