//! The tests of `countersign-review`.
#![allow(missing_docs, reason = "a test's name is its documentation")]
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::wildcard_enum_match_arm,
    reason = "a test stops at the first surprise"
)]

mod review;

#[path = "../../plan/tests/plan"]
#[allow(dead_code, reason = "shared with the tests of `countersign-plan`")]
mod plan {
    pub(crate) mod impact {
        pub(crate) mod harness;
    }
    pub(crate) mod stack {
        pub(crate) mod harness;
    }
}

/// The top of the repository, which has the fixtures.
const REPOSITORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
