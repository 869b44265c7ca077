//! A lazily opened connection to the cluster that a target is pinned to.

use std::sync::{Arc, OnceLock};

use countersign_core::document::ids::Label;
use countersign_project::config::KubernetesTarget;
use countersign_project::custody::vault::Vault;
use countersign_remote::kubernetes::{Cluster, ClusterConfig, StatusReason};

use super::error::{ClusterMismatch, MissingPermissions, ObserveError};

/// The connection to a target's cluster, with the vault that masks its secrets.
#[derive(Debug)]
pub struct ClusterConnection {
    access: ClusterConfig,
    target: Label,
    vault: Arc<Vault>,
    cluster: OnceLock<Cluster>,
    /// Default namespace for objects.
    namespace: Option<Label>,
}

impl ClusterConnection {
    /// Prepares a connection to the named target. Nothing is sent yet.
    pub fn new(access: ClusterConfig, target: Label, vault: Vault) -> Self {
        let (vault, cluster) = (Arc::new(vault), OnceLock::new());
        Self { access, target, vault, cluster, namespace: None }
    }

    /// Sets the default namespace for namespaced objects.
    #[must_use]
    pub fn with_default_namespace(self, namespace: Option<Label>) -> Self {
        Self { namespace, ..self }
    }

    pub(super) fn namespace(&self) -> Option<&Label> {
        self.namespace.as_ref()
    }

    /// Name of the target.
    pub fn target(&self) -> &Label {
        &self.target
    }

    /// The secrets that the plan refers to.
    pub fn vault(&self) -> &Arc<Vault> {
        &self.vault
    }

    /// Returns the client. The first call connects and verifies that this is the pinned cluster.
    ///
    /// # Errors
    /// [`ObserveError`]. A different cluster or authority counts as a state conflict.
    pub fn cluster(&self, target: &KubernetesTarget) -> Result<&Cluster, ObserveError> {
        if let Some(cluster) = self.cluster.get() {
            return Ok(cluster);
        }
        let connected = Cluster::connect(&self.access, Some(&target.ca));
        let cluster = connected.map_err(|error| ObserveError::Connect(Box::new(error)))?;
        let asked = cluster.clone();
        let identity = cluster
            .run(async move { asked.identity().await })
            .ok_or(ObserveError::Internal)?
            .map_err(|failure| match failure.reason() {
                Some(StatusReason::Forbidden) => {
                    let (context, lacking) =
                        (self.access.context.clone(), vec![Cluster::identity_permission()]);
                    ObserveError::Permissions(Box::new(MissingPermissions { context, lacking }))
                }
                Some(_) | None => ObserveError::Failure(Box::new(failure)),
            })?;
        if identity.uid != target.cluster {
            return Err(ObserveError::OtherCluster(Box::new(ClusterMismatch {
                context: self.access.context.clone(),
                found: identity.uid,
                target: self.target.clone(),
                pinned: target.cluster.clone(),
            })));
        }
        Ok(self.cluster.get_or_init(|| cluster))
    }

    /// Name of the context.
    pub(super) fn context(&self) -> &str {
        &self.access.context
    }
}
