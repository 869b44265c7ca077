//! The statements that Countersign signs, and who may sign them: canonical JSON, statements, keys,
//! the trust root and the quorum. Performs no I/O.
//!
//! An internal crate of the `countersign` program: any release may change its interface.

pub mod collect;
pub mod error_chain;
pub mod instant;
pub mod document;
pub mod trust;
