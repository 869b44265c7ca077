//! Selects and opens ledgers.

#[cfg(feature = "ledger-kubernetes")]
mod kubernetes;
#[cfg(feature = "ledger-object-store")]
mod object_store;
pub mod open;
pub mod selection;
