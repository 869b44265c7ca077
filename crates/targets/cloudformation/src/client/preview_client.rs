//! Creates and deletes change sets for previews. Nothing here changes a stack that has resources.

use aws_sdk_cloudformation::types::{
    Capability, ChangeSetType, DeploymentConfig, DeploymentConfigMode, OnStackFailure, Parameter,
    RollbackConfiguration, RollbackTrigger, Tag,
};
use std::collections::BTreeMap;

use zeroize::Zeroizing;

use super::error::{AwsError, if_found};
use super::service::AwsClient;
use super::types::Rollback;

/// The description of every change set that Countersign creates.
pub const DESCRIPTION: &str = "Made by countersign to see what would change";
/// Status of a stack that has a change set and nothing else.
const EMPTY_STACK_STATUS: &str = "REVIEW_IN_PROGRESS";

/// Requests that change no resource.
#[derive(Clone, Copy, Debug)]
pub struct PreviewClient<'s> {
    pub(super) service: &'s AwsClient,
}

/// The input of `CreateChangeSet`.
pub struct NewChangeSet {
    /// Name of the change set.
    pub name: String,
    /// Name of a stack that does not exist yet, or ARN of one that does.
    pub stack: String,
    /// Whether the stack exists.
    pub exists: bool,
    /// The template body; empty if `template_url` is used.
    pub template: Zeroizing<String>,
    /// The URL of the uploaded template; empty if it is sent inline.
    pub template_url: String,
    /// Parameters by name; `None` keeps the previous value.
    pub parameters: BTreeMap<String, Option<Zeroizing<String>>>,
    /// Acknowledged capabilities.
    pub capabilities: Vec<String>,
    /// ARN of the service role; empty if none.
    pub role: String,
    /// ARNs that are notified.
    pub notifications: Vec<String>,
    /// The rollback triggers.
    pub rollback: Rollback,
    /// Tags by key.
    pub tags: BTreeMap<String, String>,
    /// What to do if stack creation fails; empty for an existing stack.
    pub on_failure: String,
    /// Whether the template has nested stacks, each of which gets its own change set.
    pub nested: bool,
    /// For an express deployment, which completes once resources are configured: whether rollback
    /// is disabled. `None` for a standard one, which waits until they are ready.
    pub express: Option<bool>,
}

impl PreviewClient<'_> {
    /// Starts creating a change set and returns its ARN and the stack's ARN. Its contents become
    /// available later. The request is idempotent.
    ///
    /// # Errors
    /// [`AwsError`].
    pub fn create(&self, new: NewChangeSet) -> Result<(String, String), AwsError> {
        const CALL: &str = "CreateChangeSet";
        let kind = if new.exists { ChangeSetType::Update } else { ChangeSetType::Create };
        let parameter = |(key, value): (String, Option<Zeroizing<String>>)| {
            let parameter = Parameter::builder().parameter_key(key);
            match value {
                Some(value) => parameter.parameter_value(value.as_str()).build(),
                None => parameter.use_previous_value(true).build(),
            }
        };
        let tag = |(key, value)| Tag::builder().key(key).value(value).build();
        let capability = |name: &String| Capability::from(name.as_str());
        let text = |text: String| Some(text).filter(|text| !text.is_empty());
        let on_failure = text(new.on_failure);
        let request = self
            .service
            .client()
            .create_change_set()
            .change_set_name(&new.name)
            .client_token(&new.name)
            .description(DESCRIPTION)
            .change_set_type(kind)
            .import_existing_resources(false)
            .set_include_nested_stacks(new.nested.then_some(true))
            .stack_name(new.stack)
            .set_template_body(text(new.template.to_string()))
            .set_template_url(text(new.template_url))
            .set_parameters(Some(new.parameters.into_iter().map(parameter).collect()))
            .set_capabilities(Some(new.capabilities.iter().map(capability).collect()))
            .set_role_arn(text(new.role))
            .set_notification_arns(Some(new.notifications))
            .rollback_configuration(rollback_config(new.rollback))
            .set_tags(Some(new.tags.into_iter().map(tag).collect()))
            .set_on_stack_failure(on_failure.map(|name| OnStackFailure::from(name.as_str())))
            .set_deployment_config(new.express.map(express_config));
        let answer = self.service.send(CALL, request.send())?;
        answer
            .id
            .zip(answer.stack_id)
            .ok_or_else(|| AwsError::invalid_response(CALL, "it names no change set"))
    }

    /// Deletes a change set. Succeeds if it does not exist.
    ///
    /// # Errors
    /// [`AwsError`]; [`Outdated`](super::AwsErrorKind::Outdated) while it is being executed.
    pub fn delete(&self, id: &str) -> Result<(), AwsError> {
        let request = self.service.client().delete_change_set().change_set_name(id);
        if_found(self.service.send("DeleteChangeSet", request.send())).map(drop)
    }

    /// Deletes, by ARN, the empty stack that a change set created, and returns whether it did.
    /// A stack with resources or another change set is left alone.
    ///
    /// # Errors
    /// [`AwsError`].
    pub fn delete_empty_stack(&self, stack_id: &str) -> Result<bool, AwsError> {
        // Check in this order: if a change set is executed in between, the status shows it.
        if !self.service.change_sets(stack_id)?.is_empty() {
            return Ok(false);
        }
        let found = self.service.stack(stack_id)?;
        if found.is_none_or(|stack| stack.status != EMPTY_STACK_STATUS) {
            return Ok(false);
        }
        let request = self.service.client().delete_stack().stack_name(stack_id);
        self.service.send("DeleteStack", request.send()).map(|_| true)
    }
}

/// Configures an express deployment, which by default does not roll back on failure.
pub(super) fn express_config(keeps: bool) -> DeploymentConfig {
    DeploymentConfig::builder().mode(DeploymentConfigMode::Express).disable_rollback(keeps).build()
}

fn rollback_config(rollback: Rollback) -> RollbackConfiguration {
    let triggers = rollback.triggers.into_iter();
    let triggers = triggers
        .map(|trigger| RollbackTrigger::builder().arn(trigger.arn).r#type(trigger.kind).build());
    RollbackConfiguration::builder()
        .set_rollback_triggers(Some(triggers.collect()))
        .monitoring_time_in_minutes(rollback.minutes)
        .build()
}
