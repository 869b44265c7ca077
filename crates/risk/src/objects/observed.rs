//! The observed state of changed objects and related objects.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use countersign_core::document::ids::{Label, Pointer, ResourceId};
use countersign_manifest::document::effect::{Forced, Preview, UnreadFile};
use countersign_manifest::document::operation::ResourceRef;
use serde_json::Value;

use super::class::ObjectDiff;

/// A target's preview of the change to one object.
#[derive(Clone, Debug)]
pub struct ObservedChange {
    /// The operation that requests the change.
    pub operation: Label,
    /// The object.
    pub resource: ResourceRef,
    /// The current object, or null if it does not exist. Shared because objects can be large.
    pub before: Arc<Value>,
    /// The resulting object, or null if it is deleted.
    pub after: Arc<Value>,
    /// How `after` was determined. A deferred preview names the change that it waits for. For a
    /// replacement, `because` is `replace` and `by` is its own ID.
    pub preview: Preview,
    /// Fields that the target decides at apply time. `after` omits them, since they would differ
    /// in every preview.
    pub unknown: Vec<Pointer>,
    /// Paths that the target reports as immutable, for a blocked change or a replacement. Empty for
    /// a folder, where they are derived instead.
    pub replace_paths: Vec<Pointer>,
    /// Fields whose field manager conflicts are overridden.
    pub force: Vec<Forced>,
    /// Warnings from the target.
    pub warnings: Vec<String>,
    /// Requested changes that have no effect because another field manager owns the field.
    pub without_effect: Vec<Pointer>,
    /// Preconditions, such as the UID, that bind the change to this instance of the object.
    pub guard: BTreeMap<String, String>,
}

impl ObservedChange {
    /// Creates a change with no further details. Equal `before` and `after` share one allocation.
    pub fn new(
        operation: &Label,
        resource: ResourceRef,
        (before, after): (impl Into<Arc<Value>>, Value),
        preview: Preview,
    ) -> Self {
        let before = before.into();
        Self {
            operation: operation.clone(),
            resource,
            after: if *before == after { Arc::clone(&before) } else { after.into() },
            before,
            preview,
            unknown: Vec::new(),
            replace_paths: Vec::new(),
            force: Vec::new(),
            warnings: Vec::new(),
            without_effect: Vec::new(),
            guard: BTreeMap::new(),
        }
    }

    /// The diff between `before` and `after`.
    pub fn difference(&self) -> ObjectDiff<'_> {
        ObjectDiff::between(&self.resource, &self.before, &self.after)
    }
}

/// Objects related to the changes.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RelatedObjects {
    /// The live objects that were read. For a changed object, the change takes precedence.
    pub objects: BTreeMap<ResourceId, Value>,
    /// Descriptions of required reads that were denied.
    pub unresolved: BTreeSet<String>,
    /// The lists that could not be read. Objects in them may exist although they were not seen.
    pub unread: BTreeSet<ResourceList>,
    /// Unreadable files in a folder that mention a changed object, sorted.
    pub unread_files: Vec<UnreadFile>,
    /// For a folder, its path in the project.
    pub folder: String,
    /// For a folder, the path of each object's file in it.
    pub files: BTreeMap<ResourceId, String>,
    /// For a plain folder, the changed objects that a file which is not edited defines too, with its path.
    pub copies: BTreeMap<ResourceId, String>,
    /// For a folder, how much of what it deploys is among the objects.
    pub contents: FolderContents,
}

/// How much of what a folder deploys can be seen in it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FolderContents {
    /// Only some files were read, or kustomizations were not built.
    #[default]
    Partial,
    /// Its own objects, without those of the applications among them.
    WithoutApplications,
    /// All that Flux or Argo CD deploys, as far as it can be built.
    WithApplications,
}

/// A list of resources needed for classification or the blast radius.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ResourceList {
    /// API group; empty for the core API.
    pub group: String,
    /// The kind. `*` means all kinds in the namespace or, if cluster-wide, in the group.
    pub kind: String,
    /// The namespace, or empty for the whole cluster.
    pub namespace: String,
}

/// Objects that are parsed on demand. Each is returned at most once.
pub trait UnparsedObjects: fmt::Debug + Send {
    /// Whether parsing all objects is faster than searching them.
    fn is_small(&self) -> bool;
    /// Parses the objects in these lists.
    fn take_lists(&mut self, lists: &BTreeSet<ResourceList>) -> BTreeMap<ResourceId, Value>;
    /// Parses all remaining objects.
    fn take_remaining(&mut self) -> BTreeMap<ResourceId, Value>;

    /// The files of the objects that were returned since the last call.
    fn take_files(&mut self) -> BTreeMap<ResourceId, String>;
}
