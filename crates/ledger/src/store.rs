//! The interface of a ledger backend: small named records updated by compare-and-swap, and a way to
//! tell whether a lock's holder is alive. All ledger rules are implemented above this trait, so
//! they are the same for every backend.
//!
//! # Several records at once
//!
//! A [`Change`] groups records into steps. A Git branch writes the whole change atomically. Object
//! stores and Kubernetes namespaces write one step at a time. So does a local folder, which checks
//! all versions first but may be killed midway. Callers therefore order the steps so that any
//! prefix is harmless and the decisive step comes last.
//!
//! # Lost responses
//!
//! A write may land even though its response is lost. Before reporting a failure, a store reads the
//! record back, and treats the write as successful if it finds exactly the new bytes. This is safe
//! because records name their apply, lock or receipt, so equal bytes have the same author or the
//! same meaning. If reading back fails, the result is [`StoreError::Unknown`].

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use thiserror::Error;

/// The name of a record or journal: one or more segments of `a-z 0-9 -`, joined by `/`. It is valid
/// as a file path, a Git tree path and an object key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Name(String);

/// An invalid record name.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{0:?} is not the name of a ledger record (segments of a-z, 0-9 and -, joined by /)")]
pub struct NameError(String);

impl Name {
    /// Joins segments without validating them. Each must be a label, digest, id or number, which
    /// contain only valid characters.
    pub fn from_segments(segments: &[&dyn fmt::Display]) -> Self {
        let segments: Vec<_> = segments.iter().map(ToString::to_string).collect();
        Self(segments.join("/"))
    }

    /// The text of the name.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the last segment and its parent path, which is empty for a single segment.
    pub fn split(&self) -> (&str, &str) {
        match self.0.rsplit_once('/') {
            Some((above, last)) => (last, above),
            None => (&self.0, ""),
        }
    }
}

impl FromStr for Name {
    type Err = NameError;
    fn from_str(text: &str) -> Result<Self, NameError> {
        let inner = |c: u8| c.is_ascii_lowercase() || c.is_ascii_digit() || c == b'-';
        let good = |part: &str| !part.is_empty() && part.bytes().all(inner);
        if text.split('/').all(good) {
            Ok(Self(text.to_owned()))
        } else {
            Err(NameError(text.to_owned()))
        }
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// An opaque, store-specific version of a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Version(pub String);

/// A record read from a store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredRecord {
    /// Its bytes.
    pub bytes: Vec<u8>,
    /// Its version.
    pub version: Version,
}

/// A conditional write of a whole record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Put {
    /// Its name.
    pub name: Name,
    /// The new content.
    pub bytes: Vec<u8>,
    /// The version it must have, or `None` if it must not exist.
    pub expected: Option<Version>,
}

/// Records that are written together, or one step after the other.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Change {
    /// A message for the history, in commit message format, that says who did what.
    pub message: String,
    /// Steps are written in order; records within a step in any order or concurrently. Never empty,
    /// and no name appears twice.
    pub steps: Vec<Vec<Put>>,
    /// A branch update that must land atomically with this change.
    pub branch_update: Option<BranchUpdate>,
}

/// An update of a project branch that is pushed atomically with a ledger change. Only a store in
/// the same Git remote supports this.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BranchUpdate {
    /// The branch, without `refs/heads/`.
    pub branch: String,
    /// Full id of the commit that it must be at.
    pub from: String,
    /// Full id of the new commit, which descends from `from` and exists in the repository.
    pub to: String,
}

impl Change {
    /// A change of one record.
    pub fn single(why: impl Into<String>, put: Put) -> Self {
        Self { message: why.into(), steps: vec![vec![put]], branch_update: None }
    }

    /// All writes of the change, in order.
    pub fn puts(&self) -> impl Iterator<Item = &Put> {
        self.steps.iter().flatten()
    }
}

