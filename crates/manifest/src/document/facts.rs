//! Facts about related objects that determine a change's class and blast radius.

use std::collections::BTreeSet;

use countersign_core::document::ids::ResourceId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A yes/no fact that may be unavailable. An unavailable fact is never treated as yes or no.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum Known {
    /// True.
    Yes,
    /// False.
    No,
    /// The target cannot provide the fact, or the read failed.
    Unread,
}

/// A claim and the volume that backs it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct VolumeFact {
    /// The PersistentVolumeClaim.
    pub claim: ResourceId,
    /// Name of the PersistentVolume; empty if none or not known.
    pub volume: String,
    /// Whether it is bound.
    pub bound: Known,
    /// Reclaim policy of the volume (`Delete`, `Retain`); empty if not read.
    pub reclaim: String,
    /// Whether a workload mounts it.
    pub mounted: Known,
}

/// The rules of a role that a binding of the plan refers to.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RoleFact {
    /// The Role or ClusterRole.
    pub role: ResourceId,
    /// Whether it exists.
    pub present: Known,
    /// Its `rules`; an empty array where it has none or was not read.
    pub rules: Value,
}

/// Whether a custom resource definition has instances.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct InstanceFact {
    /// The CustomResourceDefinition.
    pub crd: ResourceId,
    /// Whether at least one instance exists.
    pub some: Known,
}

/// The state of an owner that a changed object references.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct OwnerFact {
    /// The object with the reference.
    pub object: ResourceId,
    /// uid in the reference.
    pub uid: String,
    /// `present`, `absent`, `foreign` (another uid or namespace) or `unread`.
    pub state: OwnerState,
}

/// Whether an owner reference resolves.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum OwnerState {
    /// It exists, with this uid, in this namespace or the cluster.
    Present,
    /// It does not exist.
    Absent,
    /// It has a different UID or namespace.
    Foreign,
    /// It could not be read.
    Unread,
}

/// The contents of a namespace that matter if it is deleted.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ContentFact {
    /// The namespace.
    pub namespace: String,
    /// Cases found, sorted: `volume-delete`, `volume-unread`, `custom`, `unreadable`, `secret`,
    /// `workload`, `other`.
    pub cases: BTreeSet<String>,
}

/// The declared size of a workload.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct DeclaredFact {
    /// The workload.
    pub workload: ResourceId,
    /// Declared replicas (absent: 1), Jobs: parallelism, CronJobs 0, DaemonSets and pods 1.
    pub n: u64,
    /// `minReplicas` of an autoscaler that targets it; null if none does.
    pub min: Option<u64>,
    /// `maxReplicas` of that autoscaler.
    pub max: Option<u64>,
    /// Whether it holds or mounts persistent data.
    pub stateful: bool,
}

/// Observed facts that determine classes and the blast radius. Every list is sorted.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Facts {
    /// Dependencies between objects.
    pub edges: Vec<Edge>,
    /// Claims and their volumes.
    pub volumes: Vec<VolumeFact>,
    /// Rules of referenced roles.
    pub roles: Vec<RoleFact>,
    /// Whether custom resource definitions have instances.
    pub instances: Vec<InstanceFact>,
    /// Owners.
    pub owners: Vec<OwnerFact>,
    /// Contents of namespaces.
    pub contents: Vec<ContentFact>,
    /// Sizes of workloads.
    pub declared: Vec<DeclaredFact>,
    /// Groups of Services that select the same workloads. Omitted if empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub selections: Vec<Selection>,
}

/// A dependency between two objects: if `to` changes, `from` is in the blast radius.
#[derive(
    Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Edge {
    /// The dependent.
    pub from: ResourceId,
    /// What it depends on.
    pub to: ResourceId,
    /// Name of the rule that found it.
    pub by: String,
    /// Whether the reference is marked as optional.
    pub optional: bool,
    /// Whether the dependency exists before the plan is applied.
    pub before: bool,
    /// Whether the dependency exists after the plan is applied.
    pub after: bool,
}

/// Services that select the same workloads. Shorthand for an [`Edge`] from each Service to each
/// workload.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Selection {
    /// The Services, sorted.
    pub services: Vec<ResourceId>,
    /// What each of them selects, sorted.
    pub selects: Vec<Selected>,
}

/// A workload that is selected.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Selected {
    /// The workload.
    pub workload: ResourceId,
    /// As in an [`Edge`]: `selects`, or `port:` and a named port.
    pub by: String,
    /// Whether it is selected before the plan.
    pub before: bool,
    /// Whether it is selected after it.
    pub after: bool,
}
