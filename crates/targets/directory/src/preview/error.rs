//! Errors from observing a folder.

use countersign_core::document::ids::{Label, ResourceId};
use countersign_core::error_chain;
use countersign_gate::observe::TargetError;
use countersign_manifest::diagnostic::Problem;
use countersign_manifest::object;
use countersign_manifest::secret_values::SecretError;
use countersign_project::files::FileError;
use thiserror::Error;

use super::ObjectLocation;

/// Why a folder could not be observed.
#[derive(Debug, Error)]
pub enum ObserveError {
    /// The target's folder or a changed file is missing, or is not a regular folder or file.
    #[error("the target's directory cannot be read")]
    Files(#[from] FileError),
    /// Folders are nested too deeply.
    #[error(
        "{path} is nested deeper than {most} directories (`limits.max-depth`); leave it out with `exclude`"
    )]
    Depth {
        /// Path beneath the target's folder.
        path: String,
        /// The limit.
        most: usize,
    },
    /// The manifests exceed the size limit.
    #[error(
        "the manifests of the target's directory have more than {most} bytes (`limits.max-tree-bytes`); leave files out with `exclude`"
    )]
    TooLarge {
        /// The limit.
        most: usize,
    },
    /// A file that the plan changes and that cannot be read.
    #[error("{}", .0.to_string_with_hint())]
    Manifest(Problem),
    /// A proposal of edited files without an operation.
    #[error("the proposal names no edited files")]
    NoEdits,
    /// An edited file cannot be read as objects.
    #[error("correct an edited file in {directory}/: {message}")]
    Edit {
        /// The target's directory.
        directory: String,
        /// Which file, and why.
        message: String,
    },
    /// Errors in several operations.
    #[error("{} operations cannot be carried out", .0.len())]
    Several(Vec<ObserveError>),
    /// An operation is not possible in the folder's current state.
    #[error("operation {operation}: {message}")]
    Operation {
        /// The operation.
        operation: Label,
        /// Why.
        message: String,
    },
    /// A file that may not be copied into a plan.
    #[error("operation {operation}: {path} has secret values that cannot be kept out of the plan")]
    Secrets {
        /// The operation.
        operation: Label,
        /// The file.
        path: String,
        /// Why.
        source: SecretError,
    },
}

impl ObserveError {
    /// An object outside the target's scope.
    pub(super) fn out_of_scope(operation: &Label, id: &ResourceId, target: &Label) -> Self {
        let message = format!("{} is outside the scope of target {target}", object::display_id(id));
        Self::Operation { operation: operation.clone(), message }
    }
}

/// Formats locations as "a, b and c".
pub(super) fn format_locations(places: &[ObjectLocation]) -> String {
    let mut words: Vec<String> = places
        .iter()
        .map(|ObjectLocation { path, line }| format!("{path} (line {line})"))
        .collect();
    match words.pop() {
        Some(last) if !words.is_empty() => format!("{} and {last}", words.join(", ")),
        last => last.unwrap_or_default(),
    }
}

impl TargetError for ObserveError {
    fn lines(&self) -> Vec<String> {
        let Self::Several(errors) = self else { return vec![error_chain::to_line(self)] };
        errors.iter().map(|error| error_chain::to_line(error)).collect()
    }

    fn is_state_conflict(&self) -> bool {
        match self {
            // A regular file or folder was removed or replaced after planning.
            Self::Files(error) => {
                error.is_absent() || matches!(error, FileError::Unsupported { .. })
            }
            Self::Depth { .. } | Self::TooLarge { .. } => false,
            Self::Manifest(_)
            | Self::NoEdits
            | Self::Edit { .. }
            | Self::Several(_)
            | Self::Operation { .. }
            | Self::Secrets { .. } => true,
        }
    }

    fn is_operation_error(&self) -> bool {
        match self {
            Self::Files(_) | Self::Depth { .. } | Self::TooLarge { .. } | Self::Manifest(_) => {
                false
            }
            Self::NoEdits
            | Self::Edit { .. }
            | Self::Several(_)
            | Self::Operation { .. }
            | Self::Secrets { .. } => true,
        }
    }
}
