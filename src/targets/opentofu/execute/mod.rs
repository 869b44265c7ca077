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

use serde_json::Value;

use super::client::{Failure, Why, Writer};
use super::model::remaining::Progress;
use super::preview::{ModuleTarget, Prepared};
use crate::apply::report::{Report, Stop};
use crate::apply::{Execute, Run};
use crate::document::canonical;
use crate::document::effect::Change;
use crate::document::ids::{Digest, ResourceId};
use crate::document::root_module::{CHECK, EXTERNAL, OUTPUT};
use crate::document::statement::ApprovalId;
use crate::files;
use crate::ledger::Ledger;
use crate::plan::{self, Plan};

use tracker::Followed;

pub use error::ModuleError;
pub use send::Order;

impl Execute for ModuleTarget<'_> {
    fn execute(&self, plan: &Plan, run: &Run<'_>) -> Report {
        let mut report = untouched(plan);
        let work = Work { plan, run, target: self };
        if let Err(stop) = work.go(&mut report) {
            report.stopped(stop);
        }
        report
    }

    fn abandoned(&self, plan: &Plan, attempts: &[ApprovalId], ledger: &Ledger) -> Report {
        let mut report = untouched(plan);
        let found = resume::made(attempts, ledger)
            .and_then(|made| resume::progress(plan, self, &made).map(|(progress, _)| progress));
        match found {
            Ok(progress) => {
                for (at, change) in acting(plan).enumerate() {
                    match progress.get(&change.id) {
                        Some(Progress::Done) => report.wrote(at, digest(change)),
                        Some(Progress::ToDo) | None => {}
                        Some(Progress::Forgotten(id)) => {
                            let because =
                                format!("it was made as {id}, and the state does not know it");
                            report.failed(at, None, because);
                            report.took_effect();
                        }
                        Some(Progress::Other(why)) => {
                            report.failed(at, None, why.clone());
                            report.took_effect();
                        }
                    }
                }
            }
            Err(stop) => {
                report.unseen(&stop);
                report.stopped(stop);
            }
        }
        report
    }
}

/// The changes that have actions, in report order.
fn acting(plan: &Plan) -> impl Iterator<Item = &Change> {
    plan.document().effect.changes.iter().filter(|change| !change.actions.is_empty())
}

/// Whether a change affects only the state and no real object.
fn is_noted(change: &Change) -> bool {
    [OUTPUT, CHECK, EXTERNAL].contains(&change.resource.kind.as_str())
}

fn untouched(plan: &Plan) -> Report {
    Report::new(acting(plan).map(|change| change.id.to_string()))
}

/// The digest of the object after the change, excluding values that are unknown until apply.
fn digest(change: &Change) -> Option<Digest> {
    let there = !change.after.is_null();
    there.then(|| canonical::to_jcs(&change.after).ok()).flatten().map(|bytes| Digest::of(&bytes))
}

fn module(error: ModuleError) -> Stop {
    Stop::Stack(Box::new(error))
}

/// One attempt to apply a plan.
struct Work<'w> {
    plan: &'w Plan,
    run: &'w Run<'w>,
    target: &'w ModuleTarget<'w>,
}

