//! Reads the deployed stack: its template, parameters and the importers of its exports.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::ResourceId;
use countersign_manifest::cloudformation_tags::Dialect;
use countersign_manifest::document::json::map_texts;
use countersign_manifest::document::stack::{Deployed, Export, Stack};
use countersign_manifest::template::unpinned;
use countersign_manifest::{Limits, read};
use countersign_project::secrets::stack::Secrets;
use countersign_risk::objects::observed::ObservedChange;
use serde_json::Value;

use super::connection::{AccountConnection, AwsConnector};
use super::desired::{self, NO_ECHO_PLACEHOLDER, STUCK_STATUSES};
use super::error::ObserveError;
use super::join_thread;
use super::lost_text::PLACEHOLDER;
use super::mask::StackMasker;
use crate::client::LiveStack;

/// Stack data that `DescribeStacks` does not return.
pub(super) struct StackDetails {
    /// The template, unmasked.
    pub(super) template: Value,
    /// For a stack in a failed state, the resources that still exist.
    remaining: Option<BTreeMap<String, String>>,
    /// Exports that others import.
    pub(super) exports: Vec<Export>,
}

/// Reads the template, the importers and a stuck stack's remaining resources concurrently.
pub(super) fn read(
    live: &LiveStack,
    connector: &AwsConnector,
    connection: &AccountConnection,
) -> Result<StackDetails, ObserveError> {
    let service = &connection.service;
    let (template, importers, left) = std::thread::scope(|scope| {
        let exported = live.outputs.iter().filter(|output| !output.export.is_empty());
        let asked: Vec<_> = exported
            .map(|output| (&output.export, scope.spawn(|| service.importers(&output.export))))
            .collect();
        let stuck = STUCK_STATUSES.contains(&&*live.status);
        let left = stuck.then(|| scope.spawn(|| service.resources(&live.id)));
        let template = service.template(&live.id).and_then(|text| match parse_template(&text) {
            Ok(template) if unpinned::has_macros(&template) => {
                Ok(parse_template(&service.processed_template(&live.id)?))
            }
            template => Ok(template),
        });
        let told: Vec<_> = asked.into_iter().map(|(name, one)| (name, join_thread(one))).collect();
        (template, told, left.map(join_thread).transpose())
    });
    let template = template.map_err(|failure| connector.request_error(failure))?;
    let left = left.map_err(|failure| connector.request_error(failure))?;
    let mut exports = Vec::new();
    for (name, importers) in importers {
        let importers = importers.map_err(|failure| connector.request_error(failure))?;
        let importers: BTreeSet<String> = importers.into_iter().collect();
        if !importers.is_empty() {
            exports.push(Export { name: name.clone(), importers });
        }
    }
    exports.sort();
    Ok(StackDetails { template: template?, remaining: left, exports })
}

/// Parses a deployed template, which any tool may have written: JSON, or YAML with short forms.
pub(super) fn parse_template(text: &str) -> Result<Value, ObserveError> {
    // To YAML, a `?` that has replaced the first character of a value begins a key.
    if text.contains("? ") || text.contains("?\n") || text.contains("?\r") {
        let has_placeholder = text.contains(PLACEHOLDER) || text.to_lowercase().contains("f8fd");
        if !has_placeholder && let Ok(template) = parse_text(&text.replace('?', PLACEHOLDER)) {
            return Ok(map_texts(&template, &mut |text| text.replace(PLACEHOLDER, "?")));
        }
    }
    parse_text(text)
}

fn parse_text(text: &str) -> Result<Value, ObserveError> {
    let read::ParseOutput { documents, problems } =
        read::parse_as(text, &Limits::default(), Dialect::Deployed);
    match (documents.into_iter().next(), problems.first()) {
        (Some(document), None) => Ok(document.value),
        (_, Some(problem)) => Err(ObserveError::Deployed(problem.to_string())),
        (None, None) => Err(ObserveError::Deployed("it is empty".to_owned())),
    }
}

