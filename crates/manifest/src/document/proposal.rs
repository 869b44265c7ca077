//! The requested change with all defaults filled in: the input half of a plan.

use std::collections::BTreeMap;

use countersign_core::document::ids::Label;
use countersign_core::document::source_edit::SourceEdit;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::operation::{Action, EditBody, Operation};
use super::tracking::Tracking;

/// Untrusted descriptions of the request. They are shown as quotations and affect no decision.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Intent {
    /// What a person asked for.
    pub request: String,
    /// What the model says its change does.
    pub summary: String,
}

/// The `proposal` of a plan.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Proposal {
    /// Project, as in the trusted configuration.
    pub project: Label,
    /// Name of the plan.
    pub name: Label,
    /// Environment, which determines the quorum.
    pub environment: Label,
    /// Target of that environment.
    pub target: Label,
    /// Principal that signs the planner's statement.
    pub planner: Label,
    /// The principal who requested the change; an empty string if unspecified.
    #[serde(with = "optional_label")]
    #[schemars(with = "String")]
    pub requested_by: Option<Label>,
    /// A description of the request.
    pub intent: Intent,
    /// The operations, in the requested order.
    pub operations: Vec<Operation>,
    /// The texts of the trusted side's risk rule files, by name, so that every reader assesses the
    /// plan with them. Omitted if there are none.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub risk_rules: BTreeMap<String, String>,
    /// The set, release, undo or restore that the operations are. Omitted if they are none.
    #[serde(default, skip_serializing_if = "Tracking::is_empty")]
    pub tracking: Tracking,
    /// The edits in Git that the change comes from, sorted by path. Omitted if there are none, or if
    /// the plan's files are those edits.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sources: Vec<SourceEdit>,
}

impl Proposal {
    /// Whether the user's own runner has planned it, and is to apply it.
    pub fn is_saved_plan(&self) -> bool {
        self.operations
            .iter()
            .any(|one| matches!(&one.action, Action::Module(body) if body.saved_plan))
    }

    /// The proposal's `edit` operation, if it has one.
    pub fn edit(&self) -> Option<(&Operation, &EditBody)> {
        self.operations.iter().find_map(|operation| {
            let Action::Edit(body) = &operation.action else { return None };
            Some((operation, body))
        })
    }
}

mod optional_label {
    use countersign_core::document::ids::Label;
    use serde::{Deserialize as _, Deserializer, Serializer};

    pub(super) fn serialize<S: Serializer>(label: &Option<Label>, s: S) -> Result<S::Ok, S::Error> {
        s.serialize_str(label.as_ref().map_or("", Label::as_str))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(d: D) -> Result<Option<Label>, D::Error> {
        let text = String::deserialize(d)?;
        if text.is_empty() {
            return Ok(None);
        }
        text.parse().map(Some).map_err(serde::de::Error::custom)
    }
}