/// Why a store operation failed.
#[derive(Debug, Error)]
pub enum StoreError {
    /// A record changed after it was read; the caller should reread and retry. Earlier steps of the
    /// change may have been written.
    #[error("the ledger record {0} was changed by somebody else meanwhile")]
    Conflict(Name),
    /// There is no store at this location.
    #[error("there is no ledger at {0}")]
    Missing(String),
    /// A journal or record has invalid content.
    #[error("the ledger record {0} is damaged")]
    Damaged(Name),
    /// The current state does not descend from the one seen before.
    #[error("the ledger at {place} is not the one that was there before: {what}")]
    Rewound {
        /// The store.
        place: String,
        /// What is now missing from it.
        what: String,
    },
    /// It cannot be read or written. A write did not happen.
    #[error("the ledger at {place} cannot be used")]
    Unusable {
        /// The store.
        place: String,
        /// The cause, which names the file or address.
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// [`Change::branch_update`] was rejected, so nothing was written.
    #[error("branch {branch} did not take the commit that goes with it")]
    Branch {
        /// The branch.
        branch: String,
        /// The cause: the branch has moved, or the remote rejected the push.
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// The response to a write was lost, and reading back did not determine its outcome.
    #[error("whether the ledger at {place} was written is not known")]
    Unknown {
        /// The store.
        place: String,
        /// The errors from the write and from reading back.
        source: Box<dyn std::error::Error + Send + Sync>,
    },
}

/// How a store tells whether a lock's holder is alive.
#[derive(Clone, Copy, Debug)]
pub enum Liveness<'s> {
    /// The holder has an OS lock that is released when it exits.
    ProcessLock(&'s dyn ProcessLocks),
    /// The holder renews the lock record several times within this duration.
    Leased(Duration),
}

/// Named exclusive locks that are released when their process exits.
pub trait ProcessLocks: Send + Sync + fmt::Debug {
    /// Acquires a lock, or returns `None` if another process holds it.
    ///
    /// # Errors
    /// [`StoreError`], never `Conflict`.
    fn try_lock(&self, name: &Name) -> Result<Option<Box<dyn ProcessLockGuard>>, StoreError>;
}

/// Holds a lock from [`ProcessLocks::try_lock`] until it is dropped.
pub trait ProcessLockGuard: Send + Sync + fmt::Debug {}

/// Storage for append-only journals.
pub trait Journals: Send + Sync + fmt::Debug {
    /// Starts a journal that does not exist yet.
    ///
    /// # Errors
    /// [`StoreError::Conflict`] if it exists. That may only surface at the first [`Journal::push`].
    fn start(&self, name: &Name) -> Result<Box<dyn Journal>, StoreError>;

    /// The whole lines of a journal, without their line feeds; none if it was never started. A last
    /// line without its line feed was not durable and is left out.
    ///
    /// # Errors
    /// [`StoreError`], never `Conflict`.
    fn lines(&self, name: &Name) -> Result<Vec<Vec<u8>>, StoreError>;
}

/// A journal that is open for appending. It only ever has one writer.
pub trait Journal: Send + fmt::Debug {
    /// Adds one line (without its line feed), durable when it returns.
    ///
    /// # Errors
    /// [`StoreError`]. The line may then be partly written, and nothing more may be appended.
    fn push(&mut self, line: &[u8]) -> Result<(), StoreError>;

    /// Adds one line that becomes durable with the next [`Journal::push`] at the latest.
    ///
    /// # Errors
    /// As [`Journal::push`].
    fn push_buffered(&mut self, line: &[u8]) -> Result<(), StoreError>;
}

/// Storage for ledger records.
pub trait Store: Send + Sync + fmt::Debug {
    /// The store's location, for messages.
    fn location(&self) -> String;

    /// Ensures that later reads are at least as fresh as this call. A no-op for uncached stores.
    ///
    /// # Errors
    /// [`StoreError`], never `Conflict`.
    fn refresh(&self) -> Result<(), StoreError> {
        Ok(())
    }

    /// Reads records in the order of `names`, with `None` for missing ones. A store may answer from
    /// its last fetch, because writes check versions.
    ///
    /// # Errors
    /// [`StoreError`], never `Conflict`.
    fn read(&self, names: &[Name]) -> Result<Vec<Option<StoredRecord>>, StoreError>;

    /// The names of all records under a prefix (`plan` finds `plan/x` and `plan/y/z`), sorted.
    ///
    /// # Errors
    /// [`StoreError`], never `Conflict`.
    fn names(&self, prefix: &Name) -> Result<Vec<Name>, StoreError>;

    /// Durably writes each record if it has the expected version. Nothing is ever removed. Returns
    /// the new versions in the order of [`Change::puts`].
    ///
    /// # Errors
    /// [`StoreError::Conflict`] if a record has a different version. That record and all later
    /// steps were not written.
    fn write(&self, change: &Change) -> Result<Vec<Version>, StoreError>;

    /// How to tell whether a lock's holder is alive.
    fn liveness(&self) -> Liveness<'_>;

    /// An opaque position in the history of the whole store, such as a commit id. `None` if records
    /// are only versioned individually.
    fn position(&self) -> Option<String> {
        None
    }

    /// Whether the current state descends from an earlier [`Store::position`].
    ///
    /// # Errors
    /// [`StoreError`], never `Conflict`.
    fn descends_from(&self, _earlier: &str) -> Result<bool, StoreError> {
        Ok(true)
    }
}
