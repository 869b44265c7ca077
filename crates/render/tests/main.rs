//! The tests of `countersign-render`.
#![allow(missing_docs, reason = "a test's name is its documentation")]
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::wildcard_enum_match_arm,
    reason = "a test stops at the first surprise"
)]

mod schema;

/// The top of the repository, which has the fixtures.
const REPOSITORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
