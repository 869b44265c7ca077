//! Tracks each change's outcome from the events of a running apply.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::atomic::Ordering;

use super::Prepared;
use super::Work;
use crate::document::effect::{Change, Step};
use crate::document::root_module::{address_of, resource};
use crate::ledger::{Ledger, Spent};
use crate::targets::opentofu::client::Event;
use crate::targets::opentofu::model::remaining::DEPOSED;

/// How many created IDs are buffered before they are written to the ledger.
const MOST: usize = 64;

/// The outcome of a change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    /// It completed.
    Done,
    /// It never started.
    Untouched,
    /// It failed for this reason.
    Failed(String),
    /// It started, but no result was reported.
    Unknown,
}

/// The progress of a running apply.
pub(super) struct Followed<'f> {
    ledger: &'f Ledger,
    spent: &'f Spent,
    tell: &'f dyn Fn(&str),
    work: &'f Work<'f>,
    /// The plan file, which is deleted once the program has read it.
    plan: Option<PathBuf>,
    all: usize,
    begun: BTreeSet<(String, String)>,
    done: BTreeSet<(String, String)>,
    failed: BTreeMap<String, String>,
    /// IDs of created objects that are not in the ledger yet.
    made: Vec<(String, String)>,
}

impl<'f> Followed<'f> {
    pub(super) fn new(work: &'f Work<'f>, prepared: &Prepared, all: usize) -> Self {
        Self {
            ledger: work.run.ledger,
            spent: work.run.spent,
            tell: work.run.progress,
            work,
            plan: Some(prepared.plan.0.clone()),
            all,
            begun: BTreeSet::new(),
            done: BTreeSet::new(),
            failed: BTreeMap::new(),
            made: Vec::new(),
        }
    }

    /// Handles an event. `None` means that the program is idle.
    pub(super) fn event(&mut self, event: Option<Event>) {
        let Some(event) = event else { return self.note() };
        if let Some(diagnostic) = event.diagnostic.filter(|one| one.is_error()) {
            if !diagnostic.address.is_empty() {
                self.failed.entry(diagnostic.address.clone()).or_insert_with(|| diagnostic.line());
            }
            return;
        }
        let Some(hook) = event.hook else { return };
        let key = (hook.resource.addr.clone(), hook.action.clone());
        match event.kind.as_str() {
            "apply_start" => {
                if let Some(plan) = self.plan.take() {
                    // The file contains secrets, and the program has read it by now.
                    let _gone = std::fs::remove_file(plan);
                }
                let at = self.begun.len() + 1;
                (self.tell)(&format!("{} {} ({at} of {})", hook.action, key.0, self.all));
                self.begun.insert(key);
            }
            "apply_progress" => {
                let time = hook.elapsed_seconds;
                (self.tell)(&format!("{} {} for {time} s", hook.action, key.0));
            }
            "apply_complete" => {
                if let Some(id) = hook.id().filter(|_| hook.action == "create") {
                    let item = resource(&hook.resource.resource_type, &key.0).id();
                    self.made.push((item.to_string(), id.to_owned()));
                }
                self.done.insert(key);
                if self.made.len() >= MOST {
                    self.note();
                }
            }
            "apply_errored" => {
                self.failed.entry(key.0).or_insert_with(|| "it failed".to_owned());
            }
            _ => {}
        }
    }

    /// Writes the buffered IDs to the ledger. Interrupts the program if that fails.
    fn note(&mut self) {
        if self.made.is_empty() {
            return;
        }
        let made = std::mem::take(&mut self.made);
        if self.ledger.made(self.spent, &made).is_err() {
            self.work.target.interrupted.store(true, Ordering::SeqCst);
        }
    }

    /// Flushes the remaining IDs after the program exits.
    pub(super) fn end(&mut self) {
        self.note();
    }

    /// Whether any action started.
    pub(super) fn has_begun(&self) -> bool {
        !self.begun.is_empty()
    }

    /// Whether any action completed.
    pub(super) fn has_done(&self) -> bool {
        !self.done.is_empty()
    }

    /// Returns a change's outcome. State-only changes count as not started: the state is saved
    /// last.
    pub(super) fn fate(&self, change: &Change) -> Fate {
        let address = address_of(&change.id).unwrap_or_default();
        let address = address.split(DEPOSED).next().unwrap_or_default().to_owned();
        let is = |all: &BTreeSet<(String, String)>, step: &Step| {
            let action = match step {
                Step::Create => "create",
                Step::Update => "update",
                Step::Delete => "delete",
            };
            all.contains(&(address.clone(), action.to_owned()))
        };
        if let Some(why) = self.failed.get(&address) {
            return Fate::Failed(why.clone());
        }
        if change.actions.iter().all(|step| is(&self.done, step)) {
            return Fate::Done;
        }
        if change.actions.iter().any(|step| is(&self.begun, step) && !is(&self.done, step)) {
            return Fate::Unknown;
        }
        match change.actions.iter().any(|step| is(&self.done, step)) {
            true => Fate::Failed("it was begun, and not brought to its end".to_owned()),
            false => Fate::Untouched,
        }
    }
}
