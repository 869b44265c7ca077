//! Finds the files that contain the objects of the operations.

use std::collections::{BTreeMap, BTreeSet};

use super::content::Object;
use super::tree::{File, Place, Tree};
use crate::document::ids::{Label, ResourceId};
use crate::document::operation::ResourceRef;
use crate::manifest::object;

/// An object and its file.
type Found<'t> = (&'t File, &'t Object);

/// Group, kind and name.
type Name = (String, String, String);

/// The occurrences of the objects that the operations name.
pub(super) struct Located<'t> {
    /// By id. An object that lacks a required namespace is keyed without one.
    objects: BTreeMap<ResourceId, Vec<Found<'t>>>,
    /// Partial objects that Kustomize uses as patches.
    patches: BTreeMap<ResourceId, Vec<Found<'t>>>,
}

fn name_of(named: &ResourceRef) -> Name {
    (named.group().to_owned(), named.kind.clone(), named.name.clone())
}

impl<'t> Located<'t> {
    /// Indexes the parsed objects that have these names, in any namespace.
    pub(super) fn of(tree: &'t Tree, named: &[ResourceRef]) -> Self {
        let names: BTreeSet<Name> = named.iter().map(name_of).collect();
        let mut located = Self { objects: BTreeMap::new(), patches: BTreeMap::new() };
        for (file, object) in tree.objects().filter(|(_, one)| names.contains(&name_of(&one.named)))
        {
            let id = tree.placed(&object.named).id();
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
    pub(super) fn find(&self, id: &ResourceId) -> Result<Option<Found<'t>>, Vec<Place>> {
        let found = self.objects.get(id).or_else(|| self.patches.get(id));
        match found.map(Vec::as_slice) {
            None | Some([]) => Ok(None),
            Some([only]) => Ok(Some(*only)),
            Some(several) => Err(places(several)),
        }
    }

    /// Whether the full object exists, not just a patch.
    pub(super) fn is_whole(&self, id: &ResourceId) -> bool {
        self.objects.contains_key(id)
    }

    /// The message for a missing object. Mentions one of the same name in another namespace.
    pub(super) fn why_absent(&self, id: &ResourceId, target: &Label) -> String {
        let alike = |other: &&ResourceId| {
            (&other.group, &other.kind, &other.name) == (&id.group, &id.kind, &id.name)
        };
        let Some(other) = self.objects.keys().chain(self.patches.keys()).find(alike) else {
            return "the object is not there".to_owned();
        };
        let found = self.objects.get(other).or_else(|| self.patches.get(other));
        let places = found.map(|found| places(found)).unwrap_or_default();
        let places = super::error::listed(&places);
        if other.namespace.is_empty() {
            return format!(
                "the object is not there; {places} has {} without a namespace: write it there, or {}",
                object::words(other),
                default_namespace(target)
            );
        }
        format!("the object is not there; {places} has {}", object::words(other))
    }
}

fn places(found: &[Found<'_>]) -> Vec<Place> {
    let place = |(file, object): &Found<'_>| Place { path: file.path.clone(), line: object.line };
    let mut places: Vec<Place> = found.iter().map(place).collect();
    places.sort();
    places
}

/// What to do about manifests without a namespace.
pub(super) fn default_namespace(target: &Label) -> String {
    format!(
        "set `namespace` of target {target} in countersign.toml for all manifests that name none"
    )
}
