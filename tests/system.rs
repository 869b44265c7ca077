//! The tests that need servers or other programs, or take long. `tests/run` installs what they need
//! and runs them. Those of `cargo test` are listed in `main.rs`.
#![allow(missing_docs, reason = "a test's name is its documentation")]
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::wildcard_enum_match_arm,
    reason = "a test stops at the first surprise"
)]

mod answers;
mod applied;
mod ask;
mod cluster;
mod concurrent_changes;
mod gitops;
mod ledger;
mod mcp;
mod misuse;
mod opentofu;
mod packages;
mod packaging;
mod pipelines;
mod readme;
mod remote;
mod rendered;
mod requests;
mod risk;
mod secrets;
mod setup;
mod stacks;
#[allow(dead_code, reason = "shared with main.rs")]
mod support;
mod web;

/// The top of the repository, which has the fixtures.
const REPOSITORY: &str = env!("CARGO_MANIFEST_DIR");

// The other files of the following folders belong to `cargo test`, here or in a crate.

mod apply {
    mod kubernetes;
}

mod cli {
    mod cluster;
    mod interop;
    mod network;
    mod pager;
    mod rights;
    mod sets;
    mod shared_ledgers;
    mod targets;
    pub(crate) mod terminal;
    mod undo;

    mod filter;
    pub(crate) mod kube_project;
    #[allow(dead_code, reason = "shared with main.rs")]
    pub(crate) mod shop;
}

mod intake {
    mod as_jsonschema;
}

mod manifest {
    #[path = "../../crates/manifest/tests/manifest/any_value.rs"]
    mod any_value;
    mod as_kubectl;
    mod as_pyyaml;
}

mod observe {
    mod kubernetes;

    use crate::support::trust::label;
}

#[path = "../crates/plan/tests/plan"]
#[allow(dead_code, reason = "shared with the tests of `countersign-plan`")]
mod plan {
    pub(crate) mod stack {
        pub(crate) mod harness;
    }
    pub(crate) mod impact {
        pub(crate) mod harness;
    }
}

mod policy {
    #[allow(dead_code, reason = "shared with main.rs")]
    mod harness;
    mod opa;
    mod refused_limit;
}

mod trust {
    mod as_securesystemslib;
}
