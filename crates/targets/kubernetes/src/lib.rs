//! Kubernetes clusters as a target.
//!
//! An internal crate of the `countersign` program: any release may change its interface.

pub mod preview;
pub mod execute;
