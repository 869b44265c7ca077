//! The tests of `countersign-verify`.
#![allow(missing_docs, reason = "a test's name is its documentation")]
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::wildcard_enum_match_arm,
    reason = "a test stops at the first surprise"
)]

mod approvals;
mod documents;
mod fuzz;
mod hunks;
mod model;
mod patterns;
mod program;
mod rules;
mod scenarios;
mod ssh_keygen;
mod support;
