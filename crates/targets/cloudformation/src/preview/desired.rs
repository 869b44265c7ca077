//! Computes the complete desired state of a stack from the operation, the trusted configuration
//! and the settings carried over from the existing stack.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::ResourceId;
use countersign_core::error_chain;
use countersign_manifest::document::operation::{Operation, StackBody};
use countersign_manifest::document::stack::{Deployed, Export, Stack};
use countersign_manifest::template::diff;
use countersign_project::config::{CloudformationTarget, DeploymentMode, OnFailure};
use countersign_project::custody::vault::{self, Vault};
use countersign_project::secrets::stack::Secrets;
use countersign_target::values::entries;
use serde_json::{Value, json};
use zeroize::Zeroizing;

use super::error::ObserveError;
use super::lost_text::restore_text;
use super::mask::StackMasker;
use crate::client::{ChangeSet, LiveStack, Parameter, Rollback, Trigger};

/// Statuses of a stack that can only be deleted, or has to be fixed by hand.
pub const STUCK_STATUSES: [&str; 7] = [
    "CREATE_FAILED",
    "UPDATE_FAILED",
    "ROLLBACK_COMPLETE",
    "ROLLBACK_FAILED",
    "DELETE_FAILED",
    "UPDATE_ROLLBACK_FAILED",
    "IMPORT_ROLLBACK_FAILED",
];
/// What CloudFormation returns for a `NoEcho` value.
pub(super) const NO_ECHO_PLACEHOLDER: &str = "****";
/// The type prefix of parameters whose value is a Parameter Store name.
const SSM_TYPE_PREFIX: &str = "AWS::SSM::Parameter::Value<";

/// Whether an operation is in progress. A stack that has only a change set counts as absent, not
/// busy.
pub fn is_busy(status: &str) -> bool {
    status.ends_with("_IN_PROGRESS") && status != "REVIEW_IN_PROGRESS"
}

/// Checks that the stack's state allows the operation. Returns `None` if it does not exist.
pub(super) fn check_usable(
    now: Option<LiveStack>,
    body: &StackBody,
) -> Result<Option<LiveStack>, ObserveError> {
    let (stack, deletes) = (body.name.clone(), body.template.is_null());
    let gone = |now: &LiveStack| ["REVIEW_IN_PROGRESS", "DELETE_COMPLETE"].contains(&&*now.status);
    let Some(now) = now.filter(|now| !gone(now)) else {
        return if deletes { Err(ObserveError::Absent(stack)) } else { Ok(None) };
    };
    if !now.parent.is_empty() {
        return Err(ObserveError::Nested { stack, parent: now.parent });
    }
    if deletes && now.protected {
        return Err(ObserveError::Protected(stack));
    }
    let status = now.status.clone();
    if is_busy(&status) {
        return Err(ObserveError::Busy { stack, status });
    }
    if STUCK_STATUSES.contains(&&*status) && !deletes {
        return Err(ObserveError::Stuck { stack, status });
    }
    Ok(Some(now))
}

/// The settings sent to CloudFormation. Contains secrets and must not be displayed.
pub(super) struct DesiredStack {
    /// Parameters by name, as sent; `None` keeps the previous value.
    pub(super) parameters: BTreeMap<String, Option<Zeroizing<String>>>,
    /// Parameters as given in the operation; null for previous and default values.
    given: BTreeMap<String, Value>,
    pub(super) role: String,
    pub(super) notifications: Vec<String>,
    pub(super) rollback: Rollback,
    pub(super) on_failure: &'static str,
    pub(super) deployment_mode: &'static str,
    pub(super) tags: BTreeMap<String, String>,
    /// The bucket for templates that are too large to send inline.
    pub(super) bucket: Option<String>,
    /// Names that look like secrets but are not.
    pub(super) not_secret: BTreeSet<String>,
}

impl DesiredStack {
    /// The settings for deleting a stack.
    pub(super) fn for_deletion(target: &CloudformationTarget, now: Option<&LiveStack>) -> Self {
        let role = target.role.clone().or_else(|| now.map(|now| now.role.clone()));
        Self {
            parameters: BTreeMap::new(),
            given: BTreeMap::new(),
            role: role.unwrap_or_default(),
            notifications: Vec::new(),
            rollback: Rollback::default(),
            on_failure: "",
            deployment_mode: mode(target),
            tags: BTreeMap::new(),
            bucket: None,
            not_secret: target.not_secret.clone(),
        }
    }

