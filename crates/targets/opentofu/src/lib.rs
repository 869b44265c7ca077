//! Root modules of OpenTofu and Terraform as a target.
//!
//! An internal crate of the `countersign` program: any release may change its interface.

mod remaining;
mod secret_names;
pub mod client;
pub mod preview;
pub mod execute;
