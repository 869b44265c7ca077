//! Kubernetes clusters as a target.
//!
//! An internal crate of the `countersign` program: any release may change its interface.

pub mod preview;
pub mod execute;

use countersign_change::schema;
use countersign_gate::{apply, observe};
use countersign_ledger as ledger;
use countersign_ledger::applied;
use countersign_project::{config, custody, secrets};
use countersign_remote as remote;
use countersign_target::evidence;

mod targets {
    pub(crate) use crate as kubernetes;
    pub(crate) use countersign_target::values;
}
