//! Shared logic for stores that write one record at a time under a server-side precondition: the
//! record is absent, or still has the version that was read. Each implements [`CompareAndSwap`].

mod store;
mod self_test;
mod write;

use std::future::Future;
use std::time::Duration;

use tokio::time::Instant;

use super::store::{Found, Name, Put, StoreError, Version};

pub(super) use self_test::prove;
pub use self_test::{Proof, ProofError};
pub(super) use store::{Connected, Kept, await_on};
pub(super) use write::write;

/// Maximum number of requests in flight.
pub(super) const SIDE_BY_SIDE: usize = 16;
/// Delays between retries of a request.
pub(super) const PAUSES: [Duration; 5] = [
    Duration::from_millis(50),
    Duration::from_millis(100),
    Duration::from_millis(200),
    Duration::from_millis(400),
    Duration::from_millis(800),
];

/// A store-specific error.
pub(super) type Reason = Box<dyn std::error::Error + Send + Sync>;

/// How a request failed, and so whether it may have taken effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    /// The record does not exist.
    Absent,
    /// The record was not in the expected state, or was written concurrently.
    Lapsed,
    /// No effect: the store does not exist.
    Missing,
    /// No effect, and retrying will not help.
    Refused,
    /// The request was never sent.
    Unsent,
    /// The store reported an internal error.
    Failed,
    /// Sent without a response: it may have taken effect, or still may.
    Silent,
}

/// A failed request.
#[derive(Debug)]
pub(super) struct Failure {
    pub(super) fate: Fate,
    pub(super) error: Reason,
    /// How long the store asks the client to wait before retrying.
    pub(super) wait: Option<Duration>,
}

impl Failure {
    pub(super) fn new(fate: Fate, error: impl Into<Reason>) -> Self {
        Self { fate, error: error.into(), wait: None }
    }
}

/// A store that supports conditional writes of single records.
pub(super) trait Conditional: Send + Sync {
    /// The kind of store, for messages: `a bucket`.
    const WHAT: &'static str;
    /// Delays between retries of a write.
    const PAUSES: &'static [Duration] = &PAUSES;

    /// The store's location, for messages.
    fn place(&self) -> &str;

    /// Time limit for reading or writing a record, including retries.
    fn patience(&self) -> Duration;

    /// A record's location, for messages.
    fn shown(&self, name: &Name) -> String;

    /// Checks that the store can hold this record, regardless of its current state.
    fn check(&self, put: &Put) -> Result<(), Reason>;

    /// Sends a write once and waits for the response until `end`. Returns `None` if the write
    /// succeeded but the response lacks the new version.
    fn send(
        &self,
        put: &Put,
        end: Instant,
    ) -> impl Future<Output = Result<Option<Version>, Failure>> + Send;

    /// The error for a response without a version.
    fn unversioned(&self, name: &Name) -> Reason;

    /// Reads the current state of a record, retrying transient failures until `end`.
    fn look(
        &self,
        name: &Name,
        end: Instant,
    ) -> impl Future<Output = Result<Option<Found>, Failure>> + Send;

    /// Removes the self-test's probe record. Returns whether it was removed.
    fn remove(&self, name: &Name, end: Instant) -> impl Future<Output = bool> + Send;

    /// Time limit for one request, short enough to leave time for reading back its result.
    fn attempt(&self) -> Duration {
        self.patience() / 3
    }

    /// Wraps an error in [`StoreError::Unusable`].
    fn unusable(&self, source: Reason) -> StoreError {
        StoreError::Unusable { place: self.place().to_owned(), source }
    }

    /// The error for a request that is known to have had no effect.
    fn undone(&self, failure: Failure) -> StoreError {
        match failure.fate {
            Fate::Missing => StoreError::Missing(self.place().to_owned()),
            Fate::Absent
            | Fate::Lapsed
            | Fate::Refused
            | Fate::Unsent
            | Fate::Failed
            | Fate::Silent => self.unusable(failure.error),
        }
    }
}
