//! What the operations of a proposal are as a whole: a set, a Helm release, an undo or a restore.
//! This decides how applying them changes the record of what was applied.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use countersign_core::document::ids::{Digest, Label, ResourceId};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// How a plan changes the record of its target, besides what it writes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Tracking {
    /// The set that the applied objects become members of.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub set: Option<Label>,
    /// The Helm release that the operations install, upgrade or uninstall.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release: Option<Release>,
    /// The digest of the plan that this one reverses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub undoes: Option<Digest>,
    /// Whether it restores what was last applied.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub restores: bool,
    /// Objects that leave the record without being deleted.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub forgets: BTreeSet<ResourceId>,
}

impl Tracking {
    /// Whether the plan is nothing but its operations.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// A Helm release, with the facts that its chart was rendered with.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Release {
    /// `.Release.Name`.
    pub name: String,
    /// `.Release.Namespace`.
    pub namespace: Label,
    /// What is done to it.
    pub action: ReleaseAction,
    /// `.Capabilities.KubeVersion`.
    pub kube_version: String,
    /// `.Capabilities.APIVersions`, besides those built into Helm.
    pub api_versions: BTreeSet<String>,
    /// The revision in Helm's own record, if this plan takes the release over; 0 if that record
    /// cannot be read.
    pub takes_over: Option<u64>,
    /// The number of hooks that do not run, by their events.
    pub skipped_hooks: BTreeMap<String, u32>,
    /// The names of the objects in `crds/` that are left as they are.
    pub skipped_crds: BTreeSet<String>,
    /// Objects that leave the release and stay, because of `helm.sh/resource-policy`.
    pub kept: BTreeSet<ResourceId>,
}

/// What is done to a release. It selects the hooks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ReleaseAction {
    /// `helm install`.
    Install,
    /// `helm upgrade`.
    Upgrade,
    /// `helm uninstall`.
    Uninstall,
}

impl ReleaseAction {
    /// Helm's name for the event before (`pre`) or after (`post`) this action.
    pub fn event(self, phase: HookPhase) -> String {
        let name = match self {
            Self::Install => "install",
            Self::Upgrade => "upgrade",
            Self::Uninstall => "delete",
        };
        format!("{phase}-{name}")
    }
}

/// Marks an `apply` as a Helm hook. Its place in the order is in `dependsOn`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Hook {
    /// The phase in which it is created.
    pub phase: HookPhase,
    /// The last phase that needs it.
    pub until: HookPhase,
    /// Whether it is deleted once all hooks of that phase have succeeded, or a later one has failed.
    pub delete_on_success: bool,
    /// Whether it is deleted if it fails.
    pub delete_on_failure: bool,
}

/// When a hook runs, relative to the objects of its release.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum HookPhase {
    /// Before they are written.
    Pre,
    /// After they are ready.
    Post,
}

impl Hook {
    /// Whether the apply may delete the object again.
    pub fn may_be_deleted(&self) -> bool {
        self.delete_on_success || self.delete_on_failure
    }
}

impl fmt::Display for HookPhase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}
