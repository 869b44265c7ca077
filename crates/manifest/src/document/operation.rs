//! One requested operation: a verb and its typed body.

use countersign_core::document::ids::{Digest, IdParts, Label, Pointer, ResourceId};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::json::at;
use super::tracking::Hook;

/// The only key of a secret reference, `{"$secret": "name"}`.
pub const SECRET_REF_KEY: &str = "$secret";

/// A reference to an object.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ResourceRef {
    /// `group/version`, or `version` for the core API.
    pub api_version: String,
    /// Kind, in the spelling of the API.
    pub kind: String,
    /// Namespace; empty where the object has none.
    pub namespace: String,
    /// Name.
    pub name: String,
}

impl ResourceRef {
    /// The API group: empty for the core API.
    pub fn group(&self) -> &str {
        crate::object::group_of(&self.api_version)
    }

    /// Identity without the version: two versions of one object are one object.
    pub fn id(&self) -> ResourceId {
        let parts = IdParts {
            group: self.group().to_owned(),
            kind: self.kind.clone(),
            namespace: self.namespace.clone(),
            name: self.name.clone(),
        };
        parts.into()
    }

    /// Whether it holds secret values: [`is_secret_kind`].
    pub fn is_secret(&self) -> bool {
        is_secret_kind(self.group(), &self.kind)
    }

    /// Reads an object's identity; `None` if apiVersion, kind or name is missing.
    pub fn from_object(object: &Value) -> Option<Self> {
        let text = |pointer: &str| at(object, pointer).and_then(Value::as_str);
        Some(Self {
            api_version: text("/apiVersion")?.to_owned(),
            kind: text("/kind")?.to_owned(),
            namespace: text("/metadata/namespace").unwrap_or_default().to_owned(),
            name: text("/metadata/name")?.to_owned(),
        })
    }
}

/// Whether a kind is Secret, ignoring case. Values stay out of plans even if the API would reject
/// the spelling.
pub fn is_secret_kind(group: &str, kind: &str) -> bool {
    group.is_empty() && kind.eq_ignore_ascii_case("Secret")
}

/// The change a `patch` makes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub enum Patch {
    /// RFC 7396 merge patch.
    Merge(Value),
    /// RFC 6902 operations, an array.
    Operations(Value),
}

/// Body of a `patch`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct PatchBody {
    /// The object that is changed; it must exist.
    pub resource: ResourceRef,
    /// The change.
    pub patch: Patch,
}

/// What happens to the dependents of a deleted object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Propagation {
    /// Delete the object first, then its dependents.
    Background,
    /// Delete the dependents first.
    Foreground,
    /// Keep the dependents.
    Orphan,
}

/// Body of a `delete`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct DeleteBody {
    /// The object to delete; it must exist.
    pub resource: ResourceRef,
    /// What happens to its dependents. Never left to the server's default, which differs by kind.
    pub propagation: Propagation,
}

/// Body of a `stack`: the desired state of a CloudFormation stack.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct StackBody {
    /// Stack name.
    pub name: String,
    /// The template, as JSON; null to delete the stack.
    pub template: Value,
    /// Parameter values by name.
    pub parameters: std::collections::BTreeMap<String, Value>,
    /// Tags by key.
    pub tags: std::collections::BTreeMap<String, String>,
    /// Acknowledged capabilities, such as `CAPABILITY_IAM`.
    pub capabilities: Vec<String>,
}

/// Body of a `module`: options for planning the target's root module.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ModuleBody {
    /// Values of variables by name.
    pub variables: std::collections::BTreeMap<String, Value>,
    /// Addresses of resources to replace.
    pub replace: Vec<String>,
    /// Whether to destroy everything that the module manages.
    pub destroy: bool,
    /// Ids of existing objects to import, by resource address.
    pub import: std::collections::BTreeMap<String, String>,
    /// If not empty, the addresses of the only resources and modules to plan.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub targets: Vec<String>,
    /// Whether to update only the state.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub refresh_only: bool,
    /// Whether the plan was read from a plan file that the user's own runner saved.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub saved_plan: bool,
}

/// Body of an `edit`: the edited files of a folder. Their contents are stored in the effect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct EditBody {
    /// SHA-256 of each file's new text, by path relative to the target's folder; null if deleted.
    pub files: std::collections::BTreeMap<String, Option<Digest>>,
}

/// An operation's verb and body.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// The whole object (directory), or the set of fields to own (Kubernetes).
    Apply(Value),
    /// A patch of an existing object.
    Patch(PatchBody),
    /// Removal of an existing object.
    Delete(DeleteBody),
    /// A CloudFormation stack.
    Stack(StackBody),
    /// A root module of OpenTofu or Terraform.
    Module(ModuleBody),
    /// Edited files of a folder.
    Edit(EditBody),
}

impl Action {
    /// The affected object; `None` for a stack, a module, edits, or an `apply` body without an
    /// identity.
    pub fn resource(&self) -> Option<ResourceRef> {
        match self {
            Self::Apply(object) => ResourceRef::from_object(object),
            Self::Patch(body) => Some(body.resource.clone()),
            Self::Delete(body) => Some(body.resource.clone()),
            Self::Stack(_) | Self::Module(_) | Self::Edit(_) => None,
        }
    }
}

