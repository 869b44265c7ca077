//! Selects and opens ledgers.

#[cfg(feature = "ledger-kubernetes")]
mod kubernetes;
#[cfg(feature = "ledger-object-store")]
mod object_store;
pub(crate) mod open;
pub(crate) mod selection;

use super::WorkflowError;
use crate::ledger::LedgerError;

pub(crate) fn ledger_error(error: &LedgerError) -> WorkflowError {
    WorkflowError::from_error(error.code(), error).hint(error.hint())
}
