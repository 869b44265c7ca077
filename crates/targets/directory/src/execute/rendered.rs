//! Rendered manifests are deployed by merging their sources. An apply only records that they render
//! as approved.

use countersign_core::document::statement::ApprovalId;
use countersign_gate::apply::{Execute, ExecuteContext, Report, StopReason};
use countersign_ledger::Ledger;
use countersign_manifest::document::effect::FileChange;
use countersign_plan::Plan;

use super::super::preview::RenderedDirectory;
use super::{digest, new_report, planned_files};

impl Execute for RenderedDirectory<'_> {
    fn execute(&self, plan: &Plan, _: &ExecuteContext<'_>) -> Report {
        let planned = planned_files(plan);
        let mut report = new_report(&planned);
        if let Some(file) = planned.iter().find(|file| !self.is_merged(file)) {
            report.set_stop(StopReason::Target(not_as_planned(file)));
            return report;
        }
        for (position, file) in planned.iter().enumerate() {
            report.mark_already_written(position, digest(&file.after));
        }
        report
    }

    fn report_abandoned(&self, plan: &Plan, _: &[ApprovalId], _: &Ledger) -> Report {
        let planned = planned_files(plan);
        let mut report = new_report(&planned);
        for (position, file) in planned.iter().enumerate() {
            if self.is_merged(file) {
                report.mark_already_written(position, digest(&file.after));
            } else if !self.is_expected(file, false) {
                let stale =
                    StopReason::Stale { item: file.path.clone(), found: not_as_planned(file) };
                report.mark_refused(position, stale);
            }
        }
        report
    }
}

fn not_as_planned(file: &FileChange) -> String {
    format!("{} is not rendered as planned", file.path)
}
