//! Applies a plan through OpenTofu or Terraform, using the exact plan file that matched the
//! approved plan in the drift check. The IDs of new objects are written to the ledger as they are
//! created, because a killed program loses them.
//!
//! A resumed apply plans again. The new plan may contain only the rest of what was approved.

mod error;
mod tracker;
mod resume;
mod send;
mod verify;

use std::collections::BTreeMap;

use countersign_core::document::ids::{Digest, ResourceId};
use countersign_core::document::statement::ApprovalId;
use countersign_gate::apply::{Execute, ExecuteContext, Report, StopReason};
use countersign_gate::observe;
use countersign_ledger::Ledger;
use countersign_manifest::document::effect::Change;
use countersign_manifest::document::receipt::{Fate, Outcome};
use countersign_manifest::document::root_module::{CHECK, EXTERNAL, OUTPUT};
use countersign_plan::Plan;
use countersign_project::{config, files};
use countersign_target::values::{digest, str_field};
use serde_json::Value;

use super::client::{TofuError, TofuErrorKind, Writer};
use super::preview::{ModuleTarget, PreparedModule};
use crate::remaining::ChangeProgress;
use tracker::ApplyTracker;

pub use error::ModuleError;
pub use send::Order;

impl Execute for ModuleTarget<'_> {
    fn execute(&self, plan: &Plan, run: &ExecuteContext<'_>) -> Report {
        let mut report = initial_report(plan);
        let work = ModuleExecutor { plan, run, target: self };
        if let Err(stop) = work.execute(&mut report) {
            report.set_stop(stop);
        }
        report
    }

    fn report_abandoned(&self, plan: &Plan, attempts: &[ApprovalId], ledger: &Ledger) -> Report {
        let mut report = initial_report(plan);
        countersign_gate::observe::Preview::expect_plan(self, &plan.document().effect);
        let found = resume::created_ids(attempts, ledger).and_then(|made| {
            resume::check_progress(plan, self, &made).map(|(progress, _)| progress)
        });
        match found {
            Ok(progress) => resume::record_progress(plan, &progress, &mut report),
            Err(stop) => {
                if !resume::recall_progress(plan, attempts, ledger, &mut report) {
                    report.mark_all_unread(&stop);
                }
                report.set_stop(stop);
            }
        }
        report
    }
}

/// The changes that have actions, in report order.
fn effective_changes(plan: &Plan) -> impl Iterator<Item = &Change> {
    plan.document().effect.changes.iter().filter(|change| !change.actions.is_empty())
}

/// Whether a change affects only the state and no real object.
fn is_state_only(change: &Change) -> bool {
    [OUTPUT, CHECK, EXTERNAL].contains(&change.resource.kind.as_str())
}

fn initial_report(plan: &Plan) -> Report {
    Report::new(effective_changes(plan).map(|change| change.id.to_string()))
}

fn module_error(error: ModuleError) -> StopReason {
    StopReason::Stack(Box::new(error))
}

/// One attempt to apply a plan.
struct ModuleExecutor<'w> {
    plan: &'w Plan,
    run: &'w ExecuteContext<'w>,
    target: &'w ModuleTarget<'w>,
}

