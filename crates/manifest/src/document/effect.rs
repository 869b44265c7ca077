//! The effect of a proposal. Fields are either *observed* (reported by the target and observed
//! again at apply time) or *derived* (a pure function of the document, which every reader checks
//! offline).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub use super::apply_error::{
    ApplyError, ApplyErrorCause, PlanWarning, PlanWarningCause, subject_of,
};
use super::content::Content;
use super::edited_file::{is_unknown_effect, path_of};
pub use super::facts::{
    ContentFact, DeclaredFact, Edge, Facts, InstanceFact, Known, OwnerFact, OwnerState, RoleFact,
    Selected, Selection, VolumeFact,
};
pub use countersign_core::document::class::{Certainty, Class};
use countersign_core::document::ids::{Label, Pointer, ResourceId};

use super::operation::{Propagation, ResourceRef};
pub use super::preview::{Because, Preview, PreviewState};
use super::root_module::RootModule;
use super::stack::Stack;
use super::stored_effect::StoredEffect;
pub use super::target_identity::{Renderer, SourceScope, TargetIdentity};

/// A security-relevant property of a change. Releases add flags, and flags never affect the class.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum Flag {
    /// Changes what the API server admits or mutates.
    Admission,
    /// Starts managing an existing object.
    Adopts,
    /// Its provider comes from a folder of the project.
    BundledProvider,
    /// Its source cannot be built, so nobody knows what it deploys.
    EffectUnknown,
    /// Grants permissions that allow a takeover.
    Escalation,
    /// Reachable from more places or by more principals.
    Exposure,
    /// Stops managing an object without deleting it.
    Forgets,
    /// A protection was removed or loosened.
    GuardRemoved,
    /// A pod with host or kernel access.
    Host,
    /// Uses a different identity.
    Identity,
    /// Part of a targeted or refresh-only plan, which leaves other changes of the code unapplied.
    PartialPlan,
    /// No API call restores the old value.
    Irreversible,
    /// Changes a resource's address but not the object.
    Moves,
    /// An override file in its module changes its definition.
    Overridden,
    /// Owner references added or changed.
    Owner,
    /// Grants new permissions.
    Privilege,
    /// Deleted under one address and created under another, in no guaranteed order.
    Renamed,
    /// Changes who approves, or what is checked.
    RuleChange,
    /// Runs commands on the machine that applies the plan.
    RunsCommands,
    /// References a secret it did not reference before.
    SecretAccess,
    /// Changes a system object.
    System,
    /// Its provider has no digest in the lock file.
    UnlockedProvider,
    /// A sensitive value is no longer marked as sensitive.
    UnmarksSecret,
    /// A changed or new image without a digest, or code in a bucket without a version.
    UnpinnedImage,
    /// Its module is referenced by a mutable version or branch.
    UnpinnedModule,
    /// An unversioned reference, which may resolve differently at apply time.
    UnpinnedReference,
}

impl std::fmt::Display for Flag {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.serialize(f)
    }
}

/// One call that an executor makes for a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Step {
    /// Create the object.
    Create,
    /// Update the object in place.
    Update,
    /// Delete the object.
    Delete,
}

/// A field taken over from another manager.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Forced {
    /// The field.
    pub path: Pointer,
    /// The previous field manager.
    pub manager: String,
}

