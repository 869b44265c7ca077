//! The tests of `countersign-project`.
#![allow(missing_docs, reason = "a test's name is its documentation")]
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::wildcard_enum_match_arm,
    reason = "a test stops at the first surprise"
)]

mod config;
mod custody;
mod files;
mod git;
mod trust_edit;

#[path = "../../../tests/support"]
#[allow(dead_code, reason = "shared with the tests of the program")]
mod support {
    pub(crate) mod git;
    pub(crate) mod keys;
    pub(crate) mod secret;
    pub(crate) mod ssh_agent;
    pub(crate) mod trust;
}
