//! Runs OpenTofu or Terraform in a private folder with an explicitly constructed environment, and
//! parses its output and errors.
//!
//! [`Program`] only reads. [`Writer`] changes resources or state and is used only during an apply.

mod event;
mod failure;
mod program;
mod work_dir;
mod run;
mod sandbox;
mod settings;
mod write;

pub use event::{Event, Hook};
pub use failure::{Diagnostic, Failure, Why};
pub use program::{PlanOptions, Program, in_path};
pub use work_dir::Room;
pub use sandbox::{BUBBLEWRAP, Sandbox};
pub use settings::{Installation, command_line_settings, imports, local_backend, quoted};
pub use write::Writer;
