//! Folders of manifests as a target.
//!
//! An internal crate of the `countersign` program: any release may change its interface.

pub mod preview;
pub mod execute;
pub mod commit;

use countersign_change::render;
use countersign_gate::{apply, observe};
use countersign_ledger as ledger;
use countersign_ledger::applied;
use countersign_project::{config, custody, files, git, secrets};
use countersign_target::{editor, evidence};

mod targets {
    pub(crate) use crate as directory;
    pub(crate) use countersign_target::values;
}
