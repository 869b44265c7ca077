//! How severe a change is, and how certain that is. The quorum depends on the class.

use serde::{Deserialize, Serialize};

/// The worst that a change may do, in ascending order of severity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Class {
    /// No effective difference.
    None,
    /// Only new objects.
    Additive,
    /// Stored configuration differs; the platform interrupts nothing.
    Mutating,
    /// Processes are restarted, evicted or scaled down.
    Disruptive,
    /// Something stops for longer than a restart.
    Outage,
    /// Stored bytes are lost.
    DataLoss,
}

impl Class {
    /// All classes, least severe first.
    pub const ALL: [Self; 6] = [
        Self::None,
        Self::Additive,
        Self::Mutating,
        Self::Disruptive,
        Self::Outage,
        Self::DataLoss,
    ];
}

impl std::fmt::Display for Class {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.serialize(f)
    }
}

/// Confidence in the class. Among findings of the worst class, `certain` takes precedence over
/// `unknown`, and `unknown` over `possible`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Certainty {
    /// The effect occurs only if something triggers it later.
    Possible,
    /// A needed fact was not readable, or the kind is not known.
    Unknown,
    /// Evaluated by the target, and every fact was read.
    Certain,
}