impl StackDetails {
    /// Returns the deployed stack with secrets masked.
    pub(super) fn to_deployed(
        &self,
        live: &LiveStack,
        mask: &StackMasker<'_>,
        stack: &ResourceId,
    ) -> Result<Deployed, ObserveError> {
        let mut parameters = BTreeMap::new();
        for (name, parameter) in &live.parameters {
            let secret = mask.secrets.parameters().contains(name);
            let value = match secret && parameter.value == NO_ECHO_PLACEHOLDER {
                // CloudFormation never reveals the value.
                true => Value::from(""),
                false => mask.parameter(stack, name, &parameter.value)?,
            };
            parameters.insert(name.clone(), value);
        }
        Ok(Deployed {
            template: self.retain_existing(live, mask.template(stack, self.template.clone())?),
            parameters,
            role: live.role.clone(),
            notifications: live.notifications.clone(),
            rollback: desired::rollback_to_json(&live.rollback),
            tags: live.tags.clone(),
            capabilities: live.capabilities.clone(),
            protected: live.protected,
        })
    }

    /// Removes resources and outputs that do not exist. Masking must run first, on the full
    /// template.
    fn retain_existing(&self, live: &LiveStack, mut template: Value) -> Value {
        let declared = template.get("Resources").and_then(Value::as_object);
        let known = |name: &String| declared.is_some_and(|all| all.contains_key(name));
        // If a macro or module generated other resources, there is no way to match them up.
        let Some(left) = self.remaining.as_ref().filter(|left| left.keys().all(known)) else {
            return template;
        };
        let outputs = live.outputs.iter().map(|output| &output.key).collect();
        let left: BTreeSet<&String> = left.keys().collect();
        for (part, there) in [("Resources", left), ("Outputs", outputs)] {
            if let Some(Value::Object(all)) = template.get_mut(part) {
                all.retain(|name, _| there.contains(&name));
            }
        }
        template
    }
}

/// Sets unreadable secret parameters to null if they keep their value or the stack is being
/// deleted.
pub(super) fn clear_unreadable_secrets(stack: &mut Stack, secrets: &Secrets<'_>) {
    let Some(deployed) = &mut stack.deployed else { return };
    if stack.template.is_null() {
        for (name, value) in &mut deployed.parameters {
            if *value == "" && secrets.parameters().contains(name) {
                *value = Value::Null;
            }
        }
    }
    for (name, _) in stack.parameters.iter().filter(|(_, value)| value.is_null()) {
        deployed.parameters.insert(name.clone(), Value::Null);
    }
}

/// Treats a secret parameter, which cannot be read back, as unchanged if it causes nothing in the
/// change set. If CloudFormation finds no changes at all, capabilities count as unchanged too.
pub(super) fn infer_unchanged_secrets(
    stack: &mut Stack,
    secrets: &Secrets<'_>,
    changes: &[ObservedChange],
    unseen: bool,
) {
    let differs = |change: &ObservedChange| {
        let mut places = secrets.in_change(&change.resource, &change.before);
        places.extend(secrets.in_change(&change.resource, &change.after));
        let at = |value: &Value, at: &str| value.pointer(at).cloned();
        let new = change.before.is_null() != change.after.is_null();
        !new && places
            .iter()
            .any(|place| at(&change.before, place.as_str()) != at(&change.after, place.as_str()))
    };
    let Stack { deployed, said, parameters, capabilities, .. } = stack;
    let Some(deployed) = deployed else { return };
    let moved = changes.iter().any(differs);
    let named = |name: &str| {
        let mut details = said.iter().flat_map(|said| &said.details);
        details.any(|detail| detail.entity == name)
    };
    for (name, value) in &mut deployed.parameters {
        if *value == ""
            && secrets.parameters().contains(name)
            && !moved
            && !named(name)
            && let Some(same) = parameters.get(name)
        {
            *value = same.clone();
        }
    }
    if unseen {
        deployed.capabilities.clone_from(capabilities);
    }
}
