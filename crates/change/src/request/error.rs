//! Errors from working with edits and pull requests.

use std::path::PathBuf;

use countersign_core::document::exit_code::Code;
use countersign_manifest::secret_values::SecretError;
use countersign_project::files::FileError;
use countersign_project::git::{GitError, REFUSED_PUSH_HINT};
use countersign_project::workflow_error::WorkflowError;
use thiserror::Error;

/// Why edits cannot be planned, or a pull request cannot be checked.
#[derive(Debug, Error)]
pub enum RequestError {
    /// A git command failed.
    #[error("cannot get the changes from git")]
    Git(#[from] Box<GitError>),
    /// The project is not in a Git work tree.
    #[error("{} is not in a Git checkout", .0.display())]
    NoCheckout(PathBuf),
    /// Nothing is committed yet.
    #[error("nothing is committed yet, so there are no edits to plan")]
    Unborn,
    /// An unknown revision.
    #[error("{0:?} names no commit of this clone")]
    UnknownRevision(String),
    /// Two commits have no merge base in this clone.
    #[error("{0} and what is checked out have no commit in common")]
    Unrelated(String),
    /// The pull request's base commit is not in this clone.
    #[error("commit {0} of the trusted checkout is not in this clone")]
    NoBase(String),
    /// The clone is partial or damaged.
    #[error("this clone lacks the content of a file (Git object {0})")]
    MissingBlob(String),
    /// The remote has no protected branch.
    #[error("the remote has no default branch")]
    NoDefaultBranch,
    /// Neither a request nor a branch has this name.
    #[error("the remote has no pull request or branch {0:?}")]
    NoRequest(String),
    /// The commit of a request is not that of exactly one branch.
    #[error("{count} branches of the remote are at the commit of pull request {number}")]
    NoBranch {
        /// The request.
        number: u64,
        /// How many branches.
        count: usize,
    },
    /// HEAD is detached.
    #[error("no branch is checked out (detached HEAD)")]
    Detached,
    /// The push failed.
    #[error("branch {0} did not take the commit: {1}")]
    NotPushed(String, String),
    /// The remote refuses the ref of a pull request, or the records branch.
    #[error("the remote did not take {0}: {1}")]
    RecordsNotPushed(String, String),
    /// The plans of a pull request were replaced since they were read.
    #[error("the pull request changed while you read it")]
    Replanned,
    /// A record would take the place of a committed file.
    #[error("{0} is in the way of the pull request's plans")]
    InTheWay(String),
    /// The entries of a tree are out of order, so that Git's comparison is wrong.
    #[error("Git lists {0} twice, because a tree is malformed")]
    MalformedTree(String),
    /// The record of a request's pushes cannot be signed.
    #[error("the record of who pushed cannot be signed: {0}")]
    NotSigned(String),
    /// The remote branch has commits that the checkout lacks.
    #[error("somebody else pushed to branch {0}")]
    Moved(String),
    /// The pull request has merge conflicts.
    #[error("the pull request cannot be merged: {} in conflict with the base branch", .0.join(", "))]
    Conflicts(Vec<String>),
    /// A file that cannot be read.
    #[error("an edited file cannot be read")]
    File(#[from] FileError),
    /// A change other than to the content of a regular file.
    #[error("{path} {what}; a plan can only change the text of regular files")]
    NotRegularFile {
        /// Relative to the project.
        path: String,
        /// What is wrong: `becomes a symlink`.
        what: String,
    },
    /// A file is not valid UTF-8.
    #[error("{0} is not UTF-8 text, so a plan cannot contain it")]
    NotUtf8(String),
    /// Edits to a cluster's manifests that cannot be turned into operations.
    #[error("the edits cannot be planned for a cluster: {0}")]
    Objects(String),
    /// Edits of a cluster's manifests that change no object.
    #[error("the edits change no object of the cluster")]
    NoObject,
    /// The targets that share a file deploy different objects of its edit.
    #[error(
        "{path}: the edit concerns several targets, but {object} is outside the scope of {target}"
    )]
    MixedScopes {
        /// Relative to the project.
        path: String,
        /// An edited object.
        object: String,
        /// The target that does not deploy it, as `ENVIRONMENT/TARGET`.
        target: String,
    },
    /// Secret values that cannot be kept out of the plan.
    #[error("{path} has secret values that cannot be kept out of the plan")]
    Secrets {
        /// Relative to the project.
        path: String,
        /// The cause.
        source: SecretError,
    },
}

impl RequestError {
    /// Whether the changed files exceed a limit on size.
    pub fn is_too_large(&self) -> bool {
        matches!(self, Self::Git(error) if matches!(**error, GitError::TooLarge { .. }))
    }

    /// What to do next; empty if the error already says so.
    pub fn hint(&self) -> &'static str {
        match self {
            Self::Git(error) => error.hint(),
            Self::NoCheckout(_) => "name what to plan with `-f FILE`",
            Self::Unborn => "commit the manifests first, then edit them; or name a file with `-f`",
            Self::UnknownRevision(_) => "check the name, or fetch it: `git fetch origin`",
            Self::Unrelated(_) | Self::NoBase(_) => {
                "fetch the whole history: `git fetch --unshallow`, or `fetch-depth: 0` in a pipeline"
            }
            Self::MissingBlob(_) => "clone the repository again, without `--filter`",
            Self::Conflicts(_) => "merge or rebase onto the base branch, then plan again",
            Self::NoDefaultBranch => "push it first: `git push origin main`",
            Self::NoRequest(_) => "`countersign status --requests` lists the open ones",
            Self::NoBranch { .. } => {
                "name its branch instead; a pull request from a fork must first be pushed to a branch of this repository"
            }
            Self::Detached => "check the branch out: `git switch BRANCH`",
            Self::Moved(_) => "`git pull`, then run the same command again",
            Self::NotPushed(..) | Self::RecordsNotPushed(..) => REFUSED_PUSH_HINT,
            Self::Replanned => "run the same command again",
            Self::InTheWay(_) => "move or delete that file: `plans` must be a directory of plans",
            Self::MalformedTree(_) => "`git fsck` names the tree; commit its files anew",
            Self::Objects(_) => {
                "keep plain manifests in `source`, and supply secret values through `[secrets]`"
            }
            Self::NoObject => "set `exempt-class-none` in `[requests]` to allow edits of comments",
            Self::MixedScopes { .. } => {
                "edit that object in a pull request of its own; to change its namespace, also move it to a new file"
            }
            Self::File(_) | Self::NotSigned(_) => "",
            Self::NotRegularFile { .. } | Self::NotUtf8(_) => {
                "revert that change, or add the path to `exempt` in `[requests]`; then no edit of that file needs an approval"
            }
            Self::Secrets { source: SecretError::Unreadable, .. } => {
                "correct the YAML of that file, so that its secret values can be told from the rest"
            }
            Self::Secrets { .. } => {
                "encrypt the value (SealedSecret, sops), or let a controller fetch it"
            }
        }
    }
}

impl From<GitError> for RequestError {
    fn from(error: GitError) -> Self {
        Self::Git(Box::new(error))
    }
}

impl From<RequestError> for WorkflowError {
    fn from(error: RequestError) -> Self {
        let code =
            if matches!(error, RequestError::Replanned) { Code::PlanStale } else { Code::Error };
        Self::from_error(code, &error).hint(error.hint())
    }
}