/// The serialized name of an [`Action`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Verb {
    /// See [`Action::Apply`].
    Apply,
    /// See [`Action::Patch`].
    Patch,
    /// See [`Action::Delete`].
    Delete,
    /// See [`Action::Stack`].
    Stack,
    /// See [`Action::Module`].
    Module,
    /// See [`Action::Edit`].
    Edit,
}

/// Explicit permission for something that is refused by default.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Consent {
    /// Not permitted.
    #[default]
    Refused,
    /// Permitted.
    Allowed,
}

/// Whether and how long to wait for readiness after applying.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Wait {
    /// Whether to wait until the object is ready.
    pub ready: bool,
    /// Longest wait, in seconds.
    pub timeout_seconds: u32,
}

impl Wait {
    /// The default for stacks, whose databases and distributions are slow to provision.
    pub const STACK: Self = Self { ready: true, timeout_seconds: 3600 };
}

impl Default for Wait {
    fn default() -> Self {
        Self { ready: true, timeout_seconds: 600 }
    }
}

/// One operation of a proposal, with all defaults filled in.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "WrittenOperation", into = "WrittenOperation")]
pub struct Operation {
    /// Name within the proposal.
    pub id: Label,
    /// What is done.
    pub action: Action,
    /// The requester's reason. Untrusted text.
    pub reason: String,
    /// Operations that must be done before this one.
    pub depends_on: Vec<Label>,
    /// Whether the object may be deleted and recreated to change an immutable field.
    pub replace: Consent,
    /// Whether fields that another manager owns may be taken over.
    pub force: Consent,
    /// What to wait for afterwards.
    pub wait: Wait,
    /// When it runs and when its object is deleted again, if it is a Helm hook.
    pub hook: Option<Hook>,
    /// Field managers that an `apply` succeeds: it changes their fields without `force`, and
    /// removes those that it leaves out.
    pub succeeds: Vec<String>,
    /// Fields of the live object that an `apply` removes although it never set them.
    pub removes: Vec<Pointer>,
}

impl Operation {
    /// An operation with the default options.
    pub fn new(id: Label, action: Action) -> Self {
        Self {
            id,
            action,
            reason: String::new(),
            depends_on: Vec::new(),
            replace: Consent::Refused,
            force: Consent::Refused,
            wait: Wait::default(),
            hook: None,
            succeeds: Vec::new(),
            removes: Vec::new(),
        }
    }
}

/// The serialized form of an [`Operation`], with separate `verb` and `body` fields.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(rename = "Operation")]
pub struct WrittenOperation {
    id: Label,
    verb: Verb,
    body: Value,
    reason: String,
    depends_on: Vec<Label>,
    replace: Consent,
    force: Consent,
    wait: Wait,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    hook: Option<Hook>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    succeeds: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    removes: Vec<Pointer>,
}

impl JsonSchema for Operation {
    fn schema_name() -> std::borrow::Cow<'static, str> {
        WrittenOperation::schema_name()
    }
    fn json_schema(generator: &mut schemars::SchemaGenerator) -> schemars::Schema {
        WrittenOperation::json_schema(generator)
    }
}

impl TryFrom<WrittenOperation> for Operation {
    type Error = serde_json::Error;
    fn try_from(written: WrittenOperation) -> Result<Self, serde_json::Error> {
        let WrittenOperation {
            id,
            verb,
            body,
            reason,
            depends_on,
            replace,
            force,
            wait,
            hook,
            succeeds,
            removes,
        } = written;
        let action = match verb {
            Verb::Apply => Action::Apply(body),
            Verb::Patch => Action::Patch(serde_json::from_value(body)?),
            Verb::Delete => Action::Delete(serde_json::from_value(body)?),
            Verb::Stack => Action::Stack(serde_json::from_value(body)?),
            Verb::Module => Action::Module(serde_json::from_value(body)?),
            Verb::Edit => Action::Edit(serde_json::from_value(body)?),
        };
        Ok(Self { id, action, reason, depends_on, replace, force, wait, hook, succeeds, removes })
    }
}

impl From<Operation> for WrittenOperation {
    fn from(operation: Operation) -> Self {
        let Operation {
            id,
            action,
            reason,
            depends_on,
            replace,
            force,
            wait,
            hook,
            succeeds,
            removes,
        } = operation;
        // The bodies are plain data with string keys: turning them into a value cannot fail.
        let (verb, body) = match action {
            Action::Apply(body) => (Verb::Apply, body),
            Action::Patch(body) => (Verb::Patch, body_to_value(&body)),
            Action::Delete(body) => (Verb::Delete, body_to_value(&body)),
            Action::Stack(body) => (Verb::Stack, body_to_value(&body)),
            Action::Module(body) => (Verb::Module, body_to_value(&body)),
            Action::Edit(body) => (Verb::Edit, body_to_value(&body)),
        };
        Self { id, verb, body, reason, depends_on, replace, force, wait, hook, succeeds, removes }
    }
}

fn body_to_value<T: Serialize>(body: &T) -> Value {
    serde_json::to_value(body).unwrap_or_default()
}
