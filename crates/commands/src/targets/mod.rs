//! Connects to the kind of target that the configuration names.

pub mod connect;
pub(crate) mod source;
mod unreachable;

#[cfg(feature = "cloudformation")]
pub(crate) use countersign_cloudformation as cloudformation;
pub(crate) use countersign_directory as directory;
#[cfg(feature = "kubernetes")]
pub(crate) use countersign_kubernetes as kubernetes;
#[cfg(feature = "opentofu")]
pub(crate) use countersign_opentofu as opentofu;
