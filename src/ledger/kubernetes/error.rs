//! Errors of the Kubernetes ledger.

use std::time::Duration;

use thiserror::Error;

use super::Ended;
use crate::ledger::store::Name;
use crate::targets::kubernetes::client::{ConnectError, Failure, Reason};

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
    Failed(Failure),
    /// The caller may not do this.
    #[error(
        "the user of the context lacks a right; the Role of a ledger is in its namespace {namespace}, and gone with it if that was deleted"
    )]
    Forbidden {
        /// The namespace.
        namespace: String,
        /// The request.
        source: Failure,
    },
    /// The cluster rejected the request, for example in admission control.
    #[error("the cluster does not take it, and says: {says}")]
    Denied {
        /// The server's message.
        says: String,
        /// The request.
        source: Failure,
    },
    /// The request timed out.
    #[error("nothing came within {:.1} s", .0.as_secs_f32())]
    Overdue(Duration),
    /// An internal error aborted the request.
    #[error("a request was broken off")]
    Broken,
    /// The caller lacks permissions that every apply needs.
    #[error(
        "the user of the context may not {lacking} in namespace {namespace}; docs/ledgers.md#a-namespace-of-a-cluster has the Role that a ledger needs"
    )]
    Rights {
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
    NoText(Name),
    /// A record's name cannot be turned into an object name.
    #[error("no object can have the name of the record {0}")]
    Unnameable(Name),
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
    pub(super) fn of(ended: Ended, namespace: &str) -> Self {
        let failure = match ended {
            Ended::Overdue(time) => return Self::Overdue(time),
            Ended::Failed(failure) => failure,
        };
        let says = match &failure {
            Failure::Refused(refused) => match refused.reason {
                Reason::Forbidden => {
                    return Self::Forbidden { namespace: namespace.to_owned(), source: failure };
                }
                // Ledger requests contain no secrets, so the response cannot quote any.
                Reason::Denied | Reason::Invalid | Reason::NamespaceEnding | Reason::Other => {
                    refused.message.clone()
                }
                Reason::Conflict(_)
                | Reason::Changed
                | Reason::OtherObject
                | Reason::Exists
                | Reason::Absent
                | Reason::NamespaceAbsent
                | Reason::KindAbsent
                | Reason::Immutable(_)
                | Reason::Malformed
                | Reason::NoDryRun
                | Reason::Unauthorized
                | Reason::Busy
                | Reason::Expired => String::new(),
            },
            Failure::Unanswered(_) => String::new(),
        };
        match says.is_empty() {
            true => Self::Failed(failure),
            false => Self::Denied { says, source: failure },
        }
    }
}
