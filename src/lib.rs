//! Countersign turns a requested change into a canonical plan, checks it against policies, collects
//! locally signed approvals, and applies exactly those bytes or nothing.
//!
//! This crate has the interfaces and the set-up; `docs/architecture.md` describes those below it.
//! Its library is internal to the program: any release may change it.
#![cfg_attr(
    not(feature = "default"),
    allow(unused, reason = "a part that was left out is all that needs it")
)]

pub mod targets;
mod pipeline;
#[cfg(feature = "web")]
pub mod web;
pub mod cli;

pub use countersign_assist::intake;
#[cfg(feature = "mcp")]
pub use countersign_assist::mcp;
#[cfg(feature = "model")]
pub use countersign_assist::model;
pub use countersign_change::{gitops, modules, render, request, schema};
pub use countersign_commands::workflow;
pub use countersign_gate as gate;
pub use countersign_gate::{apply, observe, policy};
pub use countersign_ledger::applied;
pub use countersign_project::{clock, config, custody, files, git, secrets};
use countersign_project::{subprocess, workflow_error};
pub use countersign_remote as remote;
pub use countersign_review as review;
pub use countersign_target::{editor, evidence};

/// The ledger with all of its stores.
pub mod ledger {
    pub use countersign_ledger::*;
    #[cfg(any(feature = "ledger-kubernetes", feature = "ledger-object-store"))]
    pub use countersign_remote::ledger::*;
}
