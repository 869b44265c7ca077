//! Runs OpenTofu or Terraform in a private folder with an explicitly constructed environment, and
//! parses its output and errors.
//!
//! [`Program`] only reads. [`Writer`] changes resources or state and is used only during an apply.

mod event;
mod failure;
mod program;
mod work_dir;
mod run;
mod settings;
mod terragrunt;
mod watchdog;
mod write;

pub use event::{Event, Hook};
pub use failure::{Diagnostic, TofuError, TofuErrorKind};
pub use program::{LockFileMode, PlanOptions, Program, ProgramOptions};
pub use settings::{LOCAL_BACKEND, ProviderSource, cli_config, import_blocks, quote_hcl};
pub use terragrunt::{TERRAGRUNT, Terragrunt};
pub use work_dir::{WorkDir, WorkDirOptions};
pub use write::Writer;
