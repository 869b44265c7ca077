//! A ledger in a Kubernetes namespace. Each record is an object, written under a precondition that
//! the API server checks: the object is absent, or has the uid and version that were read. So one
//! of two concurrent writers gets a conflict, even across machines.
//!
//! ```text
//! ConfigMap head                          records, by name; `/` is written as `.`
//!           plan.<digest>
//!           part.<digest>                 parts of records too large for one object
//!           probe.<random>                left by `prepare`
//! Lease     lock.<environment>.<target>   locks; `kubectl get leases` shows holder and renewal
//! ```
//!
//! # Source of truth
//!
//! A record's bytes are in a ConfigMap's `data` or a Lease's annotation. A Lease's `spec` is only
//! informational, and labels are only for listing. An annotation holds the record name, and an
//! object whose annotation names a different record is invalid.
//!
//! # Required permissions
//!
//! `get`, `list`, `create` and `update` on ConfigMaps and Leases in the namespace, and `get` on
//! namespace `kube-system`, whose uid identifies the cluster. Nothing is ever deleted. Restrict
//! write access to the ledger's users: anyone who can write records controls what counts as spent.

mod error;
mod create;
mod codec;
mod chunks;
mod write;

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use countersign_ledger::store::{Change, Name, StoreError, Version};
use serde_json::Value;
use tokio::time::{Instant, timeout_at};

use super::compare_and_swap::{
    self, CasConnection, CasStore, CompareAndSwap as _, Failure, FailureKind, SelfTestReport,
    run_blocking,
};
use crate::kubernetes::{
    self as remote, Cluster, ClusterConfig, ObjectRequest, StatusReason, Writer,
};

pub use error::NamespaceError;

/// The location and timeouts of a Kubernetes ledger. Everything except the connection settings
/// comes from the trusted configuration.
#[derive(Clone, Debug)]
pub struct Location {
    /// How to reach the cluster. Its timeout limits each read or write of a record.
    pub access: ClusterConfig,
    /// uid of namespace `kube-system`.
    pub cluster: String,
    /// `sha256:` digest of the public key of the cluster's certificate authority.
    pub ca: String,
    /// The namespace.
    pub namespace: String,
    /// How long a lock outlives its holder.
    pub lease: Duration,
}

impl Location {
    /// The location for messages, independent of local context names.
    pub fn describe(&self) -> String {
        format!("namespace {} of cluster {}", self.namespace, self.cluster)
    }
}

/// A store in a Kubernetes namespace.
pub type NamespaceStore = CasStore<NamespaceConnection>;

/// A connection to the ledger's namespace.
pub struct NamespaceConnection {
    cluster: Cluster,
    namespace: String,
    location: String,
    timeout: Duration,
}

impl NamespaceStore {
    /// Connects to the cluster and verifies its identity.
    ///
    /// # Errors
    /// [`StoreError::Unusable`] with [`NamespaceError`].
    pub fn open(location: &Location) -> Result<Self, StoreError> {
        let Location { access, cluster: pinned, ca, namespace, lease } = location;
        let place = location.describe();
        let unusable = |error: NamespaceError| StoreError::Unusable {
            place: place.clone(),
            source: Box::new(error),
        };
        let patience = access.timeout;
        // Leave time for reading back the result of a request.
        let access = ClusterConfig { timeout: patience / 3, ..access.clone() };
        let cluster = Cluster::connect(&access, Some(ca))
            .map_err(|error| unusable(NamespaceError::Connect(error)))?
            .with_retry_timeout(patience / 2);
        let asked = cluster.clone();
        let identity = cluster.run(async move {
            let end = Instant::now() + patience;
            with_deadline(end, async { asked.identity().await }).await
        });
        let identity = identity.ok_or_else(|| unusable(NamespaceError::Aborted))?;
        let found =
            identity.map_err(|error| unusable(NamespaceError::from_request(error, namespace)))?.uid;
        if found != *pinned {
            let (context, pinned) = (access.context, pinned.clone());
            return Err(unusable(NamespaceError::Cluster { context, found, pinned }));
        }
        let open = NamespaceConnection {
            cluster,
            namespace: namespace.clone(),
            location: place,
            timeout: patience,
        };
        let open = Arc::new(open);
        Ok(Self { connection: open, lease: *lease })
    }

