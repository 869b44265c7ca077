//! Rendered manifests are deployed by merging their sources. An apply only records that they render
//! as approved.

use super::super::preview::BuiltFolder;
use super::files;
use crate::apply::report::{Report, Stop};
use crate::apply::{Execute, Run};
use crate::document::statement::ApprovalId;
use crate::ledger::Ledger;
use crate::plan::Plan;

impl Execute for BuiltFolder<'_> {
    fn execute(&self, plan: &Plan, run: &Run<'_>) -> Report {
        let planned = files(plan);
        let found = match self.not_as_planned(&planned) {
            Ok(None) => return self.directory().execute(plan, run),
            Ok(Some(path)) => format!("{path} is not built as planned"),
            Err(error) => error.to_string(),
        };
        let mut report = super::report(&planned);
        report.stopped(Stop::Target(found));
        report
    }

    fn abandoned(&self, plan: &Plan, attempts: &[ApprovalId], ledger: &Ledger) -> Report {
        self.directory().abandoned(plan, attempts, ledger)
    }
}
