//! Root modules of OpenTofu and Terraform.

#[cfg(feature = "opentofu")]
pub(crate) mod init;
