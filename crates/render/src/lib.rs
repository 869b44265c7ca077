//! Renders the manifests of any commit or tree, compares two results, and finds the files that a root
//! module reads.
//!
//! [`Builds`] is the way in. The engine in [`gitops`] follows references and runs Kustomize and Helm;
//! the files beside this one decide what a target's output means, and keep it in memory.
//!
//! An internal crate of the `countersign` program: any release may change its interface.
#![cfg_attr(
    not(all(feature = "download", feature = "opentofu")),
    allow(unused, reason = "a part that was left out is all that needs it")
)]

mod builds;
pub mod command;
mod diff;
mod folder;
mod given;
mod hidden_secrets;
mod last_build;
mod missing_settings;
mod objects;
mod release;
pub mod discovery;
pub mod gitops;
pub mod modules;
pub mod schema;
pub mod will_not_apply;

pub use builds::{BuildSetup, Builds};
pub use diff::{BuildDiff, BuildFailure};
pub use given::{GivenObjects, without_secret_values};
pub use hidden_secrets::HiddenSecret;
pub use missing_settings::MissingSettings;
pub use objects::{ascii_json, without_duplicate_keys};
pub use release::{Chart, ChartHook, annotation};

pub use crate::gitops::{BUILD_INPUTS_FILE, Manifests, Reads, RenderError};
