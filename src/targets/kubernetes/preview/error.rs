//! Errors from observing a cluster. None contains a request body, and secret values are redacted
//! from all server messages.

use thiserror::Error;

use crate::error_chain;
use crate::target::TargetError;

use crate::document::ids::{Label, ResourceId};
use crate::manifest::object;
use crate::targets::kubernetes::client::{ConnectError, Failure, Permission};

/// Why a cluster could not be observed.
#[derive(Debug, Error)]
pub enum ObserveError {
    /// Connecting failed.
    #[error("there is no connection to the cluster")]
    Connect(#[source] Box<ConnectError>),
    /// The context does not point to the pinned cluster.
    #[error(transparent)]
    OtherCluster(Box<OtherCluster>),
    /// The cluster gave no usable response.
    #[error("the cluster cannot be observed")]
    Failure(#[source] Box<Failure>),
    /// The caller lacks permissions that the plan needs.
    #[error(transparent)]
    Rights(Box<Rights>),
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
    Meant {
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
        object::words(.id)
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
    #[error("observing the cluster was broken off by a fault of this program")]
    BrokenOff,
}

/// The connected cluster is not the pinned one.
#[derive(Debug, Error)]
#[error("context {context:?} is cluster {found}, and target {target} is pinned to {pinned}")]
pub struct OtherCluster {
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
    list(.lacking)
)]
pub struct Rights {
    /// The context.
    pub context: String,
    /// The missing permissions, sorted.
    pub lacking: Vec<Permission>,
}

/// How many permissions a message lists; the rest are counted.
const SHOWN: usize = 5;

fn list(lacking: &[Permission]) -> String {
    let mut words: Vec<String> = lacking.iter().take(SHOWN).map(permission).collect();
    let rest = lacking.len().saturating_sub(SHOWN);
    if rest > 0 {
        words.push(format!("{rest} more"));
    }
    words.join(", ")
}

/// `patch deployments.apps in namespace shop`.
fn permission(one: &Permission) -> String {
    let Permission { verb, kind, namespace, name } = one;
    let mut words = format!("{verb} {}", plural(&kind.plural, &kind.group));
    if !name.is_empty() {
        words.push_str(&format!(" {name}"));
    }
    if kind.namespaced && !namespace.is_empty() {
        words.push_str(&format!(" in namespace {namespace}"));
    }
    words
}

/// `deployments.apps`, or just `pods` for the core group.
pub(super) fn plural(plural: &str, group: &str) -> String {
    if group.is_empty() { plural.to_owned() } else { format!("{plural}.{group}") }
}

impl TargetError for ObserveError {
    fn lines(&self) -> Vec<String> {
        let Self::Several(errors) = self else { return vec![error_chain::line(self)] };
        errors.iter().map(|error| error_chain::line(error)).collect()
    }

    fn is_of_another_target(&self) -> bool {
        match self {
            Self::OtherCluster(_) => true,
            Self::Connect(error) => matches!(**error, ConnectError::Authority { .. }),
            Self::Failure(_)
            | Self::Rights(_)
            | Self::Forbidden { .. }
            | Self::Meant { .. }
            | Self::Operation { .. }
            | Self::Scope { .. }
            | Self::Several(_)
            | Self::BrokenOff => false,
        }
    }

    fn hint(&self) -> &'static str {
        match self {
            Self::OtherCluster(_) => {
                "point the context in countersign.toml at the pinned cluster, or pin the \
                 other one with `countersign init --context`"
            }
            Self::Rights(_) | Self::Forbidden { .. } => {
                "docs/kubernetes.md#rights lists the rights that planning and applying need"
            }
            Self::Scope { .. } => {
                "the target's `namespaces` and `cluster-scoped` in countersign.toml say what may be \
                 changed"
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
            | Self::Meant { .. }
            | Self::Operation { .. }
            | Self::BrokenOff => "",
        }
    }

    fn is_of_the_state(&self) -> bool {
        match self {
            Self::OtherCluster(_) | Self::Operation { .. } | Self::Scope { .. } => true,
            Self::Connect(error) => matches!(**error, ConnectError::Authority { .. }),
            Self::Several(errors) => errors.iter().all(Self::is_of_the_state),
            Self::Failure(_)
            | Self::Rights(_)
            | Self::Forbidden { .. }
            | Self::Meant { .. }
            | Self::BrokenOff => false,
        }
    }

    fn is_of_an_operation(&self) -> bool {
        match self {
            Self::Operation { .. } | Self::Scope { .. } => true,
            Self::Several(errors) => errors.iter().all(Self::is_of_an_operation),
            Self::Connect(_)
            | Self::OtherCluster(_)
            | Self::Failure(_)
            | Self::Rights(_)
            | Self::Forbidden { .. }
            | Self::Meant { .. }
            | Self::BrokenOff => false,
        }
    }
}
