//! Why an object was not written as planned, and whether it was modified. Secret values are already
//! redacted from all server messages.

use thiserror::Error;

use crate::preview::ObserveError;

/// Why an object was not written as planned.
#[derive(Debug, Error)]
pub enum WriteError {
    /// The ledger record is for a different change.
    #[error("the change is not the one that was recorded")]
    Unrecorded,
    /// The request could not be built.
    #[error("nothing was sent: {0}")]
    RequestNotBuilt(String),
    /// The read or dry run just before the write failed.
    #[error("nothing was sent: {0}")]
    PreflightFailed(String),
    /// The dry run just before the write differs from the plan.
    #[error("nothing was sent: the dry run now gives another result than was planned, at {0}")]
    PreviewChanged(String),
    /// The result would exceed the approved risk.
    #[error("nothing was sent: the cluster would make more of it than was approved: {0}")]
    PreviewExceedsPlan(String),
    /// The field manager conflicts differ from the planned ones.
    #[error("nothing was sent: {0}")]
    ConflictsChanged(String),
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
    ResultDiffers(String),
    /// It was written, and the result exceeds the approved risk.
    #[error("it was written, and the cluster made more of it than was approved: {0}")]
    ResultExceedsPlan(String),
    /// It was written, but the result could not be checked.
    #[error("it was written, and the result cannot be compared with the plan: {0}")]
    ResultUnverified(String),
    /// Whether it was written is not known.
    #[error("whether it was written is not known: {0}")]
    Unknown(String),
    /// A replacement deleted the object but did not recreate it.
    #[error("it was deleted, and not created again: {0}")]
    DeletedNotRecreated(String),
    /// An internal error.
    #[error("it was broken off by a bug in Countersign, and whether it was written is not known")]
    Internal,
}

/// Whether a failed write modified the object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SideEffect {
    No,
    Yes,
    Unknown,
}

impl WriteError {
    pub(super) fn side_effect(&self) -> SideEffect {
        match self {
            Self::Unrecorded
            | Self::RequestNotBuilt(_)
            | Self::PreflightFailed(_)
            | Self::PreviewChanged(_)
            | Self::PreviewExceedsPlan(_)
            | Self::ConflictsChanged(_)
            | Self::Refused(_)
            | Self::Lost(_) => SideEffect::No,
            Self::Undone
            | Self::ResultDiffers(_)
            | Self::ResultExceedsPlan(_)
            | Self::ResultUnverified(_)
            | Self::DeletedNotRecreated(_) => SideEffect::Yes,
            Self::Unknown(_) | Self::Internal => SideEffect::Unknown,
        }
    }
}

/// Why a cluster cannot be used at all.
#[derive(Debug, Error)]
pub enum ClusterError {
    /// It is unreachable, or is not the pinned cluster.
    #[error(transparent)]
    Connect(Box<ObserveError>),
    /// It rejected a request.
    #[error("{0}")]
    Refused(String),
    /// It gave no usable response.
    #[error("{0}")]
    Unanswered(String),
    /// It does not serve a kind that the plan uses.
    #[error("it does not serve {kind} of {api_version}")]
    KindNotServed {
        /// The kind.
        kind: String,
        /// Its group and version.
        api_version: String,
    },
    /// The plan cannot be executed on a cluster.
    #[error("{0}")]
    Plan(String),
    /// A task on the connection's thread panicked. No input should cause this.
    #[error("it was broken off by a bug in Countersign")]
    Internal,
}
