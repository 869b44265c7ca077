//! Kubernetes clusters.

pub(super) mod agent_permissions;
#[cfg(feature = "kubernetes")]
pub(crate) mod init;
