//! Reads and writes what describes infrastructure: Kubernetes manifests, CloudFormation templates,
//! and the documents of a plan. Performs no I/O.
//!
//! An internal crate of the `countersign` program: any release may change its interface.

pub mod bookkeeping;
pub mod cloudformation_tags;
pub mod emit;
pub mod subset;
pub mod builtin_kinds;
pub mod hook;
pub mod image;
pub mod kustomization;
pub mod left_alone;
pub mod parallel;
pub mod names;
pub mod nearest;
pub mod source_url;
pub mod span;
pub mod object;
pub mod path;
pub mod placeholder;
pub mod diagnostic;
pub mod read;
pub mod resolve;
pub mod scalar;
pub mod secret_locations;
pub mod secret_values;
pub mod limits;
pub mod text;
pub mod document;
pub mod mask;
pub mod template;

/// Size limits for parsing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The maximum size of the input, and of all alias expansions together.
    pub max_bytes: usize,
    /// The maximum nesting of lists and maps.
    pub max_depth: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self { max_bytes: 32 << 20, max_depth: countersign_core::document::canonical::MAX_DEPTH }
    }
}
