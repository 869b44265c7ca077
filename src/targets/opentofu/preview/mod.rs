//! Plans a root module with OpenTofu or Terraform, without changing any object. The program runs in
//! a private copy of the files that the module reads, and the plan lists each file's digest.
//!
//! The same module on the same state gives the same observation.

mod backend;
mod configuration;
mod document;
mod error;
mod evidence;
mod identity;
mod literals;
mod lock_file;
mod mask;
mod modules;
mod observe;
mod prepare;
mod projection;
mod schemas;
mod secrets;
mod sources;
mod stability;
mod target;

pub use error::{ModuleRefusal, ObserveError};
pub use observe::inspect_state;
pub use target::{ModuleTarget, PreparedModule};

pub(crate) use projection::{objects_from_plan, objects_from_state};
pub(crate) use secrets::{redact_error, redacted_outputs};
