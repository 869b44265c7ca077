//! Selects and opens ledgers.

mod create;
pub mod emergencies;
#[cfg(feature = "ledger-kubernetes")]
mod kubernetes;
#[cfg(feature = "ledger-object-store")]
mod object_store;
pub mod open;
pub mod selection;
pub mod stored_plans;

pub use create::{CreatedLedger, create};
