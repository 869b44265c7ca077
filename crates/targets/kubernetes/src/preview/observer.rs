//! The state that the concurrent requests of one observation share.

use std::sync::Arc;

use countersign_core::document::ids::Label;
use countersign_project::config::KubernetesTarget;
use countersign_project::custody::vault::Vault;
use countersign_remote::kubernetes::{
    ApiError, Cluster, NoResponseError, ObjectRef, ServedKinds, StatusError,
};
use serde_json::Value;

use super::connection::ClusterConnection;
use super::error::ObserveError;

/// Maximum number of requests in flight.
pub(super) const MAX_CONCURRENCY: usize = 16;

/// A cluster connection with its target and vault. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Observer {
    cluster: Cluster,
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    context: String,
    name: Label,
    target: KubernetesTarget,
    vault: Arc<Vault>,
}

impl Observer {
    /// Connects to the target's cluster.
    ///
    /// # Errors
    /// See [`ClusterConnection::cluster`].
    pub fn connect(
        target: &KubernetesTarget,
        connection: &ClusterConnection,
    ) -> Result<Self, ObserveError> {
        let cluster = connection.cluster(target)?.clone();
        let inner = Inner {
            context: connection.context().to_owned(),
            name: connection.target().clone(),
            target: target.clone(),
            vault: Arc::clone(connection.vault()),
        };
        Ok(Self { cluster, inner: Arc::new(inner) })
    }

    /// The connection.
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// The target.
    pub fn target(&self) -> &KubernetesTarget {
        &self.inner.target
    }

    /// The known secret values.
    pub fn vault(&self) -> &Vault {
        &self.inner.vault
    }

    /// Name of the target.
    pub(super) fn name(&self) -> &Label {
        &self.inner.name
    }

    /// Name of the context.
    pub(super) fn context(&self) -> &str {
        &self.inner.context
    }

    /// Runs `work` to completion on the connection's thread.
    pub(super) fn run<T, F>(&self, work: impl FnOnce(Self) -> F) -> Result<T, ObserveError>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, ObserveError>> + Send + 'static,
    {
        self.cluster.run(work(self.clone())).ok_or(ObserveError::Internal)?
    }

    /// The kinds that the cluster serves.
    pub(super) async fn kinds(&self) -> Result<Arc<ServedKinds>, ObserveError> {
        self.cluster.kinds().await.map_err(|failure| self.redact_error(failure))
    }

    /// Reads one live object.
    pub(super) async fn read(&self, place: &ObjectRef) -> Result<Option<Value>, ObserveError> {
        self.cluster.get(place).await.map_err(|failure| self.redact_error(failure))
    }

    /// Converts a failed request into an error, with secrets redacted.
    pub(super) fn redact_error(&self, failure: ApiError) -> ObserveError {
        let failure = match failure {
            ApiError::Refused(refused) => {
                let message = self.vault().redact(&refused.message);
                let refused = StatusError { message, causes: Vec::new(), ..*refused };
                ApiError::Refused(Box::new(refused))
            }
            ApiError::Unanswered(unanswered) => {
                let message = self.vault().redact(&unanswered.message);
                ApiError::Unanswered(Box::new(NoResponseError { message, ..*unanswered }))
            }
        };
        ObserveError::Failure(Box::new(failure))
    }
}