/// One object that changes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Change {
    /// Identity of the object.
    pub id: ResourceId,
    /// The operation that causes the change.
    pub operation: Label,
    /// The object, with its version.
    pub resource: ResourceRef,
    /// Derived: `[create] [update] [delete] [delete,create] []`.
    pub actions: Vec<Step>,
    /// Derived: the worst it may do.
    pub class: Class,
    /// Derived: confidence in the class.
    pub certainty: Certainty,
    /// Derived: security flags, sorted.
    pub flags: BTreeSet<Flag>,
    /// Observed: how `after` was computed.
    pub preview: Preview,
    /// Observed: the current object, normalized; null if absent.
    pub before: Arc<Value>,
    /// Observed: the resulting object, normalized; null if deleted.
    pub after: Arc<Value>,
    /// Observed: fields whose values are known only after apply.
    pub unknown: Vec<Pointer>,
    /// Derived: pointers that hold secrets in this kind, where present.
    pub sensitive: Vec<Pointer>,
    /// Immutable paths whose change makes this a replacement. Derived for a folder, observed for a
    /// cluster.
    pub replace_paths: Vec<Pointer>,
    /// Observed: fields taken over from other managers.
    pub force: Vec<Forced>,
    /// Observed: warnings from the target. Untrusted text.
    pub warnings: Vec<String>,
    /// Observed: requested changes that have no effect because another manager owns the field.
    pub without_effect: Vec<Pointer>,
    /// Derived: what a delete does to dependents; an empty string for other changes.
    #[serde(with = "optional_propagation")]
    #[schemars(with = "String")]
    pub propagation: Option<Propagation>,
    /// Observed: ids that bind the change to this instance of the object (`uid`, `physicalId`).
    pub guard: BTreeMap<String, String>,
}

/// An unreadable file in a directory target that mentions a changed object. Its effect on that
/// object is unknown.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct UnreadFile {
    /// Path beneath the target's folder, `/`-separated.
    pub path: String,
    /// Why the file could not be read.
    pub cause: String,
}

/// The full contents of a changed file in a directory target. It need not contain a changed object:
/// a `kustomization.yaml` changes when files are added or removed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct FileChange {
    /// Path beneath the target's folder, `/`-separated.
    pub path: String,
    /// Observed: its text; null if absent.
    pub before: Option<String>,
    /// Derived: its new text; null if deleted.
    pub after: Option<String>,
}

/// What the builds have found about two versions of a Secret, whose values no plan holds. The digest of
/// a Secret also covers its labels, and differs whenever a value is random.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ComparedSecret {
    /// The digest that the old version has in its annotation.
    pub before: String,
    /// That of the new version.
    pub after: String,
    /// Whether the values differ, apart from those of `varyingKeys`.
    pub values_differ: bool,
    /// The keys whose values are random in both versions.
    pub varying_keys: BTreeSet<String>,
    /// The keys that have the same fixed value in both versions, if others differ.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub unchanged_keys: BTreeSet<String>,
    /// Whether the only difference is that fixed values become random. A chart may look up the old one instead.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub becomes_random: bool,
}

/// The plan's blast radius. Derived; contains no counts that fluctuate at run time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Impact {
    /// Objects created.
    pub create: u64,
    /// Objects updated.
    pub update: u64,
    /// Objects deleted and recreated.
    pub replace: u64,
    /// Objects deleted.
    pub delete: u64,
    /// Changes by class, all six always present.
    pub by_class: BTreeMap<Class, u64>,
    /// Changes by `group/Kind`.
    pub by_kind: BTreeMap<String, u64>,
    /// Namespaces of changed and affected objects, sorted.
    pub namespaces: Vec<String>,
    /// Changed objects without a namespace, sorted.
    pub cluster_scoped: Vec<ResourceId>,
    /// Changed or affected objects that hold or mount persistent data, sorted.
    pub stateful: Vec<ResourceId>,
    /// Unchanged objects affected by disruptive or worse changes, sorted; at most 1,000. An id with
    /// the name `*` represents a whole kind.
    pub dependents: Vec<ResourceId>,
    /// Observed: reads that a rule needed but that were unavailable, sorted.
    pub unresolved: Vec<String>,
    /// Changes that no rule examined, or only in part, sorted. Omitted if empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unexamined: Vec<ResourceId>,
    /// Changes that have the flag `host` only because other code gets the access that their pods had
    /// before, sorted. Omitted if empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub same_host_access: Vec<ResourceId>,
    /// Whether a limit was hit.
    pub truncated: bool,
}

