//! Tells production from other environments by its name.

use countersign_core::document::ids::Label;

/// Whether an environment is production by another name.
pub fn is_production(environment: &Label) -> bool {
    matches!(environment.as_str(), "production" | "prod" | "prd" | "live")
}