    pub(super) fn new(
        operation: &Operation,
        body: &StackBody,
        target: &CloudformationTarget,
        now: Option<&LiveStack>,
        vault: &Vault,
    ) -> Result<Self, ObserveError> {
        let refuse = |message: String| Err(ObserveError::operation(operation, message));
        let none = Value::Null;
        let secrets = Secrets::new(&none, &body.template, &target.not_secret)
            .except_guessed(|name| vault.recorded().shows_input("", name));
        let (mut parameters, mut given) = (BTreeMap::new(), BTreeMap::new());
        let id = diff::stack_ref(&body.name).id();
        for (name, about) in entries(&body.template, "Parameters") {
            let kept = body.parameters.get(name) == Some(&Value::Null);
            let asked = body.parameters.get(name).filter(|value| !value.is_null());
            let before = now.and_then(|now| now.parameters.get(name));
            let secret = secrets.parameters().contains(name);
            let value = match (asked, before) {
                (Some(value), _) => match countersign_manifest::mask::reference(value) {
                    Some(Ok(entry)) => {
                        let value = vault.value(&entry, &id, &vault::parameter_pointer(name));
                        let value = match value {
                            Ok(value) => std::str::from_utf8(value).map_err(|e| e.to_string()),
                            Err(error) => Err(error_chain::to_line(&error)),
                        };
                        match value {
                            Ok(value) => Some(Zeroizing::new(value.to_owned())),
                            Err(why) => return refuse(format!("parameter {name}: {why}")),
                        }
                    }
                    Some(Err(error)) => return refuse(format!("parameter {name}: {error}")),
                    None if secret && *value != "" => {
                        return refuse(format!(
                            "parameter {name} is secret: give it as `{{\"$secret\": \"name\"}}`, an entry of countersign.toml"
                        ));
                    }
                    None => Some(Zeroizing::new(parameter_text(value))),
                },
                (None, Some(before)) if before.value == NO_ECHO_PLACEHOLDER || secret => None,
                (None, Some(before)) => Some(Zeroizing::new(before.value.clone())),
                (None, None) if kept => {
                    return refuse(format!("parameter {name} has no previous value to keep"));
                }
                (None, None) => match about.get("Default") {
                    Some(default) => Some(Zeroizing::new(parameter_text(default))),
                    None => {
                        return refuse(format!("parameter {name} has no value, and no default"));
                    }
                },
            };
            given.insert(name.clone(), asked.cloned().unwrap_or_default());
            parameters.insert(name.clone(), value);
        }
        if let Some(name) = body.parameters.keys().find(|name| !parameters.contains_key(*name)) {
            return refuse(format!("the template has no parameter {name}"));
        }
        let stuck = |own: &Option<Vec<String>>, of: fn(&LiveStack) -> &Vec<String>| {
            own.clone().or_else(|| now.map(of).cloned()).unwrap_or_default()
        };
        let rollback = match &target.rollback {
            Some(configured) => {
                let plain = configured.alarms.iter().map(|arn| (arn, "AWS::CloudWatch::Alarm"));
                let composite = configured.composite_alarms.iter();
                let composite = composite.map(|arn| (arn, "AWS::CloudWatch::CompositeAlarm"));
                let trigger = |(arn, kind): (&String, &str)| Trigger {
                    arn: arn.clone(),
                    kind: kind.to_owned(),
                };
                let triggers = plain.chain(composite).map(trigger).collect();
                Rollback { triggers, minutes: i32::from(configured.minutes) }
            }
            None => now.map(|now| now.rollback.clone()).unwrap_or_default(),
        };
        let role = target.role.clone().or_else(|| now.map(|now| now.role.clone()));
        let tags = match (body.tags.is_empty(), now) {
            (true, Some(now)) => now.tags.clone(),
            _ => body.tags.clone(),
        };
        Ok(Self {
            parameters,
            given,
            role: role.unwrap_or_default(),
            notifications: stuck(&target.notifications, |now| &now.notifications),
            rollback,
            on_failure: match (target.on_failure, now) {
                (OnFailure::Rollback, _) | (OnFailure::Delete, Some(_)) => "ROLLBACK",
                (OnFailure::Delete, None) => "DELETE",
                (OnFailure::DoNothing, _) => "DO_NOTHING",
            },
            deployment_mode: mode(target),
            tags,
            bucket: target.bucket.clone(),
            not_secret: target.not_secret.clone(),
        })
    }

    /// The parameters of a request. A previous value with a `?` may have lost characters on its way to
    /// us, so CloudFormation is asked to keep its own copy.
    pub(super) fn parameters_to_send(
        &self,
        now: Option<&LiveStack>,
    ) -> BTreeMap<String, Option<Zeroizing<String>>> {
        let mut parameters = self.parameters.clone();
        for (name, value) in &mut parameters {
            let previous = now.and_then(|now| now.parameters.get(name));
            if self.given.get(name).is_some_and(Value::is_null)
                && previous.is_some_and(|previous| previous.value.contains('?'))
            {
                *value = None;
            }
        }
        parameters
    }

