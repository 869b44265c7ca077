//! The edits that an environment must sign although none of its targets has a plan for them: no target
//! is known to read them, or the builds are equal.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::Label;
use countersign_core::document::source_edit::SourceKind;
use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::{FileChange, SourceScope};
use countersign_manifest::document::json::text;
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::kustomization::first_document;
use countersign_manifest::{object, secret_values};
use countersign_plan::check::directory::{EditedObject, edited_objects};
use countersign_plan::diff;
use countersign_project::config::{Config, Edition};
use countersign_project::git::Difference;
use serde_json::Value;

use super::sources::ChangedSource;
use super::target_edits::is_plain_cluster;
use super::{ChangeSet, RequestError, TargetName, TextChange, WorkTree};

pub use countersign_manifest::document::edited_file::OTHER_FILES_TARGET;

impl ChangeSet {
    /// For each environment, what its plans of other files must contain: one plan for each new entry
    /// point, and one for the edits that are left.
    pub fn other_files(&self, config: &Config) -> Vec<TextChange> {
        let environments: BTreeSet<&Label> =
            self.sources.values().flat_map(|source| &source.environments).collect();
        let planned = self.targets_with_effect(config);
        let mut texts = Vec::new();
        for environment in environments {
            let of_entry_points = self.new_entry_point_texts(environment);
            let others = self.other_files_of(environment, &planned, config);
            let others = others.filter(|others| !others.is_within(&of_entry_points));
            texts.extend(of_entry_points);
            texts.extend(others);
        }
        texts
    }

    fn new_entry_point_texts(&self, environment: &Label) -> Vec<TextChange> {
        let mut texts = Vec::new();
        for entry_point in &self.new_entry_points {
            let read = entry_point.built.sources.iter().filter_map(|path| self.sources.get(path));
            let sources: Vec<_> = read.map(ChangedSource::edit).collect();
            // The configuration may exempt every edit that it reads.
            if !sources.is_empty() {
                texts.push(TextChange {
                    environment: environment.clone(),
                    paths: sources.iter().map(|edit| edit.path.clone()).collect(),
                    sources,
                    ..entry_point.text.clone()
                });
            }
        }
        texts
    }

    fn other_files_of(
        &self,
        environment: &Label,
        planned: &BTreeSet<TargetName>,
        config: &Config,
    ) -> Option<TextChange> {
        let (mut unbound, mut of_unknown_effect) = (Vec::new(), Vec::new());
        for source in self.sources.values().filter(|one| one.environments.contains(environment)) {
            let is_bound = source.folders.contains(environment)
                || source
                    .readers
                    .iter()
                    .any(|name| name.0 == *environment && planned.contains(name));
            if !is_bound || source.shared_by.iter().any(|name| name.0 == *environment) {
                unbound.push(source);
            } else if source.has_unknown_effect {
                of_unknown_effect.push(source);
            }
        }
        let mut objects = readable_objects(&unbound, config);
        // Equal builds show that the object stays: what goes is a patch, or a copy that nothing uses.
        objects.retain(|object| !object.after.is_null() || !self.is_explained_by_build(object));
        // For the gate, an edit that shows in no build at all may be one that our builds get wrong. Only
        // `diff --env` leaves targets unbuilt, and it tells of one environment alone.
        let built_updates = LazyCell::new(|| self.built_updates());
        objects.retain(|object| {
            !(self.is_overridden(object, environment, config)
                && (!self.not_built.is_empty() || shows_in(object, &built_updates)))
        });

        // The plan of the target has the diff of what it cannot build, and no objects for policies.
        let built = self.built_object_names(environment);
        let mut unbuilt = readable_objects(&of_unknown_effect, config);
        unbuilt
            .retain(|one| !built.contains(&(one.resource.kind.clone(), one.resource.name.clone())));
        let with_objects: BTreeSet<&String> = unbuilt.iter().flat_map(|one| &one.paths).collect();
        of_unknown_effect.retain(|source| with_objects.contains(&source.change.path));

        let mut sources: Vec<_> =
            unbound.into_iter().chain(of_unknown_effect).map(ChangedSource::edit).collect();
        sources.sort_by(|a, b| a.path.cmp(&b.path));
        let mut changes = BTreeMap::new();
        for EditedObject { resource, before, after, .. } in objects.into_iter().chain(unbuilt) {
            changes.entry(resource.id()).or_insert((resource, before, after));
        }
        let paths = sources.iter().map(|edit| edit.path.clone()).collect();
        let text = TextChange {
            environment: environment.clone(),
            target: OTHER_FILES_TARGET.parse().ok()?,
            scope: SourceScope::Edits,
            reason: String::new(),
            origin: self.origin(&paths, Default::default()),
            paths,
            files: Vec::new(),
            sources,
            changes,
            neighbors: BTreeMap::new(),
        };
        (!text.sources.is_empty()).then_some(text)
    }

