//! The settings of a CloudFormation target.

use std::collections::BTreeSet;

use countersign_core::document::ids::ResourceId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Ledger, Target, TargetPath};

/// Stacks of one account and region.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct CloudformationTarget {
    /// AWS profile.
    pub profile: Option<String>,
    /// Account, twelve digits.
    pub account: String,
    /// Region.
    pub region: String,
    /// Stack names in scope; a trailing `*` matches any suffix.
    pub stacks: Vec<String>,
    /// The template of the target's one stack. Pull requests that edit it get a plan of that stack.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<TargetPath>,
    /// The file with the parameters and tags of `source`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parameters: Option<TargetPath>,
    /// The capabilities that plans of `source` acknowledge.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub capabilities: Vec<String>,
    /// Custom endpoint URL. Endpoints in the environment or a profile are ignored.
    pub endpoint: Option<String>,
    /// Versioned bucket in the same account and region, for templates too large to send inline.
    pub bucket: Option<String>,
    /// ARN of the CloudFormation service role. Default: the stack's current role.
    pub role: Option<String>,
    /// ARNs of the topics to notify. Default: the stack's current topics.
    pub notifications: Option<Vec<String>>,
    /// Rollback triggers. Default: the stack's current triggers.
    pub rollback: Option<RollbackOn>,
    /// What happens to a stack when an operation fails.
    #[serde(default)]
    pub on_failure: OnFailure,
    /// When an operation is complete.
    #[serde(default)]
    pub deployment_mode: DeploymentMode,
    /// Template property and variable names that look like secrets but are not.
    #[serde(default)]
    pub not_secret: BTreeSet<String>,
    /// Targets that are applied first, as `TARGET` or `ENVIRONMENT/TARGET`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub after: Vec<String>,
    /// Overrides the ledger for this target.
    pub ledger: Option<Ledger>,
}

/// A stack that is deployed from files in Git.
#[derive(Clone, Copy, Debug)]
pub struct StackSource<'t> {
    /// The name of the stack.
    pub name: &'t str,
    /// Its template.
    pub template: &'t TargetPath,
    /// The file with its parameters and tags.
    pub parameters: Option<&'t TargetPath>,
    /// The capabilities that are acknowledged.
    pub capabilities: &'t [String],
}

impl Target {
    /// `None` unless this is a stack with a `source`.
    pub fn stack_source(&self) -> Option<StackSource<'_>> {
        let Self::Cloudformation(target) = self else { return None };
        Some(StackSource {
            name: target.stacks.first()?,
            template: target.source.as_ref()?,
            parameters: target.parameters.as_ref(),
            capabilities: &target.capabilities,
        })
    }

    /// Whether planning its files runs code: it is a root module, or a stack with a `source`.
    pub fn runs_code(&self) -> bool {
        self.as_module().is_some() || self.stack_source().is_some()
    }
}

impl CloudformationTarget {
    /// Checks `source`, and the settings that go with it.
    pub(super) fn validate_source(&self) -> Result<(), String> {
        let Some(source) = &self.source else {
            if self.parameters.is_some() || !self.capabilities.is_empty() {
                return Err("`parameters` and `capabilities` need a `source`".to_owned());
            }
            return Ok(());
        };
        if !matches!(self.stacks.as_slice(), [only] if !only.contains('*')) {
            let message = "with `source`, `stacks` is the whole name of one stack: give each stack a target of its own";
            return Err(message.to_owned());
        }
        for path in [source].into_iter().chain(&self.parameters) {
            if path.is_project() || path.reserved().is_some() {
                return Err(format!("{path} cannot be a file of a stack: move it elsewhere"));
            }
        }
        Ok(())
    }

    /// Whether a plan may change the stack of this name.
    pub fn covers_stack(&self, name: &str) -> bool {
        self.stacks.iter().any(|known| match known.strip_suffix('*') {
            Some(start) => name.starts_with(start),
            None => name == known,
        })
    }

    /// Whether a plan may change this stack or stack resource.
    pub fn covers(&self, id: &ResourceId) -> bool {
        self.covers_stack(if id.namespace.is_empty() { &id.name } else { &id.namespace })
    }
}

/// Alarms that roll an operation back.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct RollbackOn {
    /// ARNs of CloudWatch alarms.
    #[serde(default)]
    pub alarms: Vec<String>,
    /// ARNs of composite alarms.
    #[serde(default)]
    pub composite_alarms: Vec<String>,
    /// Minutes to monitor the alarms after the operation; at most 180.
    #[serde(default)]
    pub minutes: u8,
}

/// What happens to a stack when an operation fails.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum OnFailure {
    /// Roll back to the previous state. A new stack remains, without resources.
    #[default]
    Rollback,
    /// Roll back to the previous state. A new stack is deleted.
    Delete,
    /// Keep the changes made so far.
    DoNothing,
}

/// When an operation of a stack is complete (`DeploymentConfig` of the CloudFormation API).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum DeploymentMode {
    /// Once its resources are ready.
    #[default]
    Standard,
    /// Once its resources are configured. They may still fail to become ready.
    Express,
}
