//! The plan document: the proposal and its effect, as canonical JSON.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::effect::Effect;
use super::proposal::Proposal;

/// The version of the rules that derive classes, the graph, normalized objects and file contents.
/// Older plans keep their bytes and are also evaluated under these rules; newer plans are refused.
pub const RULES: u32 = 2;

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
    /// Version of the derivation rules; [`RULES`] for new plans.
    pub rules: u32,
    /// The requested change.
    pub proposal: Proposal,
    /// Its effect on the target.
    pub effect: Effect,
}
