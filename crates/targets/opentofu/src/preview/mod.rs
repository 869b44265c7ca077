//! Plans a root module with OpenTofu or Terraform, without changing any object. The program runs in
//! a private copy of the work tree, unless the user's own runner has saved a plan file. The plan has the
//! digests of the code and its inputs.
//!
//! The same module on the same state gives the same observation.

mod backend;
mod checkout;
mod commands;
mod configuration;
mod describe;
mod document;
mod drift;
mod encrypted;
mod environment;
mod error;
mod evidence;
mod identity;
mod ignored_settings;
mod inputs;
mod inspect;
mod lock_file;
mod logins;
mod mask;
mod modules;
mod observe;
mod output_readers;
mod outside_changes;
mod policy_documents;
mod prepare;
mod projection;
mod run_files;
mod saved;
mod schemas;
mod secrets;
mod show_json;
mod stability;
mod target;
mod terragrunt;
mod tree_copy;

pub use error::{ModuleRefusal, ObserveError};
pub use inspect::{ModuleSurvey, StateSummary, inspect_state, survey};
pub use saved::{SavedPlanError, StateLocation};
pub use show_json::{ShownJson, observe_show_json};
pub use target::{ModuleTarget, PreparedModule};

pub(crate) use projection::{objects_from_plan, objects_from_state};
pub(crate) use secrets::{redact_error, redacted_outputs};
