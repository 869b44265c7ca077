//! Ledger stores on a server that can compare and swap one record at a time.

mod compare_and_swap;
#[cfg(feature = "ledger-kubernetes")]
pub mod kubernetes;
#[cfg(feature = "ledger-object-store")]
pub mod object_store;

pub use compare_and_swap::{SelfTestError, SelfTestReport};
