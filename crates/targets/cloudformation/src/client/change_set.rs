//! Change sets as CloudFormation describes them.

use std::collections::BTreeMap;

use aws_sdk_cloudformation::operation::describe_change_set::DescribeChangeSetOutput;
use aws_sdk_cloudformation::types;

use super::types::{Parameter, convert_parameters};

/// A change set, with all response pages merged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeSet {
    /// Its ARN.
    pub id: String,
    /// ARN of the stack.
    pub stack_id: String,
    /// `CREATE_COMPLETE`, `FAILED` ...
    pub status: String,
    /// The status reason; may be empty.
    pub reason: String,
    /// `STANDARD`, or `EXPRESS`: complete once its resources are configured.
    pub mode: String,
    /// Whether an express deployment skips rollback on failure.
    pub disable_rollback: bool,
    /// Whether it imports existing resources that belong to no stack.
    pub imports: bool,
    /// Effective parameters by name.
    pub parameters: BTreeMap<String, Parameter>,
    /// What would change.
    pub changes: Vec<ResourceChange>,
}

impl ChangeSet {
    /// Fills in a missing reason and missing resources from another description.
    pub(super) fn merge(mut self, other: Self) -> Self {
        let known =
            |change: &ResourceChange| self.changes.iter().any(|one| one.logical == change.logical);
        let more: Vec<_> = other.changes.into_iter().filter(|change| !known(change)).collect();
        self.changes.extend(more);
        if self.reason.is_empty() {
            self.reason = other.reason;
        }
        self
    }
}

/// The planned change to one resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResourceChange {
    /// `Add`, `Modify`, `Remove` ...
    pub action: String,
    /// The logical ID.
    pub logical: String,
    /// The physical ID; empty if there is none yet.
    pub physical: String,
    /// Its type.
    pub kind: String,
    /// `True`, `False` or `Conditional`; empty if not reported.
    pub replacement: String,
    /// `Delete`, `Retain` ...; empty if not reported.
    pub policy: String,
    /// Which attributes: `Properties`, `Tags` ...
    pub scope: Vec<String>,
    /// The causes of the change.
    pub details: Vec<ChangeDetail>,
    /// The resource before the change, as JSON text; `None` if not reported.
    pub before: Option<String>,
    /// The resource after the change.
    pub after: Option<String>,
    /// For a nested stack, the ARN of its change set; empty if there is none.
    pub change_set: String,
}

/// Why a resource would change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeDetail {
    /// The attribute: `Properties` ...
    pub attribute: String,
    /// Name of the property; may be empty.
    pub name: String,
    /// Its JSON pointer within the resource; may be empty.
    pub path: String,
    /// `Never`, `Conditionally`, `Always`; may be empty.
    pub recreation: String,
    /// `Static`, `Dynamic`; may be empty.
    pub evaluation: String,
    /// `DirectModification` ...; may be empty.
    pub source: String,
    /// What causes it; may be empty.
    pub entity: String,
    /// The new value; may be truncated.
    pub after: String,
}

/// An entry in a stack's list of change sets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeSetSummary {
    /// Its ARN.
    pub id: String,
    /// Its name.
    pub name: String,
    /// Its description; may be empty.
    pub description: String,
    /// The creation time, as a Unix timestamp.
    pub created: i64,
}

/// Converts one response page. Its changes are appended to `changes` instead of being returned.
pub(super) fn convert_page(
    page: DescribeChangeSetOutput,
    changes: &mut Vec<ResourceChange>,
) -> ChangeSet {
    let deployment = page.deployment_config.as_ref();
    let mode = deployment.and_then(|deployment| deployment.mode.as_ref());
    let keeps = deployment.and_then(|deployment| deployment.disable_rollback);
    let found = page.changes.unwrap_or_default().into_iter();
    changes.extend(found.filter_map(|found| found.resource_change).map(convert_change));
    ChangeSet {
        id: page.change_set_id.unwrap_or_default(),
        stack_id: page.stack_id.unwrap_or_default(),
        status: page.status.map(|status| status.as_str().to_owned()).unwrap_or_default(),
        reason: page.status_reason.unwrap_or_default(),
        mode: mode.map_or("STANDARD", |mode| mode.as_str()).to_owned(),
        disable_rollback: keeps.unwrap_or_default(),
        imports: page.import_existing_resources.unwrap_or_default(),
        parameters: convert_parameters(page.parameters),
        changes: Vec::new(),
    }
}

fn convert_change(change: types::ResourceChange) -> ResourceChange {
    let scope = change.scope.unwrap_or_default();
    ResourceChange {
        action: change.action.map(|action| action.as_str().to_owned()).unwrap_or_default(),
        logical: change.logical_resource_id.unwrap_or_default(),
        physical: change.physical_resource_id.unwrap_or_default(),
        kind: change.resource_type.unwrap_or_default(),
        replacement: change.replacement.map(|r| r.as_str().to_owned()).unwrap_or_default(),
        policy: change.policy_action.map(|policy| policy.as_str().to_owned()).unwrap_or_default(),
        scope: scope.iter().map(|attribute| attribute.as_str().to_owned()).collect(),
        details: change.details.unwrap_or_default().into_iter().map(convert_detail).collect(),
        before: change.before_context,
        after: change.after_context,
        change_set: change.change_set_id.unwrap_or_default(),
    }
}

fn convert_detail(detail: types::ResourceChangeDetail) -> ChangeDetail {
    let target = detail.target;
    let target = target.as_ref();
    let text = |text: Option<&str>| text.unwrap_or_default().to_owned();
    let evaluation = detail.evaluation.as_ref().map(types::EvaluationType::as_str);
    let source = detail.change_source.as_ref().map(types::ChangeSource::as_str);
    ChangeDetail {
        attribute: text(target.and_then(|t| t.attribute.as_ref()).map(|a| a.as_str())),
        name: text(target.and_then(|t| t.name.as_deref())),
        path: text(target.and_then(|t| t.path.as_deref())),
        recreation: text(target.and_then(|t| t.requires_recreation.as_ref()).map(|r| r.as_str())),
        evaluation: text(evaluation),
        source: text(source),
        entity: detail.causing_entity.unwrap_or_default(),
        after: text(target.and_then(|t| t.after_value.as_deref())),
    }
}

pub(super) fn convert_summary(summary: types::ChangeSetSummary) -> ChangeSetSummary {
    ChangeSetSummary {
        id: summary.change_set_id.unwrap_or_default(),
        name: summary.change_set_name.unwrap_or_default(),
        description: summary.description.unwrap_or_default(),
        created: summary.creation_time.map(|time| time.secs()).unwrap_or_default(),
    }
}
