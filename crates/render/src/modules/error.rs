//! Errors from reading a module's files.

use countersign_project::files::FileError;
use countersign_project::git::GitError;
use thiserror::Error;

/// Why the files of a module are not known.
#[derive(Debug, Error)]
pub enum SourceError {
    /// The folder is a Terragrunt unit, and the target does not say how to treat it.
    #[error("{0} has a terragrunt.hcl, and its target does not set `terragrunt`")]
    TerragruntUnit(String),
    /// A folder without a module.
    #[error("{0} has no file of a module")]
    NoModule(String),
    /// A file is too large, or cannot be read.
    #[error(transparent)]
    File(#[from] FileError),
    /// Git failed, which says nothing about the module.
    #[error(transparent)]
    Git(#[from] GitError),
}
