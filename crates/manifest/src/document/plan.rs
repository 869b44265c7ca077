//! The plan document: the proposal and its effect, as canonical JSON.

use countersign_core::document::source_edit::{SourceContent, SourceEdit};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::effect::Effect;
use super::proposal::Proposal;

/// The latest version of the format of plans. Risk knowledge has none, because every reader assesses
/// a plan itself. Older plans keep their bytes; newer ones are refused.
pub const RULES: u32 = 4;

/// From this version on, a plan stores each object once, and can hold integers beyond 2^53.
pub const PACKED_RULES: u32 = 3;

/// The version of a new plan: the lowest that can hold it, so that earlier releases open the plans of
/// projects that use nothing new.
pub fn rules_for(proposal: &Proposal) -> u32 {
    let version_of = |edit: &SourceEdit| match edit.content {
        SourceContent::Hunks(_) | SourceContent::Digests { .. } => PACKED_RULES,
        SourceContent::PlacedHunks(_) | SourceContent::InChange(_) => RULES,
    };
    proposal.sources.iter().map(version_of).max().unwrap_or(2)
}

/// Version of every document of this project.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ApiVersion {
    /// Version 1.
    #[default]
    #[serde(rename = "countersign/v1")]
    V1,
}

/// The kind of a plan document.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum PlanKind {
    /// A plan.
    #[default]
    Plan,
}

/// `plan.json`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(rename = "Plan")]
pub struct PlanDocument {
    /// `countersign/v1`.
    pub api_version: ApiVersion,
    /// `Plan`.
    pub kind: PlanKind,
    /// Version of the format; see [`rules_for`].
    pub rules: u32,
    /// The requested change.
    pub proposal: Proposal,
    /// Its effect on the target.
    pub effect: Effect,
}
