//! Errors from rendering manifests.

use std::path::PathBuf;
use std::sync::Arc;

use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Label;
use countersign_core::error_chain;
use countersign_manifest::diagnostic::Problem;
use countersign_project::files::FileError;
use countersign_project::git::GitError;
use countersign_project::workflow_error::WorkflowError;
use thiserror::Error;

/// Why manifests could not be rendered.
#[derive(Debug, Error)]
pub enum RenderError {
    /// The files of a commit cannot be read.
    #[error("cannot read the source files from git")]
    Git(#[from] Box<GitError>),
    /// The source files cannot be copied to the scratch folder.
    #[error("cannot copy the source files")]
    File(#[from] FileError),
    /// The configuration has no such target with `render`.
    #[error("target {0} is not built from sources")]
    NotBuilt(Label),
    /// Something that a kustomization or chart refers to is not available. Untrusted text.
    #[error("{0}")]
    Sources(String),
    /// The program is not installed.
    #[error("{0} is not installed")]
    NoProgram(&'static str),
    /// The program cannot be run.
    #[error("{0} cannot be run")]
    Program(&'static str, #[source] std::io::Error),
    /// The program exited with an error.
    #[error("{program} failed: {said}")]
    Failed {
        /// The program's name.
        program: &'static str,
        /// Its error output. Untrusted text.
        said: String,
    },
    /// A template fails after it has asked the cluster for something.
    #[error(
        "the chart may need a cluster, because {lookup} finds nothing without one. Helm says: {said}"
    )]
    NeedsCluster {
        /// What it asks with, and where. Untrusted text.
        lookup: String,
        /// The error output of Helm. Untrusted text.
        said: String,
    },
    /// The command of a target may not run here, for this reason.
    #[error("the command was not run: {0}")]
    CommandNotRun(&'static str),
    /// The program timed out.
    #[error("{0} timed out after {1} s")]
    Timeout(&'static str, u64),
    /// The output exceeds the size limit.
    #[error("{0} prints more than {1} bytes")]
    OutputTooLarge(&'static str, u64),
    /// A server stayed busy through all retries.
    #[error("{server} still answers {status} after several tries")]
    Busy {
        /// Its host, or the URL of a Git repository.
        server: String,
        /// The last HTTP status.
        status: u16,
    },
    /// The run was interrupted.
    #[error("interrupted")]
    Interrupted,
    /// The output cannot be parsed as manifests.
    #[error("the rendered output is not a list of objects: {0}")]
    Manifests(Problem),
    /// The output contains the same object twice.
    #[error("{0} is built twice")]
    DuplicateObject(String),
    /// Rendering the same files twice gave different results.
    #[error("{0} comes out differently each time it is built")]
    Nondeterministic(String),
    /// The target of a release lacks settings.
    #[error("{0}")]
    MissingSettings(Box<crate::MissingSettings>),
    /// A chart needs something that a release from a plan cannot have.
    #[error("the chart uses {what}, which is not supported")]
    Unsupported {
        /// What it uses, and where.
        what: String,
        /// What to do instead.
        hint: &'static str,
    },
    /// An entry of the cache cannot be read.
    #[error("{} is damaged", .0.display())]
    Cache(PathBuf),
    /// An error that several builds ran into.
    #[error(transparent)]
    Shared(Arc<Self>),
}

impl RenderError {
    /// The error to report for a target.
    pub fn of_target(&self, target: &Label) -> WorkflowError {
        let settings =
            if let Self::MissingSettings(missing) = self { missing.toml() } else { Vec::new() };
        WorkflowError::new(Code::Error, format!("target {target} cannot be rendered"))
            .with_listing(settings)
            .because(self.to_string())
            .because_all(error_chain::causes(self))
            .hint(self.hint())
    }

    /// Whether the files are at fault, so that the build fails on every machine.
    pub fn is_in_sources(&self) -> bool {
        match self {
            Self::Sources(_)
            | Self::Failed { .. }
            | Self::NeedsCluster { .. }
            | Self::CommandNotRun(_)
            | Self::Manifests(_)
            | Self::DuplicateObject(_)
            | Self::Nondeterministic(_)
            | Self::MissingSettings(_)
            | Self::Unsupported { .. } => true,
            Self::Git(_)
            | Self::File(_)
            | Self::NotBuilt(_)
            | Self::NoProgram(_)
            | Self::Program(..)
            | Self::Timeout(..)
            | Self::OutputTooLarge(..)
            | Self::Busy { .. }
            | Self::Interrupted
            | Self::Cache(_) => false,
            Self::Shared(error) => error.is_in_sources(),
        }
    }

    /// Whether Kustomize or Helm is not installed.
    pub fn is_missing_program(&self) -> bool {
        if let Self::Shared(error) = self {
            return error.is_missing_program();
        }
        matches!(self, Self::NoProgram(_))
    }

    /// Whether a program refuses the files, or prints what no cluster takes.
    pub(crate) fn is_refusal(&self) -> bool {
        matches!(self, Self::Failed { .. } | Self::Manifests(_) | Self::DuplicateObject(_))
    }

    /// Whether a server stayed busy.
    pub fn is_busy(&self) -> bool {
        if let Self::Shared(error) = self {
            return error.is_busy();
        }
        matches!(self, Self::Busy { .. })
    }

    /// What to do next; empty if the message is enough.
    pub fn hint(&self) -> &'static str {
        match self {
            Self::NoProgram("kubectl" | "kustomize") => "put kustomize or kubectl on the PATH",
            Self::NoProgram(_) => "install it, or put it on the PATH",
            Self::Failed { .. } => "run it by hand in that directory",
            Self::Nondeterministic(_) => {
                "set fixed values instead of generating them (passwords, certificates, timestamps)"
            }
            Self::OutputTooLarge(..) => {
                "split the target, or raise `limits.max-tree-bytes` in countersign.toml on the protected branch"
            }
            Self::MissingSettings(_) => {
                "put these settings into countersign.toml, and merge that first; or set values with which the chart does without them, such as the name of an existing Secret"
            }
            Self::Unsupported { hint, .. } => hint,
            Self::Busy { .. } => {
                "run this again later, or log in to that server; if it stays away, give it a mirror or take it out of \
                 `allow` in `[gitops]`, in a pull request that changes only countersign.toml"
            }
            Self::Cache(_) => "delete it",
            Self::Shared(error) => error.hint(),
            Self::Git(_)
            | Self::NotBuilt(_)
            | Self::Sources(_)
            | Self::NeedsCluster { .. }
            | Self::CommandNotRun(_)
            | Self::File(_)
            | Self::Program(..)
            | Self::Timeout(..)
            | Self::Interrupted
            | Self::Manifests(_)
            | Self::DuplicateObject(_) => "",
        }
    }
}

impl From<GitError> for RenderError {
    fn from(error: GitError) -> Self {
        Self::Git(Box::new(error))
    }
}
