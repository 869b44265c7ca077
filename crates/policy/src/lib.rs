//! Policy bundles, their lint, and the worker that evaluates them.
//!
//! A [`bundle::Bundle`] holds the policy files and their digest. The program sends it with a plan
//! to a worker process ([`worker::serve`]), which lints the rules and then evaluates them.
//!
//! An internal crate of the `countersign` program: any release may change its interface.

mod aggregate;
pub mod builtin;
pub mod bundle;
pub mod cost;
mod lint;
mod data;
mod engine;
mod functions;
pub mod input;
mod objects;
pub mod protocol;
pub mod settings_edit;
pub mod test;
mod unread_data;
pub mod verdict;
mod rego_version;
pub mod risk_rules;
pub mod worker;
mod worker_limits;

pub use engine::{ENGINE_NAME, ENGINE_VERSION};
pub use lint::expected_input;
