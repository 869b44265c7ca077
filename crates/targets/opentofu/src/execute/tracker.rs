//! Tracks each change's outcome from the events of a running apply.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::atomic::Ordering;

use countersign_manifest::document::effect::{Change, Step};
use countersign_manifest::document::root_module::{address_of, resource};

use super::{ModuleExecutor, PreparedModule};
use crate::client::Event;
use crate::remaining::DEPOSED;

/// How many created IDs are buffered before they are written to the ledger.
const MAX_BUFFERED_IDS: usize = 64;

/// The outcome of a change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ChangeOutcome {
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
pub(super) struct ApplyTracker<'f> {
    executor: &'f ModuleExecutor<'f>,
    /// The plan file, which is deleted once the program has read it.
    plan: Option<PathBuf>,
    total_steps: usize,
    started: BTreeSet<(String, String)>,
    done: BTreeSet<(String, String)>,
    failed: BTreeMap<String, String>,
    /// IDs of created objects that are not in the ledger yet.
    created: Vec<(String, String)>,
}

impl<'f> ApplyTracker<'f> {
    pub(super) fn new(work: &'f ModuleExecutor<'f>, prepared: &PreparedModule, all: usize) -> Self {
        Self {
            executor: work,
            plan: Some(prepared.plan.0.clone()),
            total_steps: all,
            started: BTreeSet::new(),
            done: BTreeSet::new(),
            failed: BTreeMap::new(),
            created: Vec::new(),
        }
    }

    /// Handles an event. `None` means that the program is idle.
    pub(super) fn on_event(&mut self, event: Option<Event>) {
        let Some(event) = event else { return self.flush_created() };
        if let Some(diagnostic) = event.diagnostic.filter(|one| one.is_error()) {
            if !diagnostic.address.is_empty() {
                self.failed.entry(diagnostic.address.clone()).or_insert_with(|| diagnostic.line());
            }
            return;
        }
        let Some(hook) = event.hook else { return };
        let progress = self.executor.run.progress;
        let key = (hook.resource.addr.clone(), hook.action.clone());
        match event.kind.as_str() {
            "apply_start" => {
                if let Some(plan) = self.plan.take() {
                    // The file contains secrets, and the program has read it by now.
                    let _gone = std::fs::remove_file(plan);
                }
                let at = self.started.len() + 1;
                progress(&format!("{} {} ({at} of {})", hook.action, key.0, self.total_steps));
                self.started.insert(key);
            }
            "apply_progress" => {
                let time = hook.elapsed_seconds;
                progress(&format!("{} {} for {time} s", hook.action, key.0));
            }
            "apply_complete" => {
                if let Some(id) = hook.id().filter(|_| hook.action == "create") {
                    let item = resource(&hook.resource.resource_type, &key.0).id();
                    self.created.push((item.to_string(), id.to_owned()));
                }
                self.done.insert(key);
                if self.created.len() >= MAX_BUFFERED_IDS {
                    self.flush_created();
                }
            }
            "apply_errored" => {
                self.failed.entry(key.0).or_insert_with(|| "it failed".to_owned());
            }
            _ => {}
        }
    }

    /// Writes the buffered IDs to the ledger. Interrupts the program if that fails.
    pub(super) fn flush_created(&mut self) {
        if self.created.is_empty() {
            return;
        }
        let made = std::mem::take(&mut self.created);
        let run = self.executor.run;
        if run.ledger.record_created(run.spent, &made).is_err() {
            self.executor.target.interrupted.store(true, Ordering::SeqCst);
        }
    }

    /// Whether any action started.
    pub(super) fn any_started(&self) -> bool {
        !self.started.is_empty()
    }

    /// Whether any action completed.
    pub(super) fn any_completed(&self) -> bool {
        !self.done.is_empty()
    }

    /// Returns a change's outcome. State-only changes count as not started: the state is saved
    /// last.
    pub(super) fn outcome(&self, change: &Change) -> ChangeOutcome {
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
            return ChangeOutcome::Failed(why.clone());
        }
        if change.actions.iter().all(|step| is(&self.done, step)) {
            return ChangeOutcome::Done;
        }
        if change.actions.iter().any(|step| is(&self.started, step) && !is(&self.done, step)) {
            return ChangeOutcome::Unknown;
        }
        match change.actions.iter().any(|step| is(&self.done, step)) {
            true => ChangeOutcome::Failed("it was begun, and not brought to its end".to_owned()),
            false => ChangeOutcome::Untouched,
        }
    }
}
