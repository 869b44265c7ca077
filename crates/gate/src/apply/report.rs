//! The result of each change and of the whole apply. The outcome is derived from what is known to
//! have been written, never from where the apply stopped.

use std::collections::BTreeMap;
use std::error::Error;

use countersign_core::document::ids::Digest;
use countersign_core::error_chain;
use countersign_core::instant::Instant;
use countersign_ledger::LedgerError;
use countersign_ledger::applied::WrittenObject;
use countersign_manifest::document::receipt::{Fate, Outcome, ReceiptItem};
use countersign_project::files::FileError;
use thiserror::Error;

/// Why an apply stopped.
#[derive(Debug, Error)]
pub enum StopReason {
    /// The apply was interrupted.
    #[error("it was interrupted")]
    Interrupted,
    /// The approvals expired.
    #[error("the approvals expired at {at}, and no write begins after that")]
    Expired {
        /// When.
        at: Instant,
    },
    /// An item changed after planning.
    #[error("{item}: {found}")]
    Stale {
        /// The object, or the file's path in the target's folder.
        item: String,
        /// What was found instead.
        found: String,
    },
    /// What an earlier attempt has left to do is not what was approved.
    #[error("the rest needs a new plan: {}. Written: {written}", .differences.join("; "))]
    Diverged {
        /// Each object that differs, and how.
        differences: Vec<String>,
        /// The changes that are complete.
        written: String,
    },
    /// The check before a wave found that related objects changed or cannot be read.
    #[error("related objects changed after planning: {found}")]
    RelatedObjectsChanged {
        /// What differs.
        found: String,
    },
    /// A file is unreadable or not a regular file.
    #[error("{path} cannot be used")]
    File {
        /// The file's path in the target's folder.
        path: String,
        /// The cause.
        source: FileError,
    },
    /// A file was not written as planned.
    #[error("{path} was not written as planned")]
    Write {
        /// The file's path in the target's folder.
        path: String,
        /// The cause, including whether the file was modified.
        source: Box<dyn Error + Send + Sync>,
    },
    /// An object was not written as planned.
    #[error("{id} was not written as planned")]
    Object {
        /// The object.
        id: String,
        /// The cause, including whether the object was modified.
        source: Box<dyn Error + Send + Sync>,
    },
    /// What was written did not become ready.
    #[error("{item} is not ready: {why}")]
    Unready {
        /// The object.
        item: String,
        /// What is missing.
        why: String,
    },
    /// Requests to the cluster fail.
    #[error("the cluster cannot be used")]
    Cluster(#[source] Box<dyn Error + Send + Sync>),
    /// The stack is not as planned.
    #[error(transparent)]
    Stack(Box<dyn Error + Send + Sync>),
    /// The kind of target is unsupported, or the target is no longer configured.
    #[error("the target cannot be applied to: {0}")]
    Target(String),
    /// The ledger could not record a write.
    #[error("the ledger could not record the write")]
    Ledger(#[source] Box<LedgerError>),
}

/// What an apply did.
#[derive(Debug, Default)]
pub struct Report {
    /// In the order of execution.
    items: Vec<ReceiptItem>,
    /// Why it stopped early.
    stop: Option<StopReason>,
    indeterminate: bool,
    /// A write took effect that no item's result reflects.
    changed: bool,
    /// Something that was written is not ready.
    unready: bool,
    /// The target rolled back all writes by itself.
    rolled_back: bool,
    /// Code that the user needs to go on, such as `import` blocks.
    pub snippet: String,
    /// What the plan cannot tell about the written objects of a cluster, by item.
    pub objects: BTreeMap<String, WrittenObject>,
    /// The target's outputs, by name.
    outputs: BTreeMap<String, String>,
}

impl Report {
    /// The result of each item, in execution order.
    pub fn items(&self) -> &[ReceiptItem] {
        &self.items
    }

    /// Why it stopped early, if it did.
    pub fn stop(&self) -> Option<&StopReason> {
        self.stop.as_ref()
    }

    /// How it ended.
    pub fn outcome(&self) -> Outcome {
        let written = |item: &ReceiptItem| match item.fate {
            Fate::Written | Fate::AlreadyWritten => true,
            Fate::NotWritten | Fate::Failed => false,
        };
        if self.indeterminate {
            Outcome::Indeterminate
        } else if self.rolled_back {
            Outcome::RolledBack
        } else if self.items.iter().all(written) {
            if self.unready { Outcome::NotReady } else { Outcome::Applied }
        } else if self.changed || self.items.iter().any(written) {
            Outcome::Partial
        } else {
            Outcome::FailedClean
        }
    }

    /// The target's outputs by name, such as those of a stack.
    pub fn outputs(&self) -> &BTreeMap<String, String> {
        &self.outputs
    }

    /// A report in which none of the items is written yet.
    pub fn new(items: impl IntoIterator<Item = String>) -> Self {
        let item = |item| ReceiptItem {
            item,
            fate: Fate::NotWritten,
            digest: String::new(),
            because: String::new(),
        };
        Self { items: items.into_iter().map(item).collect(), ..Self::default() }
    }

    /// What became of the item with this index.
    pub fn fate(&self, at: usize) -> Option<Fate> {
        self.items.get(at).map(|item| item.fate)
    }

    /// Records that this apply wrote an item.
    pub fn mark_written(&mut self, at: usize, digest: Option<Digest>) {
        self.set(at, Fate::Written, digest, String::new());
    }

    /// Records that an item was as planned before this apply.
    pub fn mark_already_written(&mut self, at: usize, digest: Option<Digest>) {
        self.set(at, Fate::AlreadyWritten, digest, String::new());
    }

    /// Records what a written item gained beyond the plan.
    pub fn note_additions(&mut self, at: usize, more: String) {
        if let Some(item) = self.items.get_mut(at) {
            item.because = more;
        }
    }

    /// Records why an item was not started, and returns that reason.
    pub fn mark_refused(&mut self, at: usize, stop: StopReason) -> StopReason {
        self.set(at, Fate::NotWritten, None, error_chain::to_line(&stop));
        stop
    }

    /// Marks every item as not inspected, so the effect of earlier attempts on it is unknown.
    pub fn mark_all_unread(&mut self, why: &StopReason) {
        let why = format!("not looked at: {}", error_chain::to_line(why));
        for item in &mut self.items {
            item.because.clone_from(&why);
        }
    }

    /// Records that a write was started but did not end as planned.
    pub fn mark_failed(&mut self, at: usize, digest: Option<Digest>, because: String) {
        self.set(at, Fate::Failed, digest, because);
    }

    /// Records why a written item is not ready.
    pub fn mark_not_ready(&mut self, at: usize, why: &str) {
        self.unready = true;
        if let Some(item) = self.items.get_mut(at) {
            item.because = format!("not ready: {why}");
        }
    }

    /// Records that the outcome of a write is unknown.
    pub fn mark_indeterminate(&mut self) {
        self.indeterminate = true;
    }

    /// Records that the unknown outcome has since been determined.
    pub fn clear_indeterminate(&mut self) {
        self.indeterminate = false;
    }

    /// Records that a write took effect, regardless of its item's result.
    pub fn mark_changed(&mut self) {
        self.changed = true;
    }

    /// Records that the target rolled back all writes by itself.
    pub fn mark_rolled_back(&mut self) {
        self.rolled_back = true;
    }

    /// Records the target's outputs.
    pub fn set_outputs(&mut self, outputs: BTreeMap<String, String>) {
        self.outputs = outputs;
    }

    /// Records why the apply ended early.
    pub fn set_stop(&mut self, stop: StopReason) {
        self.stop = Some(stop);
    }

    fn set(&mut self, at: usize, fate: Fate, digest: Option<Digest>, because: String) {
        if let Some(item) = self.items.get_mut(at) {
            item.fate = fate;
            item.digest = digest.map(|digest| digest.to_string()).unwrap_or_default();
            item.because = because;
        }
    }
}
