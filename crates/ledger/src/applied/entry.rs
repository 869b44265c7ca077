//! One entry of the record.

use std::collections::BTreeMap;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::canonical;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::instant::Instant;
use countersign_manifest::document::operation::StackBody;
use countersign_manifest::document::root_module::RootModule;
use countersign_manifest::mask;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::AppliedObject;

/// The key of a root module, which is the only entry of its target.
pub const MODULE_KEY: &str = "module";

/// What the last plan that named an item left.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Entry {
    /// The digest of that plan.
    pub plan: Digest,
    /// Its name, from which the key of its masks is derived; null if only its receipt is known.
    pub name: Option<Label>,
    /// When it was applied.
    pub at: Instant,
    /// What it left.
    pub state: State,
}

/// The state of an item.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum State {
    /// An object of a cluster.
    Object(Box<AppliedObject>),
    /// The text of a file, with placeholders for secret values; null if it was deleted.
    File(Option<String>),
    /// The digest of that text with line feeds, in its place if it seems to hold a secret.
    SecretFile(Digest),
    /// A stack.
    Stack(AppliedStack),
    /// A root module.
    Module(AppliedModule),
    /// Only a receipt is known, with the digest of the result if it has one.
    Unknown(Option<Digest>),
}

/// A stack as it was deployed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AppliedStack {
    /// What was requested.
    pub body: StackBody,
    /// The effective parameters that are not secret.
    pub parameters: BTreeMap<String, Value>,
    /// The effective tags.
    pub tags: BTreeMap<String, String>,
}

/// A root module as it was applied.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AppliedModule {
    /// The variables that were requested.
    pub variables: BTreeMap<String, Value>,
    /// See [`AppliedModule::inputs_of`]. Empty if only a part of the module was applied.
    pub inputs: BTreeMap<String, Digest>,
}

impl AppliedModule {
    /// The digest of each file, external module and variable that is not secret.
    pub fn inputs_of(module: &RootModule) -> BTreeMap<String, Digest> {
        let external =
            module.modules.iter().map(|(key, one)| (format!("module.{key}"), one.digest));
        let variables = module.variables.iter().filter(|(_, value)| !mask::occurs_in(value));
        let variables = variables.map(|(name, value)| {
            (format!("var.{name}"), Digest::of(&canonical::to_exact(value).unwrap_or_default()))
        });
        module.files.clone().into_iter().chain(external).chain(variables).collect_map()
    }
}

impl Entry {
    /// The object, if it is one.
    pub fn object(&self) -> Option<&AppliedObject> {
        if let State::Object(object) = &self.state { Some(object) } else { None }
    }

    /// The plan in messages: its name, or else the start of its digest.
    pub fn plan_name(&self) -> String {
        let short = || self.plan.to_string().chars().take(12).collect();
        self.name.as_ref().map_or_else(short, ToString::to_string)
    }

    /// Says that an item cannot be compared, because only a receipt names it.
    pub fn describe_unknown(&self, item: &str) -> String {
        format!(
            "{item}: an earlier version applied it with plan {}, which is not in plans/; restore that directory from Git, or apply the item again",
            self.plan_name()
        )
    }
}
