//! What is asked for: a proposal, or the edits of a Git tree and the objects built from them.
//!
//! An internal crate of the `countersign` program: any release may change its interface.
#![cfg_attr(
    not(all(feature = "download", feature = "opentofu")),
    allow(unused, reason = "a part that was left out is all that needs it")
)]

pub mod schema;
pub mod modules;
pub mod gitops;
pub mod render;
pub mod intake;
pub mod request;