impl ModuleExecutor<'_> {
    fn execute(&self, report: &mut Report) -> Result<(), StopReason> {
        let (prepared, progress) = match self.run.resumes() {
            true => resume::plan_remaining(self, report)?,
            false => {
                let prepared = self
                    .target
                    .take_prepared()
                    .ok_or_else(|| module_error(ModuleError::NoPlanFile))?;
                (prepared, BTreeMap::new())
            }
        };
        let open: Vec<(usize, &Change)> = effective_changes(self.plan)
            .enumerate()
            .filter(|(_, change)| progress.get(&change.id) != Some(&ChangeProgress::Done))
            .collect();
        for (at, change) in effective_changes(self.plan).enumerate() {
            if progress.get(&change.id) == Some(&ChangeProgress::Done) {
                report.mark_already_written(at, digest(&change.after));
            }
        }
        if open.is_empty() {
            return Ok(());
        }
        let file_error = |source| StopReason::File { path: "the work tree".to_owned(), source };
        let before = prepared.tree.snapshot().map_err(file_error)?;
        let (followed, ended) = self.apply(&prepared, &open)?;
        let copied = prepared.tree.write_back(&before);
        match ended {
            Ok(()) => {
                for (at, change) in &open {
                    report.mark_written(*at, digest(&change.after));
                }
                verify::verify_state(self, &prepared, &open, report)?;
                if let (Err(error), Some((at, _))) = (&copied, open.first()) {
                    report.mark_not_ready(*at, &countersign_core::error_chain::to_line(error));
                }
                copied.map_err(file_error)
            }
            Err(failure) => self.report_failure(failure, (&followed, prepared), &open, report),
        }
    }

    /// Records every change in the ledger, then applies the plan file.
    fn apply(
        &self,
        prepared: &PreparedModule,
        open: &[(usize, &Change)],
    ) -> Result<(ApplyTracker<'_>, Result<(), TofuError>), StopReason> {
        let (file, wanted) = &prepared.plan;
        let now = files::read_path(file, u64::MAX).map(|bytes| Digest::of(&bytes));
        if now.ok() != Some(*wanted) {
            return Err(module_error(ModuleError::PlanFileChanged));
        }
        self.run.ensure_may_write()?;
        let ledger = |error| StopReason::Ledger(Box::new(error));
        let ids: Vec<String> = open.iter().map(|(_, change)| change.id.to_string()).collect();
        let items = ids
            .iter()
            .zip(open)
            .map(|(id, (_, one))| (id.as_str(), digest(&one.before), digest(&one.after)));
        let recorded = self.run.ledger.begin_all(self.run.spent, items).map_err(ledger)?;
        let order = Order::apply(recorded).ok_or_else(|| module_error(ModuleError::NoPlanFile))?;
        let steps = open.iter().filter(|(_, change)| !is_state_only(change));
        let steps = steps.map(|(_, change)| change.actions.len()).sum();
        let mut followed = ApplyTracker::new(self, prepared, steps);
        let lock = self.target.target.lock_seconds;
        let (writer, repeats) = (Writer::new(&prepared.program), self.repeats_variables(prepared));
        let sent = send::apply(order, &writer, file, lock, repeats, &mut |event| {
            followed.on_event(event);
        });
        followed.flush_created();
        let ended = match sent {
            Ok(written) => {
                for one in written {
                    // The change is complete even if this journal write fails.
                    let _noted = self.run.ledger.record_done(self.run.spent, one);
                }
                Ok(())
            }
            Err(failure) => Err(self.redact(failure)),
        };
        Ok((followed, ended))
    }

    /// Since 1.11, OpenTofu reads `terraform.tfvars` during the apply too, and fails if the plan has
    /// other values. So the files that override it must be named again, which its first releases refuse.
    fn repeats_variables(&self, prepared: &PreparedModule) -> bool {
        let version = str_field(&prepared.document, "terraform_version").split('.');
        let version: Vec<u32> = version.map_while(|number| number.parse().ok()).collect();
        self.target.target.program == config::Program::Tofu
            && self.target.saved_plan.is_none()
            && version >= vec![1, 11]
    }

    fn redact(&self, failure: TofuError) -> TofuError {
        super::preview::redact_error(failure, &self.target.vault, &self.target.target.not_secret)
    }

    /// Reports each change's outcome after the program failed.
    fn report_failure(
        &self,
        failure: TofuError,
        (followed, prepared): (&ApplyTracker, PreparedModule),
        open: &[(usize, &Change)],
        report: &mut Report,
    ) -> Result<(), StopReason> {
        for (at, change) in open {
            match followed.outcome(change) {
                tracker::ChangeOutcome::Done => report.mark_written(*at, digest(&change.after)),
                tracker::ChangeOutcome::Untouched => {}
                tracker::ChangeOutcome::Failed(why) => {
                    report.mark_failed(*at, None, self.target.vault.redact(&why));
                    report.mark_changed();
                }
                tracker::ChangeOutcome::Unknown if failure.why == TofuErrorKind::Killed => {
                    report.mark_failed(*at, None, "whether it was changed is not known".to_owned());
                    report.mark_indeterminate();
                }
                // The program exited on its own and saved what it knows.
                tracker::ChangeOutcome::Unknown => {
                    report.mark_failed(*at, None, "it was begun, and failed".to_owned());
                    report.mark_changed();
                }
            }
        }
        if failure.why == TofuErrorKind::Killed && followed.any_started() {
            report.mark_indeterminate();
        }
        if failure.why == TofuErrorKind::StateNotSaved
            || prepared.work_dir.module_dir().join("errored.tfstate").is_file()
        {
            return self.recover_state(failure, &prepared, open, report);
        }
        if failure.why == TofuErrorKind::Interrupted {
            return Err(StopReason::Interrupted);
        }
        // Release the working directory, which only one run can use at a time.
        drop(prepared);
        if followed.any_started() && !followed.any_completed() && self.is_plan_unchanged() {
            // The failure changed nothing, so the whole approved plan still applies.
            *report = initial_report(self.plan);
        }
        // A postcondition fails only after its resource is written.
        if let Some((last, _)) = open.last()
            && report.outcome() == Outcome::Applied
        {
            report.mark_not_ready(*last, "the program reported an error after its last change");
        }
        Err(module_error(ModuleError::Failed(failure)))
    }

    /// Whether planning again yields the approved plan.
    fn is_plan_unchanged(&self) -> bool {
        let proposal = self.plan.document().proposal.clone();
        observe::plan(proposal, self.target).is_ok_and(|again| again.digest() == self.plan.digest())
    }

    /// Pushes the state that the program failed to save, or preserves it if that fails too.
    fn recover_state(
        &self,
        failure: TofuError,
        prepared: &PreparedModule,
        open: &[(usize, &Change)],
        report: &mut Report,
    ) -> Result<(), StopReason> {
        let ledger = |error| StopReason::Ledger(Box::new(error));
        let state = prepared.work_dir.module_dir().join("errored.tfstate");
        let recorded =
            self.run.ledger.begin(self.run.spent, "state", None, None).map_err(ledger)?;
        let pushed = send::push_state(recorded, &Writer::new(&prepared.program), &state);
        if let Ok(written) = pushed {
            let _noted = self.run.ledger.record_done(self.run.spent, written);
            let _gone = std::fs::remove_file(&state);
            // These changes have no events. Any other error may have kept them out of the state.
            if failure.is_only_unsaved_state() {
                for (at, change) in open.iter().filter(|(_, change)| is_state_only(change)) {
                    report.mark_written(*at, digest(&change.after));
                }
            }
            return match open.iter().all(|(at, _)| report.fate(*at) == Some(Fate::Written)) {
                true => verify::verify_state(self, prepared, open, report),
                false => Err(module_error(ModuleError::Failed(failure))),
            };
        }
        report.mark_indeterminate();
        prepared.work_dir.preserve_errored_state();
        let place = prepared.work_dir.errored_state().map(|path| path.display().to_string());
        Err(module_error(ModuleError::StateNotSaved {
            place: place.unwrap_or_default(),
            source: failure,
        }))
    }
}

/// Objects by id, masked like the approved changes.
type Objects = BTreeMap<ResourceId, Value>;