    /// The built targets, modules and clusters that need a plan, which then binds what they read.
    fn targets_with_effect(&self, config: &Config) -> BTreeSet<TargetName> {
        let built = self
            .built
            .iter()
            .filter(|(_, built)| !built.files.is_empty() || built.skipped_inputs.is_some());
        let mut names: BTreeSet<TargetName> = built.map(|(name, _)| name.clone()).collect();
        names.extend(self.all_texts().map(TextChange::name));
        for (environment, name, target) in config.all_targets() {
            let name = (environment.clone(), name.clone());
            if is_plain_cluster(target) && !self.has_only_layout_edits(&name, config) {
                names.insert(name);
            }
        }
        names
    }

    fn is_explained_by_build(&self, object: &EditedObject) -> bool {
        let mut sources = object.paths.iter().filter_map(|path| self.sources.get(path));
        sources.all(|source| !source.readers.is_empty() && source.shared_by.is_empty())
    }

    /// Whether an environment builds the files of an object, and comes out the same.
    fn is_overridden(&self, object: &EditedObject, environment: &Label, config: &Config) -> bool {
        object.paths.iter().all(|path| {
            self.sources.get(path).is_some_and(|source| {
                source.readers.iter().any(|reader| reader.0 == *environment)
                    && self.leaves_unchanged(environment, source, config)
            })
        })
    }

    /// The old and the new version of each built object that has both, in all environments.
    fn built_updates(&self) -> Vec<[Value; 2]> {
        let parse = |side: &Option<Vec<u8>>| first_document(side.as_deref()?).ok()?;
        let files = self.built.values().flat_map(|built| &built.files);
        files.filter_map(|file| Some([parse(&file.before)?, parse(&file.after)?])).collect()
    }

    /// The kinds and names of the built objects that change in an environment. A build may give
    /// them another namespace than their source has.
    fn built_object_names(&self, environment: &Label) -> BTreeSet<(String, String)> {
        let own = self.built.iter().filter(|(name, _)| name.0 == *environment);
        let files = own.flat_map(|(_, built)| &built.files);
        let texts = files.filter_map(|file| file.after.as_deref().or(file.before.as_deref()));
        let resources =
            texts.filter_map(|text| ResourceRef::from_object(&first_document(text).ok()??));
        resources.map(|resource| (resource.kind, resource.name)).collect()
    }
}

/// Whether a built object gets every edit of this one. An overlay may add to its name.
fn shows_in(object: &EditedObject, built_updates: &[[Value; 2]]) -> bool {
    let edits = diff::fields(&object.before, &object.after);
    built_updates.iter().any(|[old, new]| {
        text(new, "/kind") == object.resource.kind
            && text(new, "/metadata/name").contains(&object.resource.name)
            && edits.iter().all(|edit| {
                let [was, is] = [old, new].map(|side| side.pointer(edit.path.as_str()));
                was != is && is == edit.after.as_ref()
            })
    })
}

impl TextChange {
    /// Whether `others` have all of these paths, and all of these objects in the same form.
    fn is_within(&self, others: &[Self]) -> bool {
        self.paths.iter().all(|path| others.iter().any(|other| other.paths.contains(path)))
            && (self.changes.iter()).all(|(id, change)| {
                others.iter().any(|other| other.changes.get(id) == Some(change))
            })
    }

    /// Binds files by their digests alone, as something that nothing could read.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn of_unread_files(
        tree: &WorkTree,
        name: TargetName,
        files: &[Difference],
        config: &Config,
    ) -> Result<Self, RequestError> {
        let text = Self::new(tree, name, SourceScope::Edits, files, config)?;
        Ok(Self { files: Vec::new(), ..text })
    }
}

/// The objects that the sources change, if they are read as plain manifests.
pub(super) fn readable_objects(sources: &[&ChangedSource], config: &Config) -> Vec<EditedObject> {
    let mut files: Vec<FileChange> = sources.iter().filter_map(|one| as_manifest(one)).collect();
    // One file that does not parse must not hide the objects of the others.
    files.retain(|file| edited_objects(std::slice::from_ref(file), &Clone::clone).is_ok());
    // Plans of edition 1 lack the cluster-scoped objects that name a namespace.
    let place = match config.edition {
        Edition::First => ResourceRef::clone,
        Edition::Second => object::without_ignored_namespace,
    };
    // Read together, an object that moves to another file does not change.
    let mut objects = edited_objects(&files, &place).unwrap_or_default();
    objects.retain(|object| object.resource.group() != edited_file::GROUP);
    objects
}

/// Both texts of a regular file, without the values of Secrets.
fn as_manifest(source: &ChangedSource) -> Option<FileChange> {
    let change = &source.change;
    let [before, after] = change.texts()?;
    let is_file = |kind| matches!(kind, SourceKind::File | SourceKind::Executable);
    let before = change.before.as_ref().filter(|version| is_file(version.kind)).map(|_| before);
    let after = change.after.as_ref().filter(|version| is_file(version.kind)).map(|_| after);
    let (before, after) = secret_values::mask_edit(before, after).ok().or_else(|| {
        // A new value of a Secret must not hide the other objects of its file.
        let masked = |text| secret_values::mask_edit(text, None).ok().map(|(masked, _)| masked);
        masked(before).zip(masked(after))
    })?;
    Some(FileChange { path: change.path.clone(), before, after })
}
