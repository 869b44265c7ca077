//! Root modules of OpenTofu and Terraform as a target.
//!
//! An internal crate of the `countersign` program: any release may change its interface.

mod remaining;
mod secret_names;
pub mod client;
pub mod preview;
pub mod execute;

use countersign_change::modules;
use countersign_gate::{apply, observe};
use countersign_ledger as ledger;
use countersign_ledger::applied;
use countersign_project::{clock, config, custody, files, git, secrets, subprocess};
use countersign_target::evidence;

mod targets {
    pub(crate) use crate as opentofu;
    pub(crate) use countersign_target::values;
}
