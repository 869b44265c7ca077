//! Errors from applying a plan to a stack. Secrets are redacted from all AWS messages.

use std::time::Duration;

use thiserror::Error;

use crate::client::AwsError;
use crate::preview::ObserveError;

/// Why a stack did not reach the planned state.
#[derive(Debug, Error)]
pub enum StackError {
    /// The account is unreachable or is not the pinned one.
    #[error(transparent)]
    Connect(Box<ObserveError>),
    /// A request to CloudFormation failed.
    #[error("the service cannot be asked")]
    Request(#[source] AwsError),
    /// No change set was kept when the target was observed again.
    #[error("nothing was sent: there is no change set")]
    NoChangeSet,
    /// The ledger recorded a different change set.
    #[error("nothing was sent: the change set is not the one that was recorded")]
    Unrecorded,
    /// CloudFormation rejected the request.
    #[error("the service refused, and nothing was changed")]
    Refused(#[source] AwsError),
    /// The operation may or may not have started.
    #[error("the operation may or may not have started")]
    Unknown(#[source] AwsError),
    /// The operation is still running after the plan's timeout.
    #[error("it is {status} after {} seconds, and goes on", .after.as_secs())]
    Timeout {
        /// Its status.
        status: String,
        /// How long it was watched.
        after: Duration,
    },
    /// Countersign stopped watching, for example after an interrupt. The operation continues.
    #[error("it is {0}, and goes on without being followed")]
    StillRunning(String),
    /// A resource failed, and CloudFormation rolled everything back.
    #[error("{0}; the service rolled everything back")]
    RolledBack(String),
    /// A resource failed, and not everything was rolled back.
    #[error("{reason}; the stack is {status}")]
    Failed {
        /// The resource that failed first, and why.
        reason: String,
        /// Status of the stack.
        status: String,
    },
}

impl StackError {
    /// Whether an operation may have started.
    pub(super) fn may_have_started(&self) -> bool {
        match self {
            Self::Unknown(_)
            | Self::Timeout { .. }
            | Self::StillRunning(_)
            | Self::RolledBack(_)
            | Self::Failed { .. } => true,
            Self::Connect(_)
            | Self::Request(_)
            | Self::NoChangeSet
            | Self::Unrecorded
            | Self::Refused(_) => false,
        }
    }
}
