//! What is asked for: a proposal, or the edits of a Git tree and the objects built from them.
//!
//! An internal crate of the `countersign` program: any release may change its interface.

pub mod request;
pub mod proposal;
