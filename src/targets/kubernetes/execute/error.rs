//! Why an object was not written as planned, and whether it was modified. Secret values are already
//! redacted from all server messages.

use thiserror::Error;

use crate::targets::kubernetes::preview::ObserveError;

/// Why an object was not written as planned.
#[derive(Debug, Error)]
pub enum WriteError {
    /// The ledger record is for a different change.
    #[error("the change is not the one that was recorded")]
    Unrecorded,
    /// The request could not be built.
    #[error("nothing was sent: {0}")]
    Unmade(String),
    /// The read or dry run just before the write failed.
    #[error("nothing was sent: {0}")]
    Unseen(String),
    /// The dry run just before the write differs from the plan.
    #[error("nothing was sent: the dry run now gives another result than was planned, at {0}")]
    PreviewChanged(String),
    /// The result would exceed the approved risk.
    #[error("nothing was sent: the cluster would make more of it than was approved: {0}")]
    Worse(String),
    /// The field manager conflicts differ from the planned ones.
    #[error("nothing was sent: {0}")]
    Taken(String),
    /// The cluster rejected the write.
    #[error("the cluster refused the write: {0}")]
    Refused(String),
    /// The request never arrived, or the server dropped it.
    #[error("the request had no effect: {0}")]
    Lost(String),
    /// It was written and then reverted.
    #[error("it was written, and somebody has undone it since")]
    Undone,
    /// It was written, and the result is not what was planned.
    #[error("it was written, and the result differs from the plan at {0}")]
    Differs(String),
    /// It was written, and the result exceeds the approved risk.
    #[error("it was written, and the cluster made more of it than was approved: {0}")]
    Grown(String),
    /// It was written, but the result could not be checked.
    #[error("it was written, and the result cannot be compared with the plan: {0}")]
    Unread(String),
    /// Whether it was written is not known.
    #[error("whether it was written is not known: {0}")]
    Unknown(String),
    /// A replacement deleted the object but did not recreate it.
    #[error("it was deleted, and not created again: {0}")]
    Halved(String),
    /// An internal error.
    #[error(
        "it was broken off by a fault of this program, and whether it was written is not known"
    )]
    Broken,
}

/// Whether a failed write modified the object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Touched {
    No,
    Yes,
    Unknown,
}

impl WriteError {
    pub(super) fn touched(&self) -> Touched {
        match self {
            Self::Unrecorded
            | Self::Unmade(_)
            | Self::Unseen(_)
            | Self::PreviewChanged(_)
            | Self::Worse(_)
            | Self::Taken(_)
            | Self::Refused(_)
            | Self::Lost(_) => Touched::No,
            Self::Undone
            | Self::Differs(_)
            | Self::Grown(_)
            | Self::Unread(_)
            | Self::Halved(_) => Touched::Yes,
            Self::Unknown(_) | Self::Broken => Touched::Unknown,
        }
    }
}

/// Why a cluster cannot be used at all.
#[derive(Debug, Error)]
pub enum ClusterError {
    /// It is unreachable, or is not the pinned cluster.
    #[error(transparent)]
    Unreached(Box<ObserveError>),
    /// It rejected a request.
    #[error("{0}")]
    Refused(String),
    /// It gave no usable response.
    #[error("{0}")]
    Unanswered(String),
    /// It does not serve a kind that the plan uses.
    #[error("it does not serve {kind} of {api_version}")]
    Unserved {
        /// The kind.
        kind: String,
        /// Its group and version.
        api_version: String,
    },
    /// The plan cannot be executed on a cluster.
    #[error("{0}")]
    Plan(String),
    /// A task on the connection's thread panicked. No input should cause this.
    #[error("it was broken off by a fault of this program")]
    Broken,
}
