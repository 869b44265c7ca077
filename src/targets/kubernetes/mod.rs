//! Kubernetes clusters.

pub(super) mod agent_permissions;
#[cfg(feature = "kubernetes")]
pub(crate) mod init;

#[cfg(feature = "kubernetes")]
pub use countersign_kubernetes::*;
