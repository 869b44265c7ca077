//! The folders under `plans/`: finds, opens, writes and removes them.

pub mod applied;
pub(crate) mod changed_files;
pub mod folder;
pub(crate) mod index;
pub(crate) mod receipts;
pub mod removal;
pub(crate) mod merged_edit;
pub(crate) mod restore;
pub mod unapplied;
