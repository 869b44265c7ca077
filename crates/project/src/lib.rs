//! The local state of a project: its files and repository, its configuration, rules and keys, and
//! the error that every interface reports.
//!
//! An internal crate of the `countersign` program: any release may change its interface.

pub mod clock;
pub mod subprocess;
pub mod sandbox;
#[cfg(feature = "requests")]
pub mod runtime;
pub mod files;
pub mod git;
pub mod secrets;
pub mod config;
pub mod environment_names;
pub mod custody;
pub mod workflow_error;
pub mod policy;
pub mod attestations;
pub mod standing;
pub mod trust_edit;
pub mod trusted;
