//! Finds the versions of `countersign.toml`, `trust.json` and the policies that apply, and checks how
//! they came about.

pub(crate) mod left_out;
pub mod lock_out;
pub mod past;
pub mod protected_rules;
pub mod reset;
pub mod rule_history;
pub mod starting_rules;
pub mod validity;
