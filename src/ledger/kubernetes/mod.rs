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

use serde_json::Value;
use tokio::time::{Instant, timeout_at};

use super::compare_and_swap::{
    self, Conditional as _, Connected, Failure, Fate, Kept, Proof, await_on,
};
use super::store::{Change, Name, StoreError, Version};
use crate::targets::kubernetes::client as remote;
use crate::targets::kubernetes::client::{Access, Call, Cluster, Reason, Writer};

pub use error::NamespaceError;

/// The location and timeouts of a Kubernetes ledger. Everything except the connection settings
/// comes from the trusted configuration.
#[derive(Clone, Debug)]
pub struct Location {
    /// How to reach the cluster. Its timeout limits each read or write of a record.
    pub access: Access,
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
    pub fn place(&self) -> String {
        format!("namespace {} of cluster {}", self.namespace, self.cluster)
    }
}

/// A store in a Kubernetes namespace.
pub type Namespace = Kept<Open>;

/// A connection to the ledger's namespace.
pub struct Open {
    cluster: Cluster,
    namespace: String,
    place: String,
    patience: Duration,
}

impl Namespace {
    /// Connects to the cluster and verifies its identity.
    ///
    /// # Errors
    /// [`StoreError::Unusable`] with [`NamespaceError`].
    pub fn open(location: &Location) -> Result<Self, StoreError> {
        let Location { access, cluster: pinned, ca, namespace, lease } = location;
        let place = location.place();
        let unusable = |error: NamespaceError| StoreError::Unusable {
            place: place.clone(),
            source: Box::new(error),
        };
        let patience = access.patience;
        // Leave time for reading back the result of a request.
        let access = Access { patience: patience / 3, ..access.clone() };
        let cluster = Cluster::connect(&access, Some(ca))
            .map_err(|error| unusable(NamespaceError::Connect(error)))?
            .giving_up_after(patience / 2);
        let asked = cluster.clone();
        let identity = cluster.run(async move {
            let end = Instant::now() + patience;
            within(end, async { asked.identity().await }).await
        });
        let identity = identity.ok_or_else(|| unusable(NamespaceError::Broken))?;
        let found = identity.map_err(|error| unusable(NamespaceError::of(error, namespace)))?.uid;
        if found != *pinned {
            let (context, pinned) = (access.context, pinned.clone());
            return Err(unusable(NamespaceError::Cluster { context, found, pinned }));
        }
        let open = Open { cluster, namespace: namespace.clone(), place, patience };
        let open = Arc::new(open);
        Ok(Self { open, lease: *lease })
    }

    /// Creates the namespace if needed, and tests that the cluster enforces preconditions with two
    /// pairs of conflicting writes to a new record. `random` is 128 fresh random bits.
    ///
    /// # Errors
    /// [`StoreError::Unusable`] with [`NamespaceError`], or with [`super::SelfTestError`] if the
    /// cluster fails the test.
    pub fn make(&self, random: [u8; 16]) -> Result<Proof, StoreError> {
        await_on(self, |open| async move { create::make(&open, random).await })
    }
}

/// Waits for a response until `end`.
async fn within<T>(
    end: Instant,
    request: impl Future<Output = Result<T, remote::Failure>>,
) -> Result<T, Ended> {
    let start = Instant::now();
    match timeout_at(end, request).await {
        Ok(answer) => answer.map_err(Ended::Failed),
        Err(_) => Err(Ended::Overdue(start.elapsed())),
    }
}

/// A request that failed or timed out.
enum Ended {
    Failed(remote::Failure),
    /// Timed out after this long.
    Overdue(Duration),
}

impl Open {
    /// Sends a write. The connection enforces `end` itself, so that it can report when a request
    /// was never sent.
    async fn commit(&self, call: Call, end: Instant) -> Result<Value, Ended> {
        let left = end.saturating_duration_since(Instant::now());
        let writer = Writer::of(&self.cluster.clone().giving_up_after(left));
        writer.commit(call).await.map(|answer| answer.object).map_err(Ended::Failed)
    }

    /// Classifies a failed request by its effect on the record.
    fn failure(&self, ended: Ended) -> Failure {
        let fate = match &ended {
            Ended::Overdue(_) => Fate::Silent,
            Ended::Failed(remote::Failure::Unanswered(failed)) if failed.unsent => Fate::Unsent,
            Ended::Failed(remote::Failure::Unanswered(_)) => Fate::Silent,
            Ended::Failed(remote::Failure::Refused(refused)) => match refused.reason {
                Reason::Exists | Reason::Changed | Reason::OtherObject => Fate::Lapsed,
                Reason::Absent => Fate::Absent,
                Reason::NamespaceAbsent => Fate::Missing,
                // The server did not process it.
                Reason::Busy => Fate::Unsent,
                Reason::Conflict(_)
                | Reason::NamespaceEnding
                | Reason::KindAbsent
                | Reason::Immutable(_)
                | Reason::Invalid
                | Reason::Malformed
                | Reason::NoDryRun
                | Reason::Forbidden
                | Reason::Denied
                | Reason::Unauthorized
                | Reason::Expired
                | Reason::Other => Fate::Refused,
            },
        };
        let wait = match &ended {
            Ended::Failed(remote::Failure::Refused(refused)) => refused.retry_after,
            Ended::Failed(remote::Failure::Unanswered(_)) | Ended::Overdue(_) => None,
        };
        Failure { wait, ..Failure::new(fate, NamespaceError::of(ended, &self.namespace)) }
    }
}

impl Connected for Open {
    fn run<T: Send + 'static>(&self, task: impl Future<Output = T> + Send + 'static) -> Option<T> {
        self.cluster.run(task)
    }

    fn broken(&self) -> compare_and_swap::Reason {
        NamespaceError::Broken.into()
    }

    async fn list(&self, prefix: &Name) -> Result<Vec<Name>, StoreError> {
        let kind = codec::kind(prefix);
        let selector = codec::selector(prefix);
        let listed = self.cluster.list_metadata(&kind, &self.namespace, &selector);
        let listed = within(Instant::now() + self.patience, listed).await;
        let listed = listed.map_err(|ended| self.undone(self.failure(ended)))?;
        let beneath = format!("{}/", prefix.as_str());
        let mut names = Vec::new();
        for found in &listed {
            let name = codec::named(found).filter(|name| name.as_str().starts_with(&beneath));
            names.push(name.ok_or_else(|| StoreError::Damaged(prefix.clone()))?);
        }
        names.sort();
        Ok(names)
    }

    async fn change(&self, change: Change) -> Result<Vec<Version>, StoreError> {
        chunks::write(self, change).await
    }
}
