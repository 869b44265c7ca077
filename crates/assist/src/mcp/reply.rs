//! The result of a tool: masked text, and the same as structured content.

use countersign_commands::PlanStatus;
use countersign_core::document::ids::Digest;
use countersign_project::custody::masked::{Masked, Masker};
use countersign_project::workflow_error::WorkflowError;
use rmcp::model::{CallToolResult, ContentBlock};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// No arguments, or no members besides the text.
#[derive(Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Nothing {}

pub(super) fn first_page() -> usize {
    1
}

pub(super) struct Reply {
    text: Masked,
    data: Value,
}

impl Reply {
    /// `data` has no values of a target, or only masked ones. Known secrets are hidden in it anyway.
    pub(super) fn new(text: Masked, data: &impl Serialize, masker: &Masker) -> Self {
        let mut data = serde_json::to_value(data).unwrap_or_default();
        mask_strings(&mut data, masker);
        Self { text, data }
    }

    pub(super) fn of_error(error: WorkflowError, masker: &Masker) -> Self {
        let error = error.masked(masker);
        let data = json!({"error": {"code": error.code().name(), "message": error.message(), "causes": error.causes(), "hints": error.hints()}});
        Self::new(
            masker.mask_rendered(&countersign_review::error_text(&error, None)),
            &data,
            masker,
        )
    }

    /// Some clients show a model only the structured content, so that has the text too.
    pub(super) fn into_result(mut self, is_error: bool) -> CallToolResult {
        let content = vec![ContentBlock::text(self.text.as_str())];
        let mut result = if is_error {
            CallToolResult::error(content)
        } else {
            CallToolResult::success(content)
        };
        json_patch::merge(&mut self.data, &json!({"text": self.text}));
        result.structured_content = Some(self.data);
        result
    }
}

fn mask_strings(value: &mut Value, masker: &Masker) {
    match value {
        Value::String(text) => *text = masker.mask_rendered(text).to_string(),
        Value::Array(items) => items.iter_mut().for_each(|item| mask_strings(item, masker)),
        Value::Object(members) => {
            members.values_mut().for_each(|member| mask_strings(member, masker))
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Plans {
    plans: Vec<PlanSummary>,
}

#[derive(Serialize, JsonSchema)]
struct PlanSummary {
    name: String,
    state: &'static str,
    /// Absent if the plan cannot be opened
    #[serde(skip_serializing_if = "Option::is_none")]
    digest: Option<Digest>,
    /// The first changes
    changes: Vec<ChangeSummary>,
    /// The rules that deny it
    denied: Vec<Value>,
    /// The approvals that are missing, and who can give them
    missing: Value,
    next: String,
}

#[derive(Serialize, JsonSchema)]
struct ChangeSummary {
    object: String,
    actions: Value,
    class: Value,
}

/// How many plans, and changes of all plans, are listed.
const MAX_ENTRIES: usize = 100;

impl Plans {
    pub(super) fn of(found: &[PlanStatus]) -> Self {
        let summary = |one: &PlanStatus| {
            let examined = one.examined.as_deref();
            let changes = examined
                .iter()
                .flat_map(|own| &own.plan().document().effect.changes)
                .filter(|change| !change.actions.is_empty());
            let changes = changes.take(MAX_ENTRIES / found.len()).map(|change| ChangeSummary {
                object: countersign_manifest::object::display_id(&change.id),
                actions: json!(change.actions),
                class: json!(change.class),
            });
            let denials = examined
                .and_then(|own| own.verdict())
                .into_iter()
                .flat_map(|verdict| &verdict.deny);
            PlanSummary {
                name: one
                    .raw_path
                    .trim_end_matches('/')
                    .rsplit('/')
                    .next()
                    .unwrap_or_default()
                    .to_owned(),
                state: one.state.word(),
                digest: one.digest,
                changes: changes.collect(),
                denied: denials
                    .take(MAX_ENTRIES)
                    .filter_map(|finding| json!(finding).get("rule").cloned())
                    .collect(),
                missing: json!(
                    examined.and_then(|own| own.quorum()).map(|standing| &standing.missing)
                ),
                next: one.next.clone(),
            }
        };
        Self { plans: found.iter().take(MAX_ENTRIES).map(summary).collect() }
    }
}
