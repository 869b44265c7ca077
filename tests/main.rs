//! The tests of `cargo test`. They need nothing but Git, OpenSSH and a shell, and are quick.
//! All others are listed in `system.rs`.
#![allow(missing_docs, reason = "a test's name is its documentation")]
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::wildcard_enum_match_arm,
    reason = "a test stops at the first surprise"
)]

mod apply;
mod cli;
mod config;
mod custody;
mod docs;
mod document;
mod files;
mod fuzz;
mod gate;
mod git;
mod intake;
mod layering;
mod writers;
mod layouts;
mod manifest;
mod module_inputs;
mod observe;
mod plan;
mod plans;
mod policy;
mod releases;
mod review;
mod test_targets;
mod trust;
mod whole_way;
mod workflow;

/// The helpers that start no server.
#[allow(dead_code, reason = "shared with system.rs")]
mod support {
    pub(crate) mod apply;
    pub(crate) mod crash;
    pub(crate) mod git;
    pub(crate) mod project;
    pub(crate) mod proposal;
    pub(crate) mod secret;
    pub(crate) mod ssh_agent;
    pub(crate) mod trust;
}
