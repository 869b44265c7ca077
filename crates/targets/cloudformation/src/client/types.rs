//! Stacks and stack events, reduced to the fields that Countersign uses.

use std::collections::BTreeMap;

use aws_sdk_cloudformation::types;
use countersign_core::collect::CollectMap as _;

/// The current state of a stack.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LiveStack {
    /// Its ARN, which changes if the stack is recreated under the same name.
    pub id: String,
    /// Its name.
    pub name: String,
    /// `CREATE_COMPLETE`, `UPDATE_IN_PROGRESS` ...
    pub status: String,
    /// Why it has that status; may be empty.
    pub reason: String,
    /// Its parameters by name.
    pub parameters: BTreeMap<String, Parameter>,
    /// ARN of its service role; empty if none.
    pub role: String,
    /// ARNs that are notified.
    pub notifications: Vec<String>,
    /// Its rollback triggers.
    pub rollback: Rollback,
    /// Its tags by key.
    pub tags: BTreeMap<String, String>,
    /// Capabilities that were acknowledged.
    pub capabilities: Vec<String>,
    /// Its outputs, in the order of their names.
    pub outputs: Vec<Output>,
    /// Whether it is protected from deletion.
    pub protected: bool,
    /// ARN of the change set that was executed last; empty if none was.
    pub change_set: String,
    /// When it was last updated, or else created.
    pub last_updated: String,
    /// ARN of the parent of a nested stack; empty otherwise.
    pub parent: String,
}

/// A parameter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Parameter {
    /// Its value; `****` where the template marks it as secret.
    pub value: String,
    /// The value resolved from Parameter Store; empty for other parameter types.
    pub resolved: String,
}

/// An output.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Output {
    /// Its name in the template.
    pub key: String,
    /// Its value.
    pub value: String,
    /// The export name; empty if it is not exported.
    pub export: String,
}

/// Alarms that roll back an operation even if it has not failed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rollback {
    /// Alarms.
    pub triggers: Vec<Trigger>,
    /// How long they are monitored after the operation.
    pub minutes: i32,
}

/// An alarm.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Trigger {
    /// Its ARN.
    pub arn: String,
    /// Its type, such as `AWS::CloudWatch::Alarm`.
    pub kind: String,
}

/// Something that happened to a stack or one of its resources.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StackEvent {
    /// The event ID.
    pub id: String,
    /// The resource's logical ID, or the stack's name for the stack itself.
    pub logical: String,
    /// The resource's physical ID, or the stack's ARN for the stack itself.
    pub physical: String,
    /// Its type.
    pub kind: String,
    /// `CREATE_IN_PROGRESS`, `UPDATE_FAILED` ...
    pub status: String,
    /// The status reason, written by the resource provider; may be empty.
    pub reason: String,
    /// The token of the request that started the operation; empty if it had none.
    pub token: String,
}

pub(super) fn convert_stack(stack: types::Stack) -> LiveStack {
    let changed = stack.last_updated_time.or(stack.creation_time);
    let mut outputs: Vec<Output> = stack
        .outputs
        .unwrap_or_default()
        .into_iter()
        .map(|output| Output {
            key: output.output_key.unwrap_or_default(),
            value: output.output_value.unwrap_or_default(),
            export: output.export_name.unwrap_or_default(),
        })
        .collect();
    outputs.sort();
    let capabilities = stack.capabilities.unwrap_or_default();
    LiveStack {
        id: stack.stack_id.unwrap_or_default(),
        name: stack.stack_name.unwrap_or_default(),
        status: stack.stack_status.map(|status| status.as_str().to_owned()).unwrap_or_default(),
        reason: stack.stack_status_reason.unwrap_or_default(),
        parameters: convert_parameters(stack.parameters),
        role: stack.role_arn.unwrap_or_default(),
        notifications: stack.notification_arns.unwrap_or_default(),
        rollback: convert_rollback(stack.rollback_configuration),
        tags: convert_tags(stack.tags),
        capabilities: capabilities.iter().map(|one| one.as_str().to_owned()).collect(),
        outputs,
        protected: stack.enable_termination_protection.unwrap_or_default(),
        change_set: stack.change_set_id.unwrap_or_default(),
        last_updated: changed.map(|time| time.to_string()).unwrap_or_default(),
        parent: stack.parent_id.unwrap_or_default(),
    }
}

pub(super) fn convert_parameters(
    all: Option<Vec<types::Parameter>>,
) -> BTreeMap<String, Parameter> {
    let one = |parameter: types::Parameter| {
        let value = parameter.parameter_value.unwrap_or_default();
        let resolved = parameter.resolved_value.unwrap_or_default();
        Some((parameter.parameter_key?, Parameter { value, resolved }))
    };
    all.unwrap_or_default().into_iter().filter_map(one).collect_map()
}

fn convert_tags(all: Option<Vec<types::Tag>>) -> BTreeMap<String, String> {
    let all = all.unwrap_or_default().into_iter();
    all.filter_map(|tag| Some((tag.key?, tag.value.unwrap_or_default()))).collect_map()
}

fn convert_rollback(rollback: Option<types::RollbackConfiguration>) -> Rollback {
    let Some(rollback) = rollback else { return Rollback::default() };
    let triggers = rollback.rollback_triggers.unwrap_or_default().into_iter();
    let one = |trigger: types::RollbackTrigger| Trigger {
        arn: trigger.arn.unwrap_or_default(),
        kind: trigger.r#type.unwrap_or_default(),
    };
    let minutes = rollback.monitoring_time_in_minutes.unwrap_or_default();
    Rollback { triggers: triggers.map(one).collect(), minutes }
}

pub(super) fn convert_event(event: types::StackEvent) -> StackEvent {
    let status = event.resource_status.map(|status| status.as_str().to_owned());
    StackEvent {
        id: event.event_id.unwrap_or_default(),
        logical: event.logical_resource_id.unwrap_or_default(),
        physical: event.physical_resource_id.unwrap_or_default(),
        kind: event.resource_type.unwrap_or_default(),
        status: status.unwrap_or_default(),
        reason: event.resource_status_reason.unwrap_or_default(),
        token: event.client_request_token.unwrap_or_default(),
    }
}
