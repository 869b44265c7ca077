//! Errors of the Kubernetes ledger.

use std::time::Duration;

use countersign_ledger::store::Name;
use thiserror::Error;

use super::ApiCallError;
use crate::kubernetes::{ApiError, ConnectError, StatusReason};

/// Why a namespace cannot be used as a ledger.
#[derive(Debug, Error)]
pub enum NamespaceError {
    /// Connecting to the pinned cluster failed.
    #[error(transparent)]
    Connect(ConnectError),
    /// The context points to a different cluster.
    #[error("context {context:?} leads to cluster {found}, and the ledger is in cluster {pinned}")]
    Cluster {
        /// The context.
        context: String,
        /// The cluster it points to.
        found: String,
        /// The pinned cluster.
        pinned: String,
    },
    /// The request failed.
    #[error(transparent)]
    Failed(ApiError),
    /// The caller may not do this.
    #[error(
        "the user of the context lacks a right; the Role of a ledger is in its namespace {namespace}, and gone with it if that was deleted"
    )]
    Forbidden {
        /// The namespace.
        namespace: String,
        /// The request.
        source: ApiError,
    },
    /// The cluster rejected the request, for example in admission control.
    #[error("the cluster does not take it, and says: {says}")]
    Denied {
        /// The server's message.
        says: String,
        /// The request.
        source: ApiError,
    },
    /// The request timed out.
    #[error("nothing came within {:.1} s", .0.as_secs_f32())]
    Timeout(Duration),
    /// An internal error aborted the request.
    #[error("a request was broken off")]
    Aborted,
    /// The caller lacks permissions that every apply needs.
    #[error(
        "the user of the context may not {lacking} in namespace {namespace}; docs/reference/ledgers.md#a-namespace-of-a-cluster has the Role that a ledger needs"
    )]
    MissingPermissions {
        /// Verbs and resources.
        lacking: String,
        /// The namespace.
        namespace: String,
    },
    /// The namespace does not exist, and the caller may not create it.
    #[error(
        "there is no namespace {0}, and the context's user may not create it; ask an administrator to run `kubectl create namespace {0}`"
    )]
    Absent(String),
    /// The ledger's objects were restored from a backup.
    #[error(
        "the ledger in namespace {0} was restored from a backup: what was spent since then counts as unspent there; delete its ConfigMaps and Leases, make a new ledger, and revoke approvals that are still open"
    )]
    Restored(String),
    /// A record exceeds the size limit.
    #[error("{object} is larger than {most} bytes, the most that it may have")]
    TooLarge {
        /// The object.
        object: String,
        /// The limit, in bytes.
        most: usize,
    },
    /// A record is not valid UTF-8.
    #[error("the record {0} is no text")]
    NotUtf8(Name),
    /// A record's name cannot be turned into an object name.
    #[error("no object can have the name of the record {0}")]
    InvalidName(Name),
    /// The API server gave no uid or version.
    #[error("the cluster tells no version of {0}")]
    Unversioned(String),
    /// The object with a record's name is invalid or incomplete.
    #[error("{object} is not the record {record}: {what}")]
    Damaged {
        /// The object.
        object: String,
        /// The record.
        record: Name,
        /// What is wrong with it.
        what: &'static str,
    },
}

impl NamespaceError {
    pub(super) fn from_request(ended: ApiCallError, namespace: &str) -> Self {
        let failure = match ended {
            ApiCallError::Timeout(time) => return Self::Timeout(time),
            ApiCallError::Failed(failure) => failure,
        };
        let says = match &failure {
            ApiError::Refused(refused) => match refused.reason {
                StatusReason::Forbidden => {
                    return Self::Forbidden { namespace: namespace.to_owned(), source: failure };
                }
                // Ledger requests contain no secrets, so the response cannot quote any.
                StatusReason::Denied
                | StatusReason::Invalid
                | StatusReason::NamespaceEnding
                | StatusReason::Other => refused.message.clone(),
                StatusReason::Conflict(_)
                | StatusReason::Changed
                | StatusReason::OtherObject
                | StatusReason::Exists
                | StatusReason::Absent
                | StatusReason::NamespaceAbsent
                | StatusReason::KindAbsent
                | StatusReason::Immutable(_)
                | StatusReason::Malformed
                | StatusReason::NoDryRun
                | StatusReason::Unauthorized
                | StatusReason::Busy
                | StatusReason::Expired => String::new(),
            },
            ApiError::Unanswered(_) => String::new(),
        };
        match says.is_empty() {
            true => Self::Failed(failure),
            false => Self::Denied { says, source: failure },
        }
    }
}
