//! Errors from observing a cluster. None contains a request body, and secret values are redacted
//! from all server messages.

use countersign_core::document::ids::{Label, ResourceId};
use countersign_core::error_chain;
use countersign_gate::observe::TargetError;
use countersign_manifest::object;
use countersign_remote::kubernetes::{ApiError, ConnectError, Permission};
use countersign_target::values::list_some;
use thiserror::Error;

/// Why a cluster could not be observed.
#[derive(Debug, Error)]
pub enum ObserveError {
    /// Connecting failed.
    #[error("there is no connection to the cluster")]
    Connect(#[source] Box<ConnectError>),
    /// The context does not point to the pinned cluster.
    #[error(transparent)]
    OtherCluster(Box<ClusterMismatch>),
    /// The cluster gave no usable response.
    #[error("the cluster cannot be observed")]
    Failure(#[source] Box<ApiError>),
    /// The caller lacks permissions that the plan needs.
    #[error(transparent)]
    Permissions(Box<MissingPermissions>),
    /// A request was forbidden although the access review allowed it or did not cover it.
    #[error("operation {operation}: {request} is forbidden to the user of this context")]
    Forbidden {
        /// The operation.
        operation: Label,
        /// Verb and object.
        request: String,
    },
    /// The server stored a dry run.
    #[error(
        "operation {operation}: {object} was changed, although the cluster was asked for a dry run; look at it, and take its group out of `aggregated` of the target"
    )]
    DryRunIgnored {
        /// The operation.
        operation: Label,
        /// The object's display name.
        object: String,
    },
    /// An operation is not possible in the cluster's current state.
    #[error("operation {operation}: {message}")]
    Operation {
        /// The operation.
        operation: Label,
        /// Why.
        message: String,
    },
    /// An object outside the target's scope.
    #[error(
        "operation {operation}: {} is outside the scope of target {target}",
        object::display_id(.id)
    )]
    Scope {
        /// The operation.
        operation: Label,
        /// The object.
        id: Box<ResourceId>,
        /// The target.
        target: Label,
    },
    /// Errors in several operations.
    #[error("{} operations cannot be carried out", .0.len())]
    Several(Vec<ObserveError>),
    /// A task on the connection's thread panicked. No input should cause this.
    #[error("observing the cluster was broken off by a bug in Countersign")]
    Internal,
}

/// The connected cluster is not the pinned one.
#[derive(Debug, Error)]
#[error("context {context:?} is cluster {found}, and target {target} is pinned to {pinned}")]
pub struct ClusterMismatch {
    /// The context.
    pub context: String,
    /// uid of the cluster that answered.
    pub found: String,
    /// The target.
    pub target: Label,
    /// uid of the cluster that the target is pinned to.
    pub pinned: String,
}

/// Permissions that a plan needs and the caller lacks.
#[derive(Debug, Error)]
#[error(
    "the user of context {context:?} may not {}",
    list_some(.lacking, MAX_LISTED, format_permission)
)]
pub struct MissingPermissions {
    /// The context.
    pub context: String,
    /// The missing permissions, sorted.
    pub lacking: Vec<Permission>,
}

/// How many permissions a message lists; the rest are counted.
const MAX_LISTED: usize = 5;

/// `patch deployments.apps in namespace shop`.
fn format_permission(one: &Permission) -> String {
    let Permission { verb, kind, namespace, name } = one;
    let mut words = format!("{verb} {}", qualified_plural(&kind.plural, &kind.group));
    if !name.is_empty() {
        words.push_str(&format!(" {name}"));
    }
    if kind.namespaced && !namespace.is_empty() {
        words.push_str(&format!(" in namespace {namespace}"));
    }
    words
}

/// `deployments.apps`, or just `pods` for the core group.
pub(super) fn qualified_plural(plural: &str, group: &str) -> String {
    if group.is_empty() { plural.to_owned() } else { format!("{plural}.{group}") }
}

impl TargetError for ObserveError {
    fn lines(&self) -> Vec<String> {
        let Self::Several(errors) = self else { return vec![error_chain::to_line(self)] };
        errors.iter().map(|error| error_chain::to_line(error)).collect()
    }

    fn is_target_mismatch(&self) -> bool {
        if let Self::Connect(error) = self {
            return matches!(**error, ConnectError::Authority { .. });
        }
        matches!(self, Self::OtherCluster(_))
    }

    fn hint(&self) -> &'static str {
        match self {
            Self::OtherCluster(_) => {
                "point the context in countersign.toml at the pinned cluster, or pin the \
                 other one with `countersign init --context`"
            }
            Self::Permissions(_) | Self::Forbidden { .. } => {
                "docs/reference/kubernetes.md#rights lists the rights that planning and applying need"
            }
            Self::Scope { .. } => {
                "to allow that, add the object's namespace to the target's `namespaces` in \
                 countersign.toml, or set `cluster-scoped = true` there if it has none, and merge that first"
            }
            Self::Several(errors) => {
                let hints = errors.iter().map(Self::hint);
                hints.into_iter().find(|hint| !hint.is_empty()).unwrap_or_default()
            }
            Self::Connect(error) if matches!(**error, ConnectError::Authority { .. }) => {
                "if the cluster's authority was renewed, pin the new one with `countersign init \
                 --context`; if not, this is another cluster"
            }
            Self::Connect(_)
            | Self::Failure(_)
            | Self::DryRunIgnored { .. }
            | Self::Operation { .. }
            | Self::Internal => "",
        }
    }

    fn is_state_conflict(&self) -> bool {
        if let Self::Several(errors) = self {
            return errors.iter().all(Self::is_state_conflict);
        }
        self.is_target_mismatch() || self.is_operation_error()
    }

    fn is_operation_error(&self) -> bool {
        if let Self::Several(errors) = self {
            return errors.iter().all(Self::is_operation_error);
        }
        matches!(self, Self::Operation { .. } | Self::Scope { .. })
    }
}
