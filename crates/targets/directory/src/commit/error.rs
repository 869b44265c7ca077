//! Errors of `apply --commit` that are detected before anything is locked or changed.

use std::path::PathBuf;

use countersign_core::document::exit_code::Code;
use countersign_project::git::GitError;
use thiserror::Error;

use crate::preview::ObserveError;

/// Why an apply cannot commit what it would write.
#[derive(Debug, Error)]
pub enum CommitError {
    /// Git failed or could not reach the remote.
    #[error("cannot determine the state of the checkout")]
    Git(#[from] Box<GitError>),
    /// The target's folder cannot be read.
    #[error("the target cannot be compared with what is committed")]
    TargetUnreadable(#[from] Box<ObserveError>),
    /// The project is not in a Git work tree.
    #[error("{} is not in a Git checkout", .0.display())]
    NoCheckout(PathBuf),
    /// The plan's folder, which receives the receipt, is outside the checkout.
    #[error("the plan's directory {} is not in the checkout at {}", .folder.display(), .top.display())]
    PlanElsewhere {
        /// The plan's folder.
        folder: PathBuf,
        /// The checkout.
        top: PathBuf,
    },
    /// There is no commit to build upon.
    #[error("nothing is committed yet")]
    Unborn,
    /// No branch is checked out, and none was named.
    #[error("no branch is checked out (detached HEAD)")]
    Detached,
    /// The checked-out branch is not the requested one.
    #[error("branch {found} is checked out, and the commit is for {asked}")]
    OtherBranch {
        /// The branch that was named.
        asked: String,
        /// The one that is checked out.
        found: String,
    },
    /// The remote does not have the branch.
    #[error("{remote} has no branch {branch}")]
    NoBranch {
        /// The branch.
        branch: String,
        /// The remote.
        remote: String,
    },
    /// HEAD differs from the tip of the remote branch.
    #[error("{checked_out} is checked out, and branch {branch} of {remote} is at {there}")]
    NotAtRemoteTip {
        /// The branch.
        branch: String,
        /// The remote.
        remote: String,
        /// The abbreviated id of HEAD.
        checked_out: String,
        /// The abbreviated id of the remote branch's tip.
        there: String,
    },
    /// Files of the target differ from HEAD.
    #[error("the target's directory has uncommitted changes: {}", summarize_paths(.0))]
    UncommittedChanges(Vec<String>),
    /// Files of the target have staged changes.
    #[error("changes of the target are staged: {}", summarize_paths(.0))]
    Staged(Vec<String>),
    /// The path is a symlink or submodule in Git.
    #[error("{path} is {what} in Git")]
    NotRegularFile {
        /// Relative to the root of the checkout.
        path: String,
        /// What it is.
        what: &'static str,
    },
    /// Git would not store the bytes that are approved.
    #[error("Git would change the bytes of {path}: {because}")]
    Altered {
        /// Relative to the root of the checkout.
        path: String,
        /// The attribute or setting.
        because: String,
    },
}

impl CommitError {
    /// The exit code.
    pub fn code(&self) -> Code {
        match self {
            Self::NotRegularFile { .. } | Self::Altered { .. } => Code::NotApplyable,
            Self::Git(_)
            | Self::TargetUnreadable(_)
            | Self::NoCheckout(_)
            | Self::PlanElsewhere { .. }
            | Self::Unborn
            | Self::Detached
            | Self::OtherBranch { .. }
            | Self::NoBranch { .. }
            | Self::NotAtRemoteTip { .. }
            | Self::UncommittedChanges(_)
            | Self::Staged(_) => Code::Error,
        }
    }

    /// What to do next.
    pub fn hint(&self) -> &'static str {
        match self {
            Self::Git(_) => "check that git works here: `git status`, `git ls-remote`",
            Self::TargetUnreadable(_) => "fix what cannot be read there; nothing was changed",
            Self::NoCheckout(_) | Self::Unborn => {
                "run it in a checkout of the branch to commit to, or leave `--commit` out"
            }
            Self::PlanElsewhere { .. } => "name the plan's directory in this checkout",
            Self::Detached => "name the branch to commit to: `--branch NAME`",
            Self::OtherBranch { .. } => "check that branch out, or leave `--branch` out",
            Self::NoBranch { .. } => {
                "push the branch first, or name an existing one with `--branch NAME`"
            }
            Self::NotAtRemoteTip { .. } => {
                "update to the tip of the branch (`git pull --ff-only`), and push any local commits"
            }
            Self::UncommittedChanges(_) => {
                "commit and push these files, or stash them (`git stash -u`): an apply commits only what its plan changes. If git reports no changes, it is converting the files: set `-text` for the target's files in .gitattributes"
            }
            Self::Staged(_) => "commit and push them, or unstage them: `git restore --staged`",
            Self::NotRegularFile { .. } => "replace it with a regular file in Git",
            Self::Altered { .. } => {
                "disable the attribute or setting for the target's files (`-text` in .gitattributes), or apply without `--commit`"
            }
        }
    }
}

impl From<GitError> for CommitError {
    fn from(error: GitError) -> Self {
        Self::Git(Box::new(error))
    }
}

fn summarize_paths(paths: &[String]) -> String {
    let shown: Vec<_> = paths.iter().take(5).map(String::as_str).collect();
    let more = paths.len().saturating_sub(shown.len());
    let shown = shown.join(", ");
    if more == 0 { shown } else { format!("{shown} and {more} more") }
}
