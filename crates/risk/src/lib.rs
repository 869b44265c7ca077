//! Assesses a change: its class, its flags and what depends on it. Performs no I/O.
//!
//! An internal crate of the `countersign` program: any release may change its interface.

pub mod objects;
pub mod rules;
