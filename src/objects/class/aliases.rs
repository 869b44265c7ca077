//! Aliases for classes and certainties that keep the rules short.

use crate::document::effect::{Certainty, Class};

pub(crate) const D: Class = Class::DataLoss;
pub(crate) const O: Class = Class::Outage;
pub(crate) const R: Class = Class::Disruptive;
pub(crate) const M: Class = Class::Mutating;
pub(crate) const A: Class = Class::Additive;
pub(crate) const SURE: Certainty = Certainty::Certain;
pub(crate) const MAY: Certainty = Certainty::Possible;
pub(crate) const UNREAD: Certainty = Certainty::Unknown;
