//! The part of a plan that describes a CloudFormation stack: its deployed state, desired state and
//! change set. Every field is observed.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::{Pointer, ResourceId};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// API group of a stack's resources in a [`ResourceId`]:
/// `cloudformation/AWS::S3::Bucket/<stack>/<logical id>`.
pub const STACK_GROUP: &str = "cloudformation";
/// `apiVersion` of a stack's resources: the only version that templates have had.
pub const STACK_API: &str = "cloudformation/2010-05-15";

/// The desired state of a stack, and the changes that lead to it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Stack {
    /// The template; null to delete.
    pub template: Value,
    /// Effective parameter values, including defaults. Secret values are masked; null means that a
    /// secret parameter keeps its previous value.
    pub parameters: BTreeMap<String, Value>,
    /// Resolved values of the parameters that refer to Parameter Store.
    pub resolved: BTreeMap<String, Value>,
    /// ARN of the service role; empty if none.
    pub role: String,
    /// ARNs that are notified.
    pub notifications: Vec<String>,
    /// Rollback configuration, in the API's format.
    pub rollback: Value,
    /// What happens on failure.
    pub on_failure: String,
    /// `STANDARD`: complete once its resources are ready; `EXPRESS`: once they are configured.
    pub deployment_mode: String,
    /// Whether existing resources are imported into the stack. Currently always false.
    pub import_existing: bool,
    /// Tags by key.
    pub tags: BTreeMap<String, String>,
    /// Acknowledged capabilities.
    pub capabilities: Vec<String>,
    /// Template names that look like secrets but are not, according to the trusted configuration.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub not_secret: BTreeSet<String>,
    /// The deployed stack; null if it does not exist.
    pub deployed: Option<Deployed>,
    /// The change set's resource changes, sorted by id.
    pub said: Vec<Said>,
    /// Exports of the stack that other stacks import, sorted by name.
    pub exports: Vec<Export>,
    /// Nested stacks that change, by logical id.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub nested: BTreeMap<String, Stack>,
}

impl Stack {
    /// Whether an operation waits until the resources are ready.
    pub fn waits_until_ready(&self) -> bool {
        self.deployment_mode != "EXPRESS"
    }

    /// Whether a failed operation keeps its changes instead of rolling back.
    pub fn is_rollback_disabled(&self) -> bool {
        self.on_failure == "DO_NOTHING"
    }
}

/// The currently deployed state of a stack.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Deployed {
    /// Its template, as JSON.
    pub template: Value,
    /// Its parameter values; those that are secret are masked.
    pub parameters: BTreeMap<String, Value>,
    /// ARN of its service role; empty if none.
    pub role: String,
    /// ARNs that are notified.
    pub notifications: Vec<String>,
    /// Its rollback configuration, in the API's format.
    pub rollback: Value,
    /// Its tags by key.
    pub tags: BTreeMap<String, String>,
    /// Capabilities that were acknowledged.
    pub capabilities: Vec<String>,
    /// Whether it is protected from deletion.
    pub protected: bool,
}

/// One resource's entry in a change set (`ResourceChange` of the CloudFormation API).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Said {
    /// The resource.
    pub resource: ResourceId,
    /// `Add`, `Modify`, `Remove` or `Dynamic`.
    pub action: String,
    /// `True`, `False` or `Conditional`; empty if not reported.
    pub replacement: String,
    /// `Delete`, `Retain`, `Snapshot`, `ReplaceAndDelete` ...; empty if not reported.
    pub policy: String,
    /// `Properties`, `Metadata`, `Tags`, `DeletionPolicy` ...
    pub scope: BTreeSet<String>,
    /// What changes, and why, sorted.
    pub details: Vec<Detail>,
}

/// One reason for a change (`ResourceChangeDetail` of the CloudFormation API).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Detail {
    /// Where in the resource: `/Properties/BucketName`.
    pub path: Pointer,
    /// `Never`, `Conditionally` or `Always`; empty if not reported.
    pub recreation: String,
    /// `Static` or `Dynamic`; empty if not reported.
    pub evaluation: String,
    /// `DirectModification`, `ParameterReference`, `ResourceAttribute` ...; empty if not reported.
    pub source: String,
    /// The causing entity, such as `Topic.Arn`; empty if not reported.
    pub entity: String,
    /// Whether the new value is known only after apply.
    pub after_unknown: bool,
}

/// An export that other stacks import.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Export {
    /// Its name.
    pub name: String,
    /// Names of the stacks that import it.
    pub importers: BTreeSet<String>,
}
