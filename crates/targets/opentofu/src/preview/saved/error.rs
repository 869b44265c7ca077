//! Why a plan file of the user's own runner cannot be used.

use countersign_core::document::exit_code::Code;
use thiserror::Error;

/// Why a saved plan cannot be used.
#[derive(Debug, Error)]
pub enum SavedPlanError {
    /// The file is no plan file, or not one that every reader would read alike.
    #[error("saved-plan: {file} cannot be read as a plan file: {why}")]
    Unreadable {
        /// Its path.
        file: String,
        /// What is wrong with it.
        why: String,
    },
    /// The program wrote it although planning failed.
    #[error("saved-plan: planning failed, so the file has only a part of the changes")]
    Errored,
    /// It was made with `-exclude`.
    #[error("saved-plan: it was made with -exclude, which a plan cannot show")]
    Excludes,
    /// The target's program, as `PATH` has it, is not the one that wrote it.
    #[error(
        "saved-plan: the file is from version {version} of OpenTofu or Terraform, and the `{program}` in PATH cannot read it"
    )]
    OtherProgram {
        /// The target's program.
        program: &'static str,
        /// The version that wrote the file.
        version: String,
    },
    /// Its code or lock file is not what the work tree has.
    #[error("the saved plan was made from other code: {0}")]
    OtherCode(String),
    /// It would be applied to another state than the target's.
    #[error("the saved plan is not for the target's state: {0}")]
    OtherState(String),
    /// It has another value for a variable that the target sets.
    #[error("the saved plan has another value for variable {0} than countersign.toml")]
    OtherVariable(String),
    /// The state has been written since.
    #[error("the state has changed since the plan file was saved")]
    Outdated,
    /// An earlier apply left a state that it could not save.
    #[error("saved-plan: {0} has a state that an earlier apply could not store")]
    UnsavedState(String),
}

impl SavedPlanError {
    pub(in crate::preview) fn code(&self) -> Code {
        match self {
            Self::OtherCode(_) | Self::OtherState(_) | Self::OtherVariable(_) | Self::Outdated => {
                Code::PlanStale
            }
            Self::Unreadable { .. }
            | Self::Errored
            | Self::Excludes
            | Self::OtherProgram { .. }
            | Self::UnsavedState(_) => Code::NotApplyable,
        }
    }

    pub(in crate::preview) fn hint(&self) -> &'static str {
        match self {
            Self::Unreadable { .. } => {
                "pass the file that `plan -out FILE` wrote: not its JSON, and without OpenTofu's plan encryption"
            }
            Self::Errored => "fix what the program's `plan` reports, and save a new plan file",
            Self::Excludes => "use -target instead, with `targeted` in `allow` of the target",
            Self::OtherProgram { .. } => {
                "put the program that planned first in PATH; if it is the other one of `tofu` and `terraform`, correct `program` of the target in countersign.toml"
            }
            Self::OtherCode(_) | Self::Outdated => {
                "run the program's `init` and `plan -out` again in this checkout; approvals hold if the changes are the same"
            }
            Self::OtherState(_) => {
                "plan with the target's backend and workspace; settings that you pass with -backend-config belong in `backend` or `backend-files` of the target too"
            }
            Self::OtherVariable(_) => {
                "plan with that value, or remove it from `variables` of the target"
            }
            Self::UnsavedState(_) => {
                "store it with the program's `state push`, delete it, and save a new plan file"
            }
        }
    }
}