    /// Creates the namespace if needed, and tests that the cluster enforces preconditions with two
    /// pairs of conflicting writes to a new record. `random` is 128 fresh random bits.
    ///
    /// # Errors
    /// [`StoreError::Unusable`] with [`NamespaceError`], or with [`super::SelfTestError`] if the
    /// cluster fails the test.
    pub fn prepare(&self, random: [u8; 16]) -> Result<SelfTestReport, StoreError> {
        run_blocking(self, |open| async move { create::prepare_namespace(&open, random).await })
    }
}

/// Waits for a response until `end`.
async fn with_deadline<T>(
    end: Instant,
    request: impl Future<Output = Result<T, remote::ApiError>>,
) -> Result<T, ApiCallError> {
    let start = Instant::now();
    match timeout_at(end, request).await {
        Ok(answer) => answer.map_err(ApiCallError::Failed),
        Err(_) => Err(ApiCallError::Timeout(start.elapsed())),
    }
}

/// A request that failed or timed out.
enum ApiCallError {
    Failed(remote::ApiError),
    /// Timed out after this long.
    Timeout(Duration),
}

impl ApiCallError {
    /// The server's rejection, if there was one.
    fn refusal(&self) -> Option<&remote::StatusError> {
        if let Self::Failed(remote::ApiError::Refused(refused)) = self {
            Some(refused)
        } else {
            None
        }
    }
}

impl NamespaceConnection {
    /// Sends a write. The connection enforces `end` itself, so that it can report when a request
    /// was never sent.
    async fn commit(&self, call: ObjectRequest, end: Instant) -> Result<Value, ApiCallError> {
        let left = end.saturating_duration_since(Instant::now());
        let writer = Writer::of(&self.cluster.clone().with_retry_timeout(left));
        writer.commit(call).await.map(|answer| answer.object).map_err(ApiCallError::Failed)
    }

    /// Classifies a failed request by its effect on the record.
    fn classify_failure(&self, ended: ApiCallError) -> Failure {
        let fate = match &ended {
            ApiCallError::Timeout(_) => FailureKind::NoResponse,
            ApiCallError::Failed(remote::ApiError::Unanswered(failed)) if failed.unsent => {
                FailureKind::Unsent
            }
            ApiCallError::Failed(remote::ApiError::Unanswered(_)) => FailureKind::NoResponse,
            ApiCallError::Failed(remote::ApiError::Refused(refused)) => match refused.reason {
                StatusReason::Exists | StatusReason::Changed | StatusReason::OtherObject => {
                    FailureKind::PreconditionFailed
                }
                StatusReason::Absent => FailureKind::RecordNotFound,
                StatusReason::NamespaceAbsent => FailureKind::StoreNotFound,
                // The server did not process it.
                StatusReason::Busy => FailureKind::Unsent,
                StatusReason::Conflict(_)
                | StatusReason::NamespaceEnding
                | StatusReason::KindAbsent
                | StatusReason::Immutable(_)
                | StatusReason::Invalid
                | StatusReason::Malformed
                | StatusReason::NoDryRun
                | StatusReason::Forbidden
                | StatusReason::Denied
                | StatusReason::Unauthorized
                | StatusReason::Expired
                | StatusReason::Other => FailureKind::Refused,
            },
        };
        Failure {
            retry_after: ended.refusal().and_then(|refused| refused.retry_after),
            ..Failure::new(fate, NamespaceError::from_request(ended, &self.namespace))
        }
    }
}

impl CasConnection for NamespaceConnection {
    fn run<T: Send + 'static>(&self, task: impl Future<Output = T> + Send + 'static) -> Option<T> {
        self.cluster.run(task)
    }

    fn aborted_error(&self) -> compare_and_swap::BackendError {
        NamespaceError::Aborted.into()
    }

    async fn list(&self, prefix: &Name) -> Result<Vec<Name>, StoreError> {
        let kind = codec::kind(prefix);
        let selector = codec::selector(prefix);
        let listed = self.cluster.list_metadata(&kind, &self.namespace, &selector);
        let listed = with_deadline(Instant::now() + self.timeout, listed).await;
        let listed = listed.map_err(|ended| self.to_store_error(self.classify_failure(ended)))?;
        let beneath = format!("{}/", prefix.as_str());
        let mut names = Vec::new();
        for found in &listed {
            let name = codec::record_name(found).filter(|name| name.as_str().starts_with(&beneath));
            names.push(name.ok_or_else(|| StoreError::Damaged(prefix.clone()))?);
        }
        names.sort();
        Ok(names)
    }

    async fn write_change(&self, change: Change) -> Result<Vec<Version>, StoreError> {
        chunks::write(self, change).await
    }
}
