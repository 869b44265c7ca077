//! Countersign turns a requested change into a canonical plan, checks it against policies, collects
//! locally signed approvals, and applies exactly those bytes or nothing.
//!
//! Modules are layered; `docs/architecture.md` describes them and their order.
#![cfg_attr(
    not(feature = "default"),
    allow(unused, reason = "a part that was left out is all that needs it")
)]

pub mod clock;
mod subprocess;
pub mod files;
pub mod git;
pub mod secrets;
pub mod config;
pub mod custody;
pub mod remote;
pub mod editor;
pub mod schema;
pub mod modules;
pub mod gitops;
pub mod render;
pub mod intake;
pub mod evidence;
pub mod applied;
pub mod observe;
pub mod policy;
pub mod ledger;
pub mod gate;
pub mod apply;
pub mod review;
mod workflow_error;
pub mod targets;
pub mod request;
mod pipeline;
#[cfg(feature = "model")]
pub mod model;
pub mod workflow;
#[cfg(feature = "mcp")]
pub mod mcp;
#[cfg(feature = "web")]
pub mod web;
pub mod cli;
