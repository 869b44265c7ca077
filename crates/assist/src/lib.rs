//! Turns the answers of models and the commands of agents into edits or proposals, and has them
//! planned. Nothing that plans, approves or applies calls back into this crate.
//!
//! An internal crate of the `countersign` program: any release may change its interface.
#![cfg_attr(
    not(feature = "default"),
    allow(unused, reason = "a part that was left out is all that needs it")
)]

mod agent_text;
mod answer;
mod exact_edits;
mod plan;
pub mod hook;
#[cfg(feature = "model")]
pub mod model;
#[cfg(feature = "model")]
mod ask;

#[cfg(feature = "mcp")]
pub mod mcp;

#[cfg(feature = "model")]
pub use ask::{AskOutcome, AskRequest, ask};
pub use plan::plan;
