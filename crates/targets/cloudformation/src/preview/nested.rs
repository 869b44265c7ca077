//! Observes nested stacks. CloudFormation fetches their templates and creates a change set for
//! each. The plan includes both, so that the approval covers their content.

use std::collections::BTreeMap;

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::TargetIdentity;
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::document::stack::{Deployed, Stack};
use countersign_manifest::template::diff::{self, STACK_TYPE};
use countersign_manifest::template::nested;
use countersign_manifest::template::references::references;
use countersign_project::secrets::stack::Secrets;
use countersign_target::values::entries;
use serde_json::{Value, json};

use super::changes::KNOWN_AFTER_APPLY;
use super::create::{
    find_unsupported_action, has_no_changes, rejection_message, wait_for_change_set,
};
use super::deployed::{self, parse_template};
use super::desired::{self, NO_ECHO_PLACEHOLDER};
use super::error::ObserveError;
use super::mask::StackMasker;
use super::readable::GENERATED_PARAMETERS;
use super::{StackObservation, StackObserver};
use crate::client::{Parameter, ResourceChange};

/// A nested stack as listed in its parent's change set.
pub(super) struct NestedStack {
    /// Its resource in the parent stack.
    pub(super) resource: ResourceRef,
    /// Its ARN; empty if there is none yet.
    physical: String,
    /// ARN of its own change set; empty if there is none.
    change_set: String,
    /// Whether it exists both before and after the change.
    pub(super) stays: bool,
}

impl NestedStack {
    /// Returns `None` for other resource types and for a stack that is removed but retained.
    pub(super) fn from_change(resource: &ResourceRef, change: &ResourceChange) -> Option<Self> {
        let goes = change.action == "Remove";
        let kept = goes && change.policy.starts_with("Retain");
        (change.kind == STACK_TYPE && !kept).then(|| Self {
            resource: resource.clone(),
            physical: change.physical.clone(),
            change_set: if goes { String::new() } else { change.change_set.clone() },
            stays: !goes && change.action != "Add",
        })
    }

    fn is_deleted(&self) -> bool {
        !self.stays && !self.physical.is_empty()
    }
}

/// The parent stack's identity, contents and secrets.
pub(super) type ParentStack<'a> = (&'a TargetIdentity, &'a Stack, &'a Secrets<'a>);

impl StackObserver<'_> {
    /// The nested stacks that are deleted with their parent: all except retained ones.
    pub(super) fn deleted_nested_stacks(
        &self,
        identity: &TargetIdentity,
        stack: &Stack,
    ) -> Result<Vec<NestedStack>, ObserveError> {
        let (Some(deployed), TargetIdentity::Cloudformation { stack: name, stack_id, .. }) =
            (&stack.deployed, identity)
        else {
            return Ok(Vec::new());
        };
        let retained = |logical: &str| {
            let policy = deployed.template.pointer(&format!("/Resources/{logical}/DeletionPolicy"));
            policy.and_then(Value::as_str).is_some_and(|policy| policy.starts_with("Retain"))
        };
        let declared = nested::logical_ids(&deployed.template).filter(|logical| !retained(logical));
        let declared: Vec<&String> = declared.collect();
        if declared.is_empty() {
            return Ok(Vec::new());
        }
        let own = self.connection.service.resources(stack_id);
        let own = own.map_err(|failure| self.connector.request_error(failure))?;
        let inner = |logical: &String| {
            let (resource, change_set) =
                (diff::resource_ref(name, STACK_TYPE, logical), String::new());
            Some(NestedStack {
                resource,
                physical: own.get(logical)?.clone(),
                change_set,
                stays: false,
            })
        };
        Ok(declared.into_iter().filter_map(inner).collect())
    }

    /// Observes a nested stack and its changes, recursively.
    pub(super) fn observe_nested(
        &self,
        around: ParentStack<'_>,
        inner: &NestedStack,
    ) -> Result<StackObservation, ObserveError> {
        let service = &self.connection.service;
        let failed = |failure| self.connector.request_error(failure);
        let logical = inner.resource.name.as_str();
        let refuse = |message: String| self.refuse(format!("nested stack {logical}: {message}"));
        let now = match inner.physical.as_str() {
            "" => None,
            own => service.stack(own).map_err(failed)?,
        };
        let mut known = now
            .as_ref()
            .map(|now| deployed::read(now, self.connector, self.connection))
            .transpose()?;
        let found = match inner.change_set.as_str() {
            "" => None,
            own => Some(wait_for_change_set(service, own, self.connector)?),
        };
        let unchanged = found.as_ref().is_some_and(has_no_changes);
        let template = match (&found, &known) {
            (Some(_), Some(known)) if unchanged => known.template.clone(),
            (Some(found), _) if found.status != "CREATE_COMPLETE" => {
                return refuse(rejection_message(&self.connector.vault().redact(&found.reason)));
            }
            (Some(found), _) => match find_unsupported_action(found) {
                Some(other) => return refuse(other),
                None => parse_template(&service.processed_template(&found.id).map_err(failed)?)?,
            },
            (None, _) if inner.is_deleted() => Value::Null,
            (None, _) => {
                let message = "the service does not say what it would do; make it a stack with a plan of its own";
                return refuse(message.to_owned());
            }
        };
        if let Some(known) = &mut known {
            super::lost_text::restore_template(&mut known.template, &template, found.as_ref());
        }
        let mut identity = nested::child_identity(around.0, logical);
        if let TargetIdentity::Cloudformation { stack_id, .. } = &mut identity {
            stack_id.clone_from(&inner.physical);
        }
        let TargetIdentity::Cloudformation { stack: name, .. } = &identity else {
            return refuse("its target is of another kind".to_owned());
        };
        let id = diff::stack_ref(name).id();
        let none = Value::Null;
        let before = known.as_ref().map_or(&none, |known| &known.template);
        let secrets = Secrets::new(before, &template, &around.1.not_secret)
            .except_guessed(|input| self.connector.vault().recorded().shows_input(name, input));
        if let Some(crossing) = find_secret_leak(around, logical, &secrets, &template) {
            return refuse(crossing);
        }
        let secrets = secrets.with_parameters(&around.2.passed_to(logical));
        let mask = StackMasker {
            secrets: &secrets,
            vault: self.connector.vault(),
            operation: self.operation,
        };
        let given = found.as_ref().map(|found| found.parameters.clone()).unwrap_or_default();
        let deployed = match (&now, &known) {
            (Some(now), Some(known)) => Some(known.to_deployed(now, &mask, &id)?),
            _ => None,
        };
        let mut stack = Stack {
            template: mask.template(&id, template.clone())?,
            parameters: masked_parameters(&given, around.1, logical, &mask, &id)?,
            resolved: desired::resolved_parameters(&template, &given, &mask, &id)?,
            // These settings are inherited from the parent.
            role: String::new(),
            notifications: Vec::new(),
            rollback: json!({}),
            on_failure: String::new(),
            deployment_mode: String::new(),
            import_existing: false,
            tags: BTreeMap::new(),
            capabilities: Vec::new(),
            not_secret: around.1.not_secret.clone(),
            deployed: deployed.map(|deployed| Deployed {
                role: String::new(),
                notifications: Vec::new(),
                rollback: json!({}),
                tags: BTreeMap::new(),
                capabilities: Vec::new(),
                ..deployed
            }),
            said: Vec::new(),
            exports: known.as_ref().map(|known| known.exports.clone()).unwrap_or_default(),
            nested: BTreeMap::new(),
        };
        deployed::clear_unreadable_secrets(&mut stack, mask.secrets);
        let answer = found.map(|found| (!unchanged).then_some(found));
        let (changes, unresolved) = self.collect_changes(&identity, &mask, &mut stack, answer)?;
        Ok((stack, changes, unresolved))
    }
}

