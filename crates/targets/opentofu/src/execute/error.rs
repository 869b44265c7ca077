//! Errors from applying a plan to a module. Secrets are redacted from all program output.

use thiserror::Error;

use crate::client::{TofuError, quote_hcl};

/// Why a module did not reach the planned state.
#[derive(Debug, Error)]
pub enum ModuleError {
    /// No plan file was kept when the module was planned again.
    #[error("nothing was applied: there is no plan file")]
    NoPlanFile,
    /// The plan file was modified after it was created.
    #[error("nothing was applied: the plan file was changed")]
    PlanFileChanged,
    /// The program failed.
    #[error(transparent)]
    Failed(TofuError),
    /// The state cannot be read after the apply.
    #[error("the state cannot be read, so the result cannot be verified")]
    StateUnreadable(#[source] TofuError),
    /// The state could not be stored.
    #[error("the state could not be stored; it is kept in {place}, and `--resume` stores it")]
    StateNotSaved {
        /// The path of the preserved state file.
        place: String,
        /// Why.
        source: TofuError,
    },
    /// Objects were created but are missing from the state.
    #[error(
        "objects were made and are not in the state; give this apply up with `--abandon --reason …`, add `import` blocks to the module, and plan again: {}",
        imports(.0)
    )]
    Orphaned(Vec<(String, String)>),
    /// The module or its inputs have changed.
    #[error("the rest cannot be applied: {}", .0.join("; "))]
    Drifted(Vec<String>),
}

/// Formats pairs of address and ID on one line.
fn imports(lost: &[(String, String)]) -> String {
    let block =
        |(address, id): &(String, String)| format!("to = {address}, id = {}", quote_hcl(id));
    lost.iter().map(block).collect::<Vec<_>>().join("; ")
}
