//! Finds the files that contain the objects of the operations.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::{Label, ResourceId};
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::object;

use super::content::ManifestObject;
use super::tree::{ManifestFile, ObjectLocation, Tree};

/// An object and its file.
type ObjectInFile<'t> = (&'t ManifestFile, &'t ManifestObject);

/// Group, kind and name.
type Name = (String, String, String);

/// The occurrences of the objects that the operations name.
pub(super) struct ObjectLocator<'t> {
    /// By id. An object that lacks a required namespace is keyed without one.
    objects: BTreeMap<ResourceId, Vec<ObjectInFile<'t>>>,
    /// Partial objects that Kustomize uses as patches.
    patches: BTreeMap<ResourceId, Vec<ObjectInFile<'t>>>,
}

fn name_of(named: &ResourceRef) -> Name {
    (named.group().to_owned(), named.kind.clone(), named.name.clone())
}

impl<'t> ObjectLocator<'t> {
    /// Indexes the parsed objects that have these names, in any namespace.
    pub(super) fn new(tree: &'t Tree, named: &[ResourceRef]) -> Self {
        let names: BTreeSet<Name> = named.iter().map(name_of).collect();
        let mut located = Self { objects: BTreeMap::new(), patches: BTreeMap::new() };
        for (file, object) in tree.objects().filter(|(_, one)| names.contains(&name_of(&one.named)))
        {
            let id = tree.with_default_namespace(&object.named).id();
            let map =
                if file.patch_of.is_some() { &mut located.patches } else { &mut located.objects };
            map.entry(id).or_default().push((file, object));
        }
        located
    }

    /// Finds an object and its file. Falls back to a patch, which is all that an overlay has when
    /// its base is elsewhere.
    ///
    /// # Errors
    /// All locations, if there are several.
    pub(super) fn find(
        &self,
        id: &ResourceId,
    ) -> Result<Option<ObjectInFile<'t>>, Vec<ObjectLocation>> {
        let found = self.objects.get(id).or_else(|| self.patches.get(id));
        match found.map(Vec::as_slice) {
            None | Some([]) => Ok(None),
            Some([only]) => Ok(Some(*only)),
            Some(several) => Err(sorted_locations(several)),
        }
    }

    /// Whether the full object exists, not just a patch.
    pub(super) fn has_full_object(&self, id: &ResourceId) -> bool {
        self.objects.contains_key(id)
    }

    /// The message for a missing object. Mentions one of the same name in another namespace.
    pub(super) fn describe_missing(&self, id: &ResourceId, target: &Label) -> String {
        let alike = |other: &&ResourceId| {
            (&other.group, &other.kind, &other.name) == (&id.group, &id.kind, &id.name)
        };
        let Some(other) = self.objects.keys().chain(self.patches.keys()).find(alike) else {
            return "the object is not there".to_owned();
        };
        let found = self.objects.get(other).or_else(|| self.patches.get(other));
        let places = found.map(|found| sorted_locations(found)).unwrap_or_default();
        let places = super::error::format_locations(&places);
        if other.namespace.is_empty() {
            return format!(
                "the object is not there; {places} has {} without a namespace: write it there, or {}",
                object::display_id(other),
                default_namespace_hint(target)
            );
        }
        format!("the object is not there; {places} has {}", object::display_id(other))
    }
}

fn sorted_locations(found: &[ObjectInFile<'_>]) -> Vec<ObjectLocation> {
    let place = |(file, object): &ObjectInFile<'_>| ObjectLocation {
        path: file.path.clone(),
        line: object.line,
    };
    let mut places: Vec<ObjectLocation> = found.iter().map(place).collect();
    places.sort();
    places
}

/// What to do about manifests without a namespace.
pub(super) fn default_namespace_hint(target: &Label) -> String {
    format!(
        "set `namespace` of target {target} in countersign.toml for all manifests that name none"
    )
}
