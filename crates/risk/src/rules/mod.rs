//! What is known about the risks of resource types: rule files, and the checks of cloud resources
//! that need code. `docs/reference/risk-rules.md` describes the format.

pub(crate) mod baseline;
mod builtin;
pub(crate) mod cause;
pub mod cloud;
mod compare;
mod diff;
mod embedded;
mod equivalent;
mod evaluate;
mod file;
pub mod format;
pub mod module_types;
pub mod pattern;
pub(crate) mod quote;
pub(crate) mod ranges;
pub mod references;
mod rule_set;
pub mod stack_types;

pub use evaluate::{Evaluation, Match, Subject};
pub use file::{RuleFileError, SUFFIX};
pub use rule_set::RuleSet;
