//! A stand-in for a target that cannot be connected to.

use super::report::{Report, Stop};
use super::{Execute, Run};
use crate::document::proposal::Proposal;
use crate::document::statement::ApprovalId;
use crate::ledger::Ledger;
use crate::plan::Plan;
use crate::target::{ObserveError, Observed, Preview, Unreachable};

/// Fails every operation with the reason why there is no connection.
#[derive(Debug)]
pub(crate) struct Unconnected(pub(crate) String);

impl Preview for Unconnected {
    fn identify(&self) -> Result<(), ObserveError> {
        Err(Unreachable(self.0.clone()).into())
    }

    fn observe(&self, _proposal: Proposal) -> Result<Observed, ObserveError> {
        Err(Unreachable(self.0.clone()).into())
    }
}

impl Execute for Unconnected {
    fn execute(&self, plan: &Plan, _run: &Run<'_>) -> Report {
        untouched(plan, self.0.clone())
    }

    fn abandoned(&self, plan: &Plan, _attempts: &[ApprovalId], _ledger: &Ledger) -> Report {
        untouched(plan, self.0.clone())
    }
}

fn untouched(plan: &Plan, why: String) -> Report {
    let ids = plan.document().effect.waves.iter().flatten();
    let mut report = Report::new(ids.map(ToString::to_string));
    report.stopped(Stop::Target(why));
    report
}
