//! Reads a chat answer as steps, and infers edits from its snippets, diffs and commands. Nothing is
//! run or planned: `countersign-assist` resolves an [`Answer`] against a project.
//!
//! An internal crate of the `countersign` program: any release may change its interface.
#![cfg_attr(
    not(feature = "opentofu"),
    allow(unused, reason = "a part that was left out is all that needs it")
)]

pub mod command;
pub mod edit;
mod shell;
mod steps;

pub use steps::{
    Answer, Change, DescribedEdit, Doubt, Hedge, Ignored, Location, Snippet, Step, Wording,
    ensure_one_change,
};
