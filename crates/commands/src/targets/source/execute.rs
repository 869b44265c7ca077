//! Source text takes effect by being merged. Its apply only spends the approvals, for a receipt.

use std::collections::BTreeSet;

use countersign_core::document::statement::ApprovalId;
use countersign_gate::apply::{Execute, ExecuteContext, Report};
use countersign_gate::observe::{ObserveError, Preview, UnreachableError};
use countersign_ledger::Ledger;
use countersign_manifest::document::edited_file;
use countersign_manifest::document::proposal::Proposal;
use countersign_plan::Plan;
use countersign_plan::check::Observed;
use countersign_target::Inspect;
use countersign_target::evidence::{FactSet, Question};

/// The target of a plan of source text, or of what a command prints from it.
#[derive(Debug)]
pub(crate) struct MergedText;

impl Preview for MergedText {
    fn identify(&self) -> Result<(), ObserveError> {
        Ok(())
    }

    fn observe(&self, _: Proposal) -> Result<Observed, ObserveError> {
        Err(no_live_state())
    }
}

impl Inspect for MergedText {
    fn evidence(&self, _: &Question) -> Result<FactSet, ObserveError> {
        Err(no_live_state())
    }
}

impl Execute for MergedText {
    fn execute(&self, plan: &Plan, _: &ExecuteContext<'_>) -> Report {
        report(plan)
    }

    fn report_abandoned(&self, plan: &Plan, _: &[ApprovalId], _: &Ledger) -> Report {
        report(plan)
    }
}

fn no_live_state() -> ObserveError {
    UnreachableError("source text has no live state".to_owned()).into()
}

fn report(plan: &Plan) -> Report {
    let changes = plan.document().effect.changes.iter();
    let files: Vec<_> =
        changes.filter_map(|one| Some((edited_file::path_of(&one.id)?, one))).collect();
    let mut sources: BTreeSet<&String> =
        plan.document().proposal.sources.iter().map(|edit| &edit.path).collect();
    for (path, _) in &files {
        sources.remove(path);
    }
    let paths = files.iter().map(|(path, _)| path).chain(sources.iter().copied());
    let mut report = Report::new(paths.cloned());
    // A diff says nothing about the digest of its whole file.
    (files.len()..files.len() + sources.len()).for_each(|at| report.mark_already_written(at, None));
    for (at, (_, change)) in files.iter().enumerate() {
        report
            .mark_already_written(at, countersign_plan::check::source::file_digest(&change.after));
    }
    report
}
