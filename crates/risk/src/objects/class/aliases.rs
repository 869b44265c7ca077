//! Aliases for classes and certainties that keep the rules short.

use countersign_manifest::document::effect::{Certainty, Class};

pub(crate) const DATA_LOSS: Class = Class::DataLoss;
pub(crate) const OUTAGE: Class = Class::Outage;
pub(crate) const DISRUPTIVE: Class = Class::Disruptive;
pub(crate) const MUTATING: Class = Class::Mutating;
pub(crate) const ADDITIVE: Class = Class::Additive;
pub(crate) const CERTAIN: Certainty = Certainty::Certain;
pub(crate) const POSSIBLE: Certainty = Certainty::Possible;
pub(crate) const UNKNOWN: Certainty = Certainty::Unknown;