/// Everything that planning observed and derived.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(try_from = "StoredEffect<'static>")]
#[schemars(with = "StoredEffect<'static>")]
pub struct Effect {
    /// Observed: the target.
    pub target: TargetIdentity,
    /// Id of the masking key; empty when nothing is sensitive.
    pub masking: String,
    /// Observed: the facts that the rules use.
    pub facts: Facts,
    /// One per object, sorted by id.
    pub changes: Vec<Change>,
    /// The files, the stack or the root module.
    pub content: Content,
    /// Observed: unreadable files of a directory target that mention a changed object, sorted by
    /// path. Absent in plans with `rules: 1`.
    pub unread: Vec<UnreadFile>,
    /// Observed when the plan was made: what the change newly breaks, a build first. Omitted if
    /// empty.
    pub will_not_apply: Vec<ApplyError>,
    /// Observed when the plan was made: what probably will not work. Omitted if empty.
    pub warnings: Vec<PlanWarning>,
    /// Observed when the plan was made: the built Secrets that change less than their digests
    /// suggest. Omitted if empty.
    pub compared_secrets: Vec<ComparedSecret>,
    /// Derived: the blast radius.
    pub impact: Impact,
    /// Derived: order of execution.
    pub waves: Vec<Vec<ResourceId>>,
    /// Derived: whether the plan can be applied.
    pub complete: bool,
}

impl Effect {
    /// The files that it has by their whole text or digest, from the repository root. `prefix` is the
    /// project's directory. The files of a rendered directory are not those of Git.
    pub fn text_paths(&self, prefix: &str) -> BTreeSet<String> {
        if self.target.source_scope().is_some() {
            return self.changes.iter().filter_map(|change| path_of(&change.id)).collect();
        }
        let files = self.files().iter().filter(|_| self.target.folder().is_some());
        files.map(|file| format!("{prefix}{}", self.target.path_in_project(&file.path))).collect()
    }

    /// The changed files of a folder or of source text.
    pub fn files(&self) -> &[FileChange] {
        self.content.files()
    }

    /// The stack of a CloudFormation target.
    pub fn stack(&self) -> Option<&Stack> {
        self.content.stack()
    }

    /// The root module of an OpenTofu target.
    pub fn module(&self) -> Option<&RootModule> {
        self.content.module()
    }

    /// See [`RootModule::planned_after`].
    pub fn planned_after(&self) -> Option<&str> {
        self.module()?.planned_after.as_deref()
    }

    /// The highest class of its changes.
    pub fn worst_class(&self) -> Class {
        self.changes.iter().map(|change| change.class).max().unwrap_or(Class::None)
    }

    /// The changes that stand for parts which cannot be built.
    pub fn gap_records(&self) -> impl Iterator<Item = &Change> {
        self.changes.iter().filter(|change| is_unknown_effect(&change.id))
    }

    /// Why the change makes a build fail; nothing if it does not.
    pub fn build_errors(&self) -> impl Iterator<Item = &ApplyError> {
        self.will_not_apply.iter().filter(|error| error.cause == ApplyErrorCause::Build)
    }

    /// Whether the change makes a build fail.
    pub fn is_broken(&self) -> bool {
        self.build_errors().next().is_some()
    }

    /// Whether any change has this flag.
    pub fn has_flag(&self, flag: Flag) -> bool {
        self.changes.iter().any(|change| change.flags.contains(&flag))
    }

    /// Whether people sign code or files of which a part could not be planned or rendered.
    pub fn is_unknown(&self) -> bool {
        self.has_flag(Flag::EffectUnknown) || self.planned_after().is_some()
    }
}

mod optional_propagation {
    use serde::{Deserialize as _, Deserializer, Serialize as _, Serializer, de};

    use crate::document::operation::Propagation;

    pub(super) fn serialize<S: Serializer>(
        propagation: &Option<Propagation>,
        s: S,
    ) -> Result<S::Ok, S::Error> {
        match propagation {
            Some(propagation) => propagation.serialize(s),
            None => s.serialize_str(""),
        }
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        d: D,
    ) -> Result<Option<Propagation>, D::Error> {
        let text = String::deserialize(d)?;
        if text.is_empty() {
            return Ok(None);
        }
        Propagation::deserialize(de::value::StringDeserializer::new(text)).map(Some)
    }
}
