//! Errors of the Git ledger's branch and remote.

use thiserror::Error;

use crate::store::{Name, StoreError};

/// Why a branch is not a valid ledger, or could not be written.
#[derive(Debug, Error)]
pub(super) enum GitLedgerError {
    /// The branch is used for something else.
    #[error("it has no head.json, so it is no ledger; name another branch, or make the ledger")]
    NoLedger,
    /// The ledger would be created among unrelated files.
    #[error("it contains unrelated files, such as {0:?}; use a dedicated branch for the ledger")]
    Occupied(String),
    /// A ledger contains only regular files.
    #[error("{0:?} in it is a symlink or submodule, which no ledger has")]
    NotRegularFile(String),
    /// A record's path is not a regular file.
    #[error("the place of record {0} is taken by something else")]
    Misplaced(Name),
    /// The remote rejected the push.
    #[error("the remote refuses the push: {0}")]
    Refused(String),
    /// The push failed repeatedly.
    #[error("the remote did not take the push, {tries} times: {said}")]
    Busy {
        /// Number of tries.
        tries: u32,
        /// The remote's message.
        said: String,
    },
    /// The project branch that is pushed with the ledger has moved.
    #[error("it is no longer at commit {0}; fetch it, and plan again on top of it")]
    BranchMoved(String),
    /// The push got no response, and reading back did not determine its outcome.
    #[error("{lost}; and afterwards: {after}")]
    ResponseLost {
        /// The error from the push.
        lost: String,
        /// The result of reading back.
        after: String,
    },
    /// The remote rejected the push, or only a duplicate of it, and reading back failed.
    #[error("the remote did not take the push: {said}; and afterwards: {after}")]
    RejectionUnconfirmed {
        /// The remote's message.
        said: String,
        /// The error from reading back.
        after: String,
    },
    /// Timed out waiting for another process's fetch.
    #[error("another process has been fetching into this clone for {0} seconds")]
    FetchLockTimeout(u64),
    /// The system's random number generator failed.
    #[error("the system gives no random bytes")]
    Random,
}

impl GitLedgerError {
    pub(super) fn into_error(self, place: &str) -> StoreError {
        match self {
            Self::Misplaced(name) => StoreError::Damaged(name),
            Self::NoLedger
            | Self::Occupied(_)
            | Self::NotRegularFile(_)
            | Self::Refused(_)
            | Self::Busy { .. }
            | Self::BranchMoved(_)
            | Self::FetchLockTimeout(_)
            | Self::Random => super::unusable(place, self),
            Self::ResponseLost { .. } | Self::RejectionUnconfirmed { .. } => {
                StoreError::Unknown { place: place.to_owned(), source: Box::new(self) }
            }
        }
    }
}
