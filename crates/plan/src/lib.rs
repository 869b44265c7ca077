//! Makes and opens plans, and assesses their risk. Performs no I/O, edits no text and guesses no
//! secret, so the result depends on the bytes of a plan alone.
//!
//! An internal crate of the `countersign` program: any release may change its interface.

pub mod mask;
pub mod manifest;
pub mod template;
pub mod risk;
pub mod objects;
pub mod check;
mod plan;

pub use plan::*;
