//! Recognizes secrets, for every target and every output. What it knows is in `rules.toml`.
//!
//! Detection is a guess. It runs when a plan is made or shown, never when one is opened, so the
//! rules can change without breaking stored plans.

mod assignments;
pub mod declared;
mod directives;
mod embedded;
mod escapes;
mod field;
mod hcl_literals;
pub mod manifest_files;
pub mod names;
mod rules;
mod shapes;
pub mod stack;
pub mod text;
mod unparsed_secret;
pub mod values;

pub use field::{Detector, Field};
pub use text::Genre;
