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

#[allow(dead_code, reason = "shared with the other targets")]
mod support;

/// The top of the repository, which has the fixtures.
const REPOSITORY: &str = env!("CARGO_MANIFEST_DIR");

mod agents {
    pub(crate) mod answers;
    pub(crate) mod ask;
    pub(crate) mod mcp;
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

mod library {
    pub(crate) mod ledger;
    pub(crate) mod remote;
    pub(crate) mod risk;
    pub(crate) mod secrets;

    // The other files of the following directories belong to `cargo test`, here or in a crate.

    pub(crate) mod apply {
        mod kubernetes;
    }

    pub(crate) mod observe {
        mod kubernetes;

        use crate::support::trust::label;
    }

    #[path = "../../crates/plan/tests/plan"]
    #[allow(dead_code, reason = "shared with the tests of `countersign-plan`")]
    pub(crate) mod plan {
        pub(crate) mod stack {
            pub(crate) mod harness;
        }
        pub(crate) mod impact {
            pub(crate) mod harness;
        }
    }

    pub(crate) mod policy {
        #[allow(dead_code, reason = "shared with main.rs")]
        mod harness;
        mod opa;
        mod refused_limit;
    }
}

mod oracles {
    #[path = "../../crates/manifest/tests/manifest/any_value.rs"]
    mod any_value;
    mod as_jsonschema;
    mod as_kubectl;
    mod as_pyyaml;
    mod as_securesystemslib;
    pub(crate) mod cluster;
    mod git_http;
    mod proxy;
}

mod repository {
    pub(crate) mod misuse;
    pub(crate) mod packages;
    pub(crate) mod packaging;
    pub(crate) mod readme;
}

mod targets {
    pub(crate) mod applied;
    pub(crate) mod concurrent_changes;
    pub(crate) mod gitops;
    pub(crate) mod opentofu;
    pub(crate) mod rendered;
    pub(crate) mod stacks;
}

mod team {
    pub(crate) mod pipelines;
    pub(crate) mod requests;
    pub(crate) mod setup;
    pub(crate) mod web;
}
