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

mod cli;

mod library {
    pub(crate) mod apply;
    pub(crate) mod fuzz;
    pub(crate) mod gate;
    pub(crate) mod layouts;
    pub(crate) mod module_inputs;
    pub(crate) mod observe;
    pub(crate) mod plan;
    pub(crate) mod policy;
    pub(crate) mod whole_way;
    pub(crate) mod workflow;
}

mod repository {
    pub(crate) mod docs;
    pub(crate) mod layering;
    pub(crate) mod plans;
    pub(crate) mod releases;
    pub(crate) mod test_targets;
    pub(crate) mod writers;
}

mod team {
    pub(crate) mod publish;
}

/// The top of the repository, which has the fixtures.
const REPOSITORY: &str = env!("CARGO_MANIFEST_DIR");

/// The helpers that start no server.
#[allow(dead_code, reason = "shared with system.rs")]
mod support {
    pub(crate) mod apply;
    pub(crate) mod crash;
    pub(crate) mod exit_codes;
    pub(crate) mod git;
    pub(crate) mod in_process;
    pub(crate) mod keys;
    pub(crate) mod project;
    pub(crate) mod proposal;
    pub(crate) mod random;
    pub(crate) mod secret;
    pub(crate) mod ssh_agent;
    pub(crate) mod trust;
}
