//! Tells production from other environments by its name.

use countersign_core::document::ids::Label;

/// The names that production has.
pub const PRODUCTION_NAMES: &[&str] = &["prod", "production", "prd", "live"];

/// Whether an environment is production by another name.
pub fn is_production(environment: &Label) -> bool {
    PRODUCTION_NAMES.contains(&environment.as_str())
}
