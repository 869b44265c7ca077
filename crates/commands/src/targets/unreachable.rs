//! A stand-in for a target that cannot be connected to.

use countersign_core::document::statement::ApprovalId;
use countersign_gate::apply::{Execute, ExecuteContext, Report, StopReason};
use countersign_gate::observe::{ObserveError, Preview, UnreachableError};
use countersign_ledger::Ledger;
use countersign_manifest::document::proposal::Proposal;
use countersign_plan::Plan;
use countersign_plan::check::Observed;
use countersign_target::Inspect;
use countersign_target::evidence::{FactSet, Question};

/// Fails every operation with the reason why there is no connection.
#[derive(Debug)]
pub(crate) struct UnreachableTarget(pub(crate) String);

impl Preview for UnreachableTarget {
    fn identify(&self) -> Result<(), ObserveError> {
        Err(UnreachableError(self.0.clone()).into())
    }

    fn observe(&self, _proposal: Proposal) -> Result<Observed, ObserveError> {
        Err(UnreachableError(self.0.clone()).into())
    }
}

impl Inspect for UnreachableTarget {
    fn evidence(&self, _: &Question) -> Result<FactSet, ObserveError> {
        Err(UnreachableError(self.0.clone()).into())
    }
}

impl Execute for UnreachableTarget {
    fn execute(&self, plan: &Plan, _run: &ExecuteContext<'_>) -> Report {
        nothing_written_report(plan, self.0.clone())
    }

    fn report_abandoned(&self, plan: &Plan, _attempts: &[ApprovalId], _ledger: &Ledger) -> Report {
        nothing_written_report(plan, self.0.clone())
    }
}

fn nothing_written_report(plan: &Plan, why: String) -> Report {
    let ids = plan.document().effect.waves.iter().flatten();
    let mut report = Report::new(ids.map(ToString::to_string));
    report.set_stop(StopReason::Target(why));
    report
}
