//! The build engine: runs Kustomize and Helm on the files of a Git tree.
//!
//! `folder` builds one kustomization or chart. For Flux and Argo CD, `discover` follows the
//! applications from a cluster's entry point, `flux` and `argocd` translate each into runs of
//! `kustomize` and `helm`, and `manifests` turns the results into the files of a target. `ownership`
//! says what the controllers delete between two commits. Only `download` uses the network. A build
//! is named by the digest of its inputs, so it runs once. `outline` and `on_demand` skip the builds
//! that a change does not need.

mod application;
mod argocd;
mod cache;
mod candidates;
mod capabilities;
mod cluster_kinds;
mod context;
mod discover;
mod download;
mod engine;
mod entry_points;
mod error;
mod failure;
mod faults;
mod flux;
mod folder;
mod git_crypt;
mod guesses;
mod helm;
mod ignored_edits;
mod inputs;
mod kustomize;
mod last_sync;
mod manifests;
mod marking;
mod on_demand;
mod origins;
mod outline;
mod output;
mod ownership;
mod pattern;
mod placement;
mod predecessors;
mod program;
mod prune;
mod reads;
mod root;
mod survey_hints;
mod tree;
mod unknown;
mod unreleased_charts;
mod value;
mod vocabulary;

pub use discover::{Deployment, EntryPoint};
pub use download::FailedDownload;
pub use download::address::source_prefix;
pub use engine::{Engine, Setup};
pub use entry_points::{ProposedEntryPoint, Survey, UnbuiltEntryPoint};
pub use error::RenderError;
pub(crate) use faults::forces_replacement;
pub use folder::BUILD_INPUTS_FILE;
pub(crate) use folder::{FolderJob, FolderSources, has_varying_value};
pub use guesses::WithoutGuesses;
pub(crate) use helm::{TIME_ZONES, is_test, mask_value, placeholder};
pub use manifests::{Comparison, Destinations, Manifests};
pub(crate) use marking::rename_false_marks;
pub(crate) use outline::Demand;
pub use outline::Depth;
pub(crate) use output::parse_output;
pub use output::secret_values;
pub(crate) use placement::{make_plannable, path_of};
pub use program::missing_program;
pub(crate) use program::run_to_end;
pub use reads::Reads;
pub use value::UNKNOWN;
pub(crate) use value::digest;
