//! The statement that a planner signs for each plan.

use countersign_core::document::ids::{Digest, Label};
use countersign_core::document::statement::Predicate;
use countersign_core::instant::Instant;
use serde::{Deserialize, Deserializer, Serialize};

/// The planner's predicate: who planned and from which input, plus the volatile details that the
/// plan omits.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct PlannerPredicate {
    /// Principal that planned: the plan's `planner`.
    pub principal: Label,
    /// When the plan was made.
    pub planned_at: Instant,
    /// `countersign <version>`.
    pub generator: String,
    /// `provider/name` of the model; empty if none was named.
    pub model: String,
    /// SHA-256 of the prompt; empty if none was given.
    pub prompt_digest: String,
    /// SHA-256 of the evidence given to the model; for several items, of their digests, one per
    /// line. Omitted if there was none.
    #[serde(default, skip_serializing_if = "String::is_empty", deserialize_with = "filled")]
    pub evidence_digest: String,
    /// SHA-256 of what the model wrote, as it was read.
    pub input_digest: Digest,
    /// Commit of the project, if it is a Git checkout; else empty.
    pub commit: String,
    /// Present if a pipeline planned a pull request: its author, or empty if the job was not told.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request_author: Option<String>,
}

/// Rejects an empty string: the field must be omitted instead, so that each statement has one
/// encoding.
fn filled<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    let text = String::deserialize(from)?;
    match text.is_empty() {
        true => Err(serde::de::Error::custom("an empty field must be omitted")),
        false => Ok(text),
    }
}

impl Predicate for PlannerPredicate {
    const TYPE: &'static str = "urn:countersign:planner:v1";
}