impl Work<'_> {
    fn go(&self, report: &mut Report) -> Result<(), Stop> {
        let (prepared, progress) = match self.run.resumes() {
            true => resume::rest(self, report)?,
            false => {
                let prepared = self.target.take().ok_or_else(|| module(ModuleError::Forgotten))?;
                (prepared, BTreeMap::new())
            }
        };
        let open: Vec<(usize, &Change)> = acting(self.plan)
            .enumerate()
            .filter(|(_, change)| progress.get(&change.id) != Some(&Progress::Done))
            .collect();
        for (at, change) in acting(self.plan).enumerate() {
            if progress.get(&change.id) == Some(&Progress::Done) {
                report.already_written(at, digest(change));
            }
        }
        if open.is_empty() {
            return Ok(());
        }
        let (followed, ended) = self.apply(&prepared, &open)?;
        match ended {
            Ok(()) => {
                for (at, change) in &open {
                    report.wrote(*at, digest(change));
                }
                verify::compare(self, &prepared, &open, report)
            }
            Err(failure) => self.failed(failure, (&followed, prepared), &open, report),
        }
    }

    /// Records every change in the ledger, then applies the plan file.
    fn apply(
        &self,
        prepared: &Prepared,
        open: &[(usize, &Change)],
    ) -> Result<(Followed<'_>, Result<(), Failure>), Stop> {
        let (file, wanted) = &prepared.plan;
        let now = files::read_path(file, u64::MAX).map(|bytes| Digest::of(&bytes));
        if now.ok() != Some(*wanted) {
            return Err(module(ModuleError::Changed));
        }
        self.run.may_begin()?;
        let ledger = |error| Stop::Ledger(Box::new(error));
        let ids: Vec<String> = open.iter().map(|(_, change)| change.id.to_string()).collect();
        let items = ids.iter().zip(open).map(|(id, (_, change))| {
            let before =
                canonical::to_jcs(&change.before).ok().filter(|_| !change.before.is_null());
            (id.as_str(), before.map(|bytes| Digest::of(&bytes)), digest(change))
        });
        let recorded = self.run.ledger.begin_all(self.run.spent, items).map_err(ledger)?;
        let order = Order::apply(recorded).ok_or_else(|| module(ModuleError::Forgotten))?;
        let steps = open.iter().filter(|(_, change)| !is_noted(change));
        let steps = steps.map(|(_, change)| change.actions.len()).sum();
        let mut followed = Followed::new(self, prepared, steps);
        let lock = self.target.target.lock_seconds;
        let sent = send::apply(order, &Writer::of(&prepared.program), (file, lock), &mut |event| {
            followed.event(event);
        });
        followed.end();
        let ended = match sent {
            Ok(written) => {
                for one in written {
                    // The change is complete even if this journal write fails.
                    let _noted = self.run.ledger.done(self.run.spent, one);
                }
                Ok(())
            }
            Err(failure) => Err(self.filtered(failure)),
        };
        Ok((followed, ended))
    }

    fn filtered(&self, failure: Failure) -> Failure {
        super::preview::filtered(failure, &self.target.vault, &self.target.target.not_secret)
    }

    /// Reports each change's outcome after the program failed.
    fn failed(
        &self,
        failure: Failure,
        (followed, prepared): (&Followed, Prepared),
        open: &[(usize, &Change)],
        report: &mut Report,
    ) -> Result<(), Stop> {
        for (at, change) in open {
            match followed.fate(change) {
                tracker::Fate::Done => report.wrote(*at, digest(change)),
                tracker::Fate::Untouched => {}
                tracker::Fate::Failed(why) => {
                    report.failed(*at, None, self.target.vault.filter(&why));
                    report.took_effect();
                }
                tracker::Fate::Unknown if failure.why == Why::Killed => {
                    report.failed(*at, None, "whether it was changed is not known".to_owned());
                    report.lost_sight();
                }
                // The program exited on its own and saved what it knows.
                tracker::Fate::Unknown => {
                    report.failed(*at, None, "it was begun, and failed".to_owned());
                    report.took_effect();
                }
            }
        }
        if failure.why == Why::Killed && followed.has_begun() {
            report.lost_sight();
        }
        if failure.why == Why::Unsaved || prepared.room.folder().join("errored.tfstate").is_file() {
            return self.unsaved(failure, &prepared, open, report);
        }
        if failure.why == Why::Interrupted {
            return Err(Stop::Interrupted);
        }
        // Release the working directory, which only one run can use at a time.
        drop(prepared);
        if followed.has_begun() && !followed.has_done() && self.is_as_before() {
            // The failure changed nothing, so the whole approved plan still applies.
            *report = untouched(self.plan);
        }
        Err(module(ModuleError::Failed(failure)))
    }

    /// Whether planning again yields the approved plan.
    fn is_as_before(&self) -> bool {
        let proposal = self.plan.document().proposal.clone();
        plan::plan(proposal, self.target).is_ok_and(|again| again.digest() == self.plan.digest())
    }

    /// Pushes the state that the program failed to save, or preserves it if that fails too.
    fn unsaved(
        &self,
        failure: Failure,
        prepared: &Prepared,
        open: &[(usize, &Change)],
        report: &mut Report,
    ) -> Result<(), Stop> {
        let ledger = |error| Stop::Ledger(Box::new(error));
        let state = prepared.room.folder().join("errored.tfstate");
        let recorded =
            self.run.ledger.begin(self.run.spent, "state", None, None).map_err(ledger)?;
        let pushed = send::push(recorded, &Writer::of(&prepared.program), &state);
        if let Ok(written) = pushed {
            let _noted = self.run.ledger.done(self.run.spent, written);
            let _gone = std::fs::remove_file(&state);
            let all = open
                .iter()
                .all(|(at, _)| report.fate(*at) == Some(crate::document::statement::Fate::Written));
            return match all {
                true => verify::compare(self, prepared, open, report),
                false => Err(module(ModuleError::Failed(failure))),
            };
        }
        report.lost_sight();
        prepared.room.keep_errored();
        let place = prepared.room.errored().map(|path| path.display().to_string());
        Err(module(ModuleError::Unsaved { place: place.unwrap_or_default(), source: failure }))
    }
}

/// Objects by id, masked like the approved changes.
type Objects = BTreeMap<ResourceId, Value>;