/// The value that a template passes to a nested stack's parameter.
fn passed_value<'t>(template: &'t Value, logical: &str, parameter: &str) -> Option<&'t Value> {
    let at = ["Resources", logical, "Properties", "Parameters", parameter];
    at.iter().try_fold(template, |value, name| value.get(name))
}

/// Finds a value passed between parent and nested stack that is secret in only one of them.
fn find_secret_leak(
    (_, around, marks): ParentStack<'_>,
    logical: &str,
    secrets: &Secrets<'_>,
    template: &Value,
) -> Option<String> {
    let declared = around.template.get("Parameters");
    let plain = |value: &Value| {
        let text =
            value.as_str().is_some_and(|text| !text.is_empty() && !text.contains("{{resolve:"));
        let mut named = references(value).into_iter();
        text || named.any(|one| declared.is_some_and(|all| all.get(&one.name).is_some()))
    };
    let clear = secrets.parameters().iter().find(|name| {
        passed_value(&around.template, logical, name)
            .is_some_and(|value| plain(value) && !marks.is_referenced_in(value))
    });
    if let Some(name) = clear {
        return Some(format!(
            "its parameter {name} is secret, and gets a plain value; declare a parameter with `NoEcho: true`, and refer to it"
        ));
    }
    let outputs = entries(template, "Outputs");
    let mut hidden =
        outputs.filter(|(_, output)| secrets.is_referenced_in(output)).map(|(name, _)| name);
    let uses = references(&around.template);
    let used = |name: &&String| {
        let attribute = format!("Outputs.{name}");
        uses.iter().any(|one| one.name == logical && one.attribute == attribute)
    };
    let name = hidden.find(used)?;
    Some(format!(
        "its output {name} contains a secret, which would appear in clear text where the template uses it; store it in Secrets Manager and pass its ARN"
    ))
}

/// The parameters passed by the parent. Null means hidden, or unknown until deploy time.
fn masked_parameters(
    all: &BTreeMap<String, Parameter>,
    around: &Stack,
    logical: &str,
    mask: &StackMasker<'_>,
    stack: &ResourceId,
) -> Result<BTreeMap<String, Value>, ObserveError> {
    // A new stack gets a different ID in every preview.
    let is_new = |name: &str| {
        let words =
            passed_value(&around.template, logical, name).map(references).unwrap_or_default();
        around.deployed.is_none()
            && words.iter().any(|one| {
                let above = around.parameters.get(&one.name);
                GENERATED_PARAMETERS.contains(&one.name.as_str())
                    || above.is_some_and(Value::is_null)
            })
    };
    let mut shown = BTreeMap::new();
    for (name, parameter) in all {
        let value = match parameter.value.as_str() {
            hidden
                if hidden == NO_ECHO_PLACEHOLDER
                    || hidden.contains(KNOWN_AFTER_APPLY)
                    || is_new(name) =>
            {
                Value::Null
            }
            text => mask.parameter(stack, name, text)?,
        };
        shown.insert(name.clone(), value);
    }
    Ok(shown)
}
