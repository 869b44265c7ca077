//! The ledger, which lets an approval be used once, and the record of what was applied.
//!
//! An internal crate of the `countersign` program: any release may change its interface.

pub mod applied;
mod ledger;

pub use ledger::*;
