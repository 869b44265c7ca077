//! The part of a plan that describes an OpenTofu or Terraform root module. Every field is observed,
//! and none contains a secret.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::{Digest, Pointer, ResourceId};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::effect::Step;
use super::operation::ResourceRef;

/// API group of a module's resources in a [`ResourceId`]: `opentofu/aws_instance//aws_instance.web`.
pub const MODULE_GROUP: &str = "opentofu";
/// `apiVersion` of a module's resources.
const MODULE_API: &str = "opentofu/v1";
/// The kind of an output, which changes like a resource.
pub const OUTPUT: &str = "output";
/// The kind of a check that did not pass.
pub const CHECK: &str = "check";
/// The kind of a program that is run while planning or applying, and manages nothing.
pub const EXTERNAL: &str = "external";
/// The kind of another target, which reads an output.
pub const TARGET: &str = "target";

/// The resource reference for an address in a module. Escapes `/`, which names cannot contain.
pub fn resource(kind: &str, address: &str) -> ResourceRef {
    ResourceRef {
        api_version: MODULE_API.to_owned(),
        kind: kind.to_owned(),
        namespace: String::new(),
        name: address.replace('%', "%25").replace('/', "%2F"),
    }
}

/// The address that an id represents; `None` if the id does not belong to a module.
pub fn address_of(id: &ResourceId) -> Option<String> {
    (id.group == MODULE_GROUP).then(|| id.name.replace("%2F", "/").replace("%25", "%"))
}

/// An OpenTofu or Terraform root module: its code, backend, inputs and planned changes.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RootModule {
    /// Version of the program.
    pub version: String,
    /// SHA-256 of the code and of the repository files that it refers to, by path.
    pub files: BTreeMap<String, Digest>,
    /// Digests of inputs that show only when planning, such as archives, build output and generated
    /// code, by path or pattern. Those of short texts are keyed.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub inputs: BTreeMap<String, String>,
    /// Folders of the modules in this repository, by module key (`vpc`, `web.database`). The root
    /// module's key is empty.
    pub folders: BTreeMap<String, String>,
    /// External modules, by module key.
    pub modules: BTreeMap<String, ModuleSource>,
    /// Provider versions by address. Their digests are in the lock file, which `files` includes.
    pub providers: BTreeMap<String, Provider>,
    /// The state backend.
    pub backend: Backend,
    /// Final values of the variables of the root module; those that are secret are masked.
    pub variables: BTreeMap<String, Value>,
    /// The planned changes, sorted by id.
    pub planned: Vec<PlannedChange>,
    /// Addresses of resources that run commands, without instance keys.
    pub commands: BTreeSet<String>,
    /// What the changed ones among them run, and external data sources, as the code spells it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub runs: BTreeMap<String, Vec<String>>,
    /// Attributes whose values do not make the plan stale, by resource type.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub ignored: BTreeMap<String, Vec<Pointer>>,
    /// Dependents, as of the last apply, of resources whose change goes beyond a few fields, the
    /// targets that read a removed output, and the users of an IAM document that is computed later.
    pub dependents: BTreeMap<ResourceId, BTreeSet<ResourceId>>,
    /// Schema attributes that suggest a resource type stores data, for types missing from the
    /// built-in tables.
    pub holds: BTreeMap<String, BTreeSet<String>>,
    /// Names that look like secrets but are not, according to the trusted configuration.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub not_secret: BTreeSet<String>,
    /// The program's masked plan JSON, for policies that take it as input. Omitted if none does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub document: Option<Value>,
    /// The target whose new outputs the module waits for. Such a plan has only `files`: it approves the
    /// code for a merge, and is never applied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub planned_after: Option<String>,
}

/// A module that is not a part of the repository.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ModuleSource {
    /// Where it comes from.
    pub source: String,
    /// The version of a registry module; otherwise empty.
    pub version: String,
    /// SHA-256 over the paths and digests of all of its files.
    pub digest: Digest,
}

/// A provider that the lock file names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Provider {
    /// Its version.
    pub version: String,
    /// Whether the lock file has digests of it.
    pub locked: bool,
    /// Whether it is installed from a folder of the project.
    pub bundled: bool,
}

/// Where a state is kept.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Backend {
    /// `local`, `s3`, `http` ...
    pub kind: String,
    /// Its settings, without those that are secret.
    pub settings: BTreeMap<String, Value>,
}

/// One change that OpenTofu or Terraform plans.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct PlannedChange {
    /// The affected resource.
    pub resource: ResourceId,
    /// The provider's address; empty if there is none.
    pub provider: String,
    /// `create`, `delete` and `create`, `no-op` ... in their order.
    pub actions: Vec<String>,
    /// The program's reason, such as `replace_because_tainted`; empty if none.
    pub reason: String,
    /// The previous address; empty if it has not moved.
    pub moved_from: String,
    /// Id of the object to import, or its identity as JSON; empty if none.
    pub imports: String,
    /// Values that are no longer marked as sensitive.
    pub unmarked: Vec<Pointer>,
}

impl PlannedChange {
    /// Maps the actions to plan steps; `None` for unknown actions.
    pub fn steps(&self) -> Option<Vec<Step>> {
        let actions: Vec<&str> = self.actions.iter().map(String::as_str).collect();
        let is_kept = self.moved_from.is_empty() && self.imports.is_empty();
        Some(match actions.as_slice() {
            ["no-op"] if is_kept => vec![],
            ["read"] => vec![],
            // Moves, imports and `forget` change only the state, and count as updates.
            ["no-op" | "forget" | "update"] => vec![Step::Update],
            ["create"] | ["forget", "create"] | ["create", "forget"] => vec![Step::Create],
            ["delete"] => vec![Step::Delete],
            ["delete", "create"] | ["create", "delete"] => vec![Step::Delete, Step::Create],
            _ => return None,
        })
    }

    /// Whether the new object is created before the old one is destroyed.
    pub fn creates_first(&self) -> bool {
        self.actions == ["create", "delete"]
    }

    /// Whether the object is removed from the state without being destroyed.
    pub fn forgets(&self) -> bool {
        self.actions.iter().any(|action| action == "forget")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_address_has_an_id_of_its_own() {
        let addresses = ["aws_route.a[\"10.0.0.0/8\"]", "aws_route.a[\"10.0.0.0%2F8\"]"];
        let ids = addresses.map(|address| resource("aws_route", address).id());
        assert_ne!(ids[0], ids[1]);
        for (id, address) in ids.iter().zip(addresses) {
            let read: ResourceId = id.to_string().parse().unwrap();
            assert_eq!(address_of(&read).as_deref(), Some(address));
        }
    }
}
