//! What all kinds of target share: evidence about them, and editing and reading their values.
//!
//! An internal crate of the `countersign` program: any release may change its interface.

pub mod values;
pub mod editor;
pub mod evidence;
mod connection;

pub use connection::{Connection, Inspect};
