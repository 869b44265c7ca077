//! CloudFormation stacks.

pub(super) mod agent_permissions;
#[cfg(feature = "cloudformation")]
pub(crate) mod init;
#[cfg(feature = "cloudformation")]
mod sources;
