//! Folders of manifests.

pub(crate) mod init;
pub(crate) mod init_gitops;