    /// The stack with the characters that its parameters and tags have lost, unless the change set
    /// says that they change.
    pub(super) fn restore_settings(
        &self,
        live: &LiveStack,
        change_set: Option<&ChangeSet>,
    ) -> LiveStack {
        let changes = change_set.iter().flat_map(|change_set| &change_set.changes);
        let details: Vec<_> = changes.flat_map(|change| &change.details).collect();
        let mut live = live.clone();
        for (name, parameter) in &mut live.parameters {
            if let Some(Some(desired)) = self.parameters.get(name)
                && !details.iter().any(|detail| detail.entity == *name)
            {
                restore_text(&mut parameter.value, desired);
            }
        }
        if !details.iter().any(|detail| detail.attribute == "Tags") {
            for (name, value) in &mut live.tags {
                restore_text(value, self.tags.get(name).map_or("", String::as_str));
            }
        }
        live
    }

    /// Returns the parameters with secrets masked.
    pub(super) fn masked_parameters(
        &self,
        mask: &StackMasker<'_>,
        stack: &ResourceId,
    ) -> Result<BTreeMap<String, Value>, ObserveError> {
        let mut shown = BTreeMap::new();
        for (name, value) in &self.parameters {
            let given = self.given.get(name).filter(|given| !given.is_null());
            let Some(value) = value else {
                shown.insert(name.clone(), Value::Null);
                continue;
            };
            let at = vault::parameter_pointer(name);
            let exposed = mask.hides_content(stack, name, value);
            let entry = given.and_then(countersign_manifest::mask::reference).and_then(Result::ok);
            let plain = || given.cloned().unwrap_or_else(|| Value::from(value.as_str()));
            let value = match (entry, mask.secrets.parameters().contains(name)) {
                (Some(entry), _) => {
                    let masked = mask.value(stack, &at, &Value::from(value.as_str()))?;
                    json!({"$secret": {"name": entry, "value": masked}})
                }
                (None, secret) if (secret && !value.is_empty()) || exposed => {
                    mask.value(stack, &at, &plain())?
                }
                (None, _) => plain(),
            };
            shown.insert(name.clone(), value);
        }
        Ok(shown)
    }

    /// The stack as it will be sent.
    pub(super) fn into_stack(
        self,
        body: &StackBody,
        parameters: BTreeMap<String, Value>,
        resolved: BTreeMap<String, Value>,
        deployed: Option<Deployed>,
        exports: Vec<Export>,
    ) -> Stack {
        Stack {
            template: body.template.clone(),
            parameters,
            resolved,
            role: self.role,
            notifications: self.notifications,
            rollback: rollback_to_json(&self.rollback),
            on_failure: self.on_failure.to_owned(),
            deployment_mode: self.deployment_mode.to_owned(),
            import_existing: false,
            nested: BTreeMap::new(),
            tags: self.tags,
            capabilities: body.capabilities.clone(),
            not_secret: self.not_secret,
            deployed,
            said: Vec::new(),
            exports,
        }
    }
}

/// The API name of the deployment mode. Stacks do not remember it; the default is standard.
fn mode(target: &CloudformationTarget) -> &'static str {
    match target.deployment_mode {
        DeploymentMode::Standard => "STANDARD",
        DeploymentMode::Express => "EXPRESS",
    }
}

/// Formats a parameter value for the API.
fn parameter_text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(items) => items.iter().map(parameter_text).collect::<Vec<_>>().join(","),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::Object(_) => value.to_string(),
    }
}

/// A rollback configuration in API format; empty if there is none.
pub(super) fn rollback_to_json(rollback: &Rollback) -> Value {
    let Rollback { triggers, minutes } = rollback;
    if triggers.is_empty() && *minutes == 0 {
        return json!({});
    }
    let triggers: Vec<Value> =
        triggers.iter().map(|trigger| json!({"Arn": trigger.arn, "Type": trigger.kind})).collect();
    json!({"RollbackTriggers": triggers, "MonitoringTimeInMinutes": minutes})
}

/// The resolved values of Parameter Store parameters.
pub(super) fn resolved_parameters(
    template: &Value,
    parameters: &BTreeMap<String, Parameter>,
    mask: &StackMasker<'_>,
    stack: &ResourceId,
) -> Result<BTreeMap<String, Value>, ObserveError> {
    let by_name = |name: &str| {
        let kind = template.get("Parameters").and_then(|all| all.get(name)?.get("Type"));
        kind.and_then(Value::as_str).is_some_and(|kind| kind.starts_with(SSM_TYPE_PREFIX))
    };
    let mut found = BTreeMap::new();
    for (name, parameter) in parameters.iter().filter(|(name, _)| by_name(name)) {
        found.insert(name.clone(), mask.parameter(stack, name, &parameter.resolved)?);
    }
    Ok(found)
}
