//! The user's private state folder, outside any checkout:
//!
//! - `keys/<project>/planner`, `applier`, each with its `.pub`
//! - `masking`, the masking key
//! - `ledgers/<project>-<id>/`, local ledgers

use std::path::{Path, PathBuf};

use countersign_core::document::ids::Label;
use thiserror::Error;

use super::key_file::{self, KeyFileError};
use crate::files::{self, FileError, Folder};

/// An error opening the state folder.
#[derive(Debug, Error)]
pub enum StateError {
    /// The folder cannot be opened or created, or is writable by others.
    #[error("the state directory cannot be used")]
    File(#[source] FileError),
    /// The folder is inside a Git work tree.
    #[error("the state directory cannot be used")]
    Location(#[source] KeyFileError),
}

/// An open state folder.
#[derive(Debug)]
pub struct StateDir(Folder);

impl StateDir {
    /// Opens the state folder at `root`, creating it with owner-only permissions if needed.
    ///
    /// # Errors
    /// [`StateError`], also inside a Git work tree.
    pub fn open_or_create(root: &Path) -> Result<Self, StateError> {
        key_file::ensure_outside_work_tree(root).map_err(StateError::Location)?;
        files::open_or_create_private_folder(root).map(Self).map_err(StateError::File)
    }

    /// Opens the existing state folder at `root`.
    ///
    /// # Errors
    /// [`StateError`]; use `FileError::is_absent` to detect a missing folder.
    pub fn open(root: &Path) -> Result<Self, StateError> {
        key_file::ensure_outside_work_tree(root).map_err(StateError::Location)?;
        let folder = files::open_folder(root).map_err(StateError::File)?;
        folder.check_private().map_err(StateError::File)?;
        Ok(Self(folder))
    }

    /// The folder itself, which holds the masking key.
    pub fn folder(&self) -> &Folder {
        &self.0
    }

    /// Opens or creates the folder of a project's machine keys.
    ///
    /// # Errors
    /// [`StateError::File`].
    pub fn ensure_keys_folder(&self, project: &Label) -> Result<Folder, StateError> {
        self.ensure_subfolder("keys", project.as_str())
    }

    /// The path of a project's machine key (`planner`, `applier`). The file need not exist.
    pub fn key_path(&self, project: &Label, machine: &Label) -> PathBuf {
        self.0.path().join("keys").join(project.as_str()).join(machine.as_str())
    }

    /// Opens or creates the folder of a local ledger. `name` comes from
    /// [`Config::ledger_name`](crate::config::Config::ledger_name).
    ///
    /// # Errors
    /// [`StateError::File`].
    pub fn ensure_ledger_folder(&self, name: &str) -> Result<Folder, StateError> {
        self.ensure_subfolder("ledgers", name)
    }

    fn ensure_subfolder(&self, kind: &str, name: &str) -> Result<Folder, StateError> {
        self.0
            .ensure_private_folder(kind)
            .and_then(|folder| folder.ensure_private_folder(name))
            .map_err(StateError::File)
    }
}
