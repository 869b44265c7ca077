//! Policy settings: which bundles are evaluated, and against which input.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt;
use std::path::PathBuf;

use countersign_core::document::denial::AcceptableRule;
use countersign_core::document::ids::Label;
use countersign_policy::input::PolicyInput;
use schemars::JsonSchema;
use serde::de::value::MapAccessDeserializer;
use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Config, TargetPath};

impl Config {
    /// The rules whose denials people can accept in an environment.
    pub fn acceptable_denials_in(&self, environment: &Label) -> &BTreeSet<AcceptableRule> {
        let own =
            self.environments.get(environment).and_then(|one| one.acceptable_denials.as_ref());
        own.unwrap_or(&self.acceptable_denials)
    }
}

/// The policy bundles to evaluate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Policy {
    /// Policy folders, evaluated after the built-in bundle.
    #[serde(default)]
    pub bundles: Vec<PolicyFolder>,
    /// Whether to evaluate the built-in bundle.
    #[serde(default = "super::yes")]
    pub builtin: bool,
    /// A directory with JSON Schemas of custom kinds, as `GROUP/kind_VERSION.json`. It is absolute, or
    /// relative to the project.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schemas: Option<PathBuf>,
}

impl Default for Policy {
    fn default() -> Self {
        Self { bundles: Vec::new(), builtin: true, schemas: None }
    }
}

impl Policy {
    /// Whether any bundle takes OpenTofu or Terraform plan JSON as its input.
    pub fn needs_terraform_plan(&self) -> bool {
        self.bundles.iter().any(|bundle| bundle.input == PolicyInput::TerraformPlan)
    }

    /// The paths of the bundles.
    pub fn folders(&self) -> impl Iterator<Item = &TargetPath> {
        self.bundles.iter().map(|bundle| &bundle.path)
    }
}

/// A policy bundle, configured as a path or a table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PolicyFolder {
    /// The folder.
    pub path: TargetPath,
    /// The input of its rules.
    pub input: PolicyInput,
    /// Packages to evaluate; `*` is a wildcard. Empty means all.
    pub namespaces: Vec<String>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
struct Table {
    /// The folder.
    path: TargetPath,
    /// The document that its rules receive as `input`.
    #[serde(default)]
    input: PolicyInput,
    /// Packages to evaluate with `input = "object"`; `*` is a wildcard. Default: all.
    #[serde(default)]
    namespaces: Vec<String>,
}

impl<'de> Deserialize<'de> for PolicyFolder {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(PolicyFolderVisitor)
    }
}

impl Serialize for PolicyFolder {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { path, input, namespaces } = self.clone();
        match input {
            PolicyInput::Plan => path.serialize(serializer),
            PolicyInput::Object | PolicyInput::TerraformPlan => {
                Table { path, input, namespaces }.serialize(serializer)
            }
        }
    }
}

struct PolicyFolderVisitor;

impl<'de> Visitor<'de> for PolicyFolderVisitor {
    type Value = PolicyFolder;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a directory, or a table such as {path = \"policy\", input = \"object\"}")
    }

    fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<PolicyFolder, E> {
        let path = TargetPath::try_from(text.to_owned()).map_err(E::custom)?;
        Ok(PolicyFolder { path, input: PolicyInput::Plan, namespaces: Vec::new() })
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<PolicyFolder, A::Error> {
        let Table { path, input, namespaces } =
            Table::deserialize(MapAccessDeserializer::new(map))?;
        Ok(PolicyFolder { path, input, namespaces })
    }
}

impl JsonSchema for PolicyFolder {
    fn schema_name() -> Cow<'static, str> {
        "PolicyFolder".into()
    }
    fn json_schema(generator: &mut schemars::SchemaGenerator) -> schemars::Schema {
        let folder = generator.subschema_for::<TargetPath>();
        let table = Table::json_schema(generator);
        schemars::json_schema!({"anyOf": [folder, table]})
    }
}
