//! Finds the files that a root module of OpenTofu or Terraform reads, without running it.
//!
//! One analysis, `Sources`, serves planning, which reads the work tree, and [`changed_inputs`], which
//! reads any Git tree.

#[cfg(feature = "opentofu")]
mod cache;
mod changed;
#[cfg(feature = "opentofu")]
mod checkout;
#[cfg(feature = "opentofu")]
pub mod code;
#[cfg(feature = "opentofu")]
mod error;
mod listing;
#[cfg(feature = "opentofu")]
mod sources;
mod state_links;
#[cfg(feature = "opentofu")]
mod tree_files;

pub use changed::{ChangedInputs, changed_inputs, is_code, is_documentation};
#[cfg(feature = "opentofu")]
pub use checkout::{Checkout, Storage, is_state, is_tool_data};
#[cfg(feature = "opentofu")]
pub use error::SourceError;
#[cfg(feature = "opentofu")]
pub use sources::{Sources, is_script};
pub use state_links::StateLinks;

/// The dependency lock file, which holds the provider checksums.
pub const LOCK_FILE: &str = ".terraform.lock.hcl";
