//! Changes that are approved as source text. Planning and checking compute them in the same way, and
//! a plan counts only if it has exactly this content.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::{Digest, Label, ResourceId};
use countersign_core::document::source_edit::SourceEdit;
use countersign_manifest::document::content::Content;
use countersign_manifest::document::edited_file::{self, FileKind};
use countersign_manifest::document::effect::{
    Because, FileChange, Preview, PreviewState, SourceScope, TargetIdentity,
};
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::document::proposal::Proposal;
use countersign_manifest::{object, secret_values};
use countersign_plan::built::records::Record;
use countersign_plan::check::directory::edited_objects;
use countersign_plan::check::{FileTexts, Observed};
use countersign_project::config::Config;
use countersign_project::git::{Difference, Entry, EntryKind};
use countersign_render::will_not_apply::Origin;
use countersign_risk::objects::observed::{ObservedChange, RelatedObjects};
use countersign_verify::path_change::MAX_TEXT_BYTES;
use countersign_verify::rules::is_host_paperwork;
use serde_json::{Value, json};

use super::{RequestError, WorkTree};

/// What a plan of source text must contain.
#[derive(Clone, Debug)]
pub struct TextChange {
    /// The environment whose highest quorum decides.
    pub environment: Label,
    /// The target.
    pub target: Label,
    /// What the files are.
    pub scope: SourceScope,
    /// Why they cannot be built. Programs word that differently, so it is not compared.
    pub reason: String,
    /// The changed paths, from the repository root.
    pub paths: BTreeSet<String>,
    /// The texts of those that can be shown.
    pub files: Vec<FileChange>,
    /// The hunks that a plan has in place of whole texts: for the scope `edits`, and to mask secrets.
    pub sources: Vec<SourceEdit>,
    /// The files to check for what will not apply.
    pub origin: Origin,
    /// Each file and each known object, before and after.
    pub(super) changes: BTreeMap<ResourceId, (ResourceRef, Value, Value)>,
    /// The objects of the part that builds, which may refer to the changed ones.
    pub(super) neighbors: BTreeMap<ResourceId, Value>,
}

impl TextChange {
    /// Reads both sides of the differences between two trees.
    ///
    /// # Errors
    /// [`RequestError`].
    pub fn new(
        tree: &WorkTree,
        (environment, target): (Label, Label),
        scope: SourceScope,
        differences: &[Difference],
        config: &Config,
    ) -> Result<Self, RequestError> {
        let contents = read_contents(tree, differences, config)?;
        let (mut files, mut changes) = (Vec::new(), BTreeMap::new());
        for (Difference { path, before, after }, [old, new]) in differences.iter().zip(contents) {
            let resource = edited_file::resource(path, FileKind::Plain);
            let describe = |entry: &Option<Entry>, bytes: &Option<Vec<u8>>| {
                let Some((entry, bytes)) = entry.as_ref().zip(bytes.as_ref()) else {
                    return Value::Null;
                };
                json!({"content": {"type": entry.kind.description(), "sha256": Digest::of(bytes)}})
            };
            changes
                .insert(resource.id(), (resource, describe(before, &old), describe(after, &new)));
            files.extend(shown_texts(path, old, new, scope));
        }
        files.sort_by(|a, b| a.path.cmp(&b.path));
        let paths = differences.iter().map(|one| one.path.clone()).collect();
        let (reason, sources) = (String::new(), Vec::new());
        Ok(Self {
            environment,
            target,
            scope,
            reason,
            paths,
            files,
            sources,
            origin: Origin::default(),
            changes,
            neighbors: BTreeMap::new(),
        })
    }

    /// The environment and the target.
    pub fn name(&self) -> super::TargetName {
        (self.environment.clone(), self.target.clone())
    }

    /// Adds the objects that these manifests change, unless they are there already.
    ///
    /// # Errors
    /// A message if the manifests cannot be read.
    pub fn add_objects(
        &mut self,
        files: &[FileChange],
        namespace: Option<&Label>,
    ) -> Result<(), String> {
        for one in edited_objects(files, &|named| place(named, namespace))? {
            if one.resource.group() != edited_file::GROUP {
                self.changes.entry(one.resource.id()).or_insert((
                    one.resource,
                    one.before,
                    one.after,
                ));
            }
        }
        Ok(())
    }

    /// Lets the rules see the unchanged objects in these built files.
    pub(super) fn add_neighbors(
        &mut self,
        files: BTreeMap<String, String>,
        namespace: Option<&Label>,
    ) {
        for (path, text) in files {
            let file = [FileChange { path, before: None, after: Some(text) }];
            let objects = edited_objects(&file, &|named| place(named, namespace));
            let objects = objects.unwrap_or_default().into_iter();
            self.neighbors.extend(objects.map(|object| (object.resource.id(), object.after)));
        }
        self.neighbors.retain(|id, _| !self.changes.contains_key(id));
    }

    /// Adds the objects that can be read in the source text itself, so that policies see them too.
    pub fn add_source_objects(&mut self, namespace: Option<&Label>) {
        let files = self.files.clone();
        if self.add_objects(&files, namespace).is_err() {
            for file in files.chunks(1) {
                // A file that is no manifest stays bound as text.
                let _no_objects = self.add_objects(file, namespace);
            }
        }
    }

    /// Drops each source object without a namespace that is also among the built objects with one.
    pub(super) fn drop_sources_of_built_objects(&mut self) {
        let placed = self.changes.keys().filter(|id| !id.namespace.is_empty());
        let names: BTreeSet<[String; 3]> =
            placed.map(|id| [&id.group, &id.kind, &id.name].map(String::clone)).collect();
        self.changes.retain(|id, _| {
            !id.namespace.is_empty()
                || !names.contains(&[&id.group, &id.kind, &id.name].map(String::clone))
        });
    }

    /// Adds a resource that policies must judge as deleted.
    pub fn add_deletion(&mut self, resource: ResourceRef) {
        self.changes.insert(resource.id(), (resource, json!({}), Value::Null));
    }

    /// Whether it has anything that policies could judge.
    pub fn has_objects(&self) -> bool {
        !self.changes.is_empty()
    }

    /// Whether a plan is of source text, for the same target.
    pub fn is_subject_of(&self, plan: &PlanDocument) -> bool {
        plan.effect.target.source_scope() == Some(self.scope)
            && (&plan.proposal.environment, &plan.proposal.target)
                == (&self.environment, &self.target)
    }

    /// Whether a plan has all of these changes, and possibly more.
    pub fn is_part_of(&self, plan: &PlanDocument) -> bool {
        let planned: BTreeMap<_, _> = plan
            .effect
            .changes
            .iter()
            .map(|one| (&one.id, (&one.resource, &*one.before, &*one.after)))
            .collect_map();
        self.changes.iter().all(|(id, (resource, before, after))| {
            planned.get(id) == Some(&(resource, before, after))
        })
    }

    /// Whether a plan is of this source text, and each of its files is as it is here. The plan may
    /// have objects too, which only a build could confirm.
    pub fn has_files_of(&self, plan: &PlanDocument) -> bool {
        let changes = plan.effect.changes.iter();
        let mut files = changes.filter(|change| edited_file::path_of(&change.id).is_some());
        self.is_subject_of(plan)
            && files.all(|file| {
                let own = self.changes.get(&file.id);
                own.is_some_and(|(_, before, after)| {
                    (before, after) == (&*file.before, &*file.after)
                })
            })
    }

    /// An object of this change that none of the plans has in the same form.
    pub fn object_missing_from(&self, plans: &[&PlanDocument]) -> Option<&ResourceId> {
        let mut planned: BTreeMap<&ResourceId, Vec<(&Value, &Value)>> = BTreeMap::new();
        for change in plans.iter().flat_map(|plan| &plan.effect.changes) {
            planned.entry(&change.id).or_default().push((&change.before, &change.after));
        }
        let missing = self.changes.iter().find(|(id, (_, before, after))| {
            !planned.get(id).is_some_and(|forms| forms.contains(&(before, after)))
        });
        missing.map(|(id, _)| id)
    }

    /// Whether a plan is exactly this change. One of the rules may also have templates of the forge, as
    /// plans in a project's history do. It covers none of those.
    pub fn matches(&self, plan: &PlanDocument) -> bool {
        let is_extra = |path: &str| {
            self.scope == SourceScope::Rules
                && is_host_paperwork(path)
                && self.paths.iter().all(|own| own != path)
        };
        let changes = plan.effect.changes.iter();
        let changes = changes
            .filter(|one| Record::of(&one.id) != Some(Record::UnusedValues))
            .filter(|one| !edited_file::path_of(&one.id).is_some_and(|path| is_extra(&path)));
        // A plan of an earlier release has the whole text of a file that needs masking.
        let masked = BTreeSet::from_iter(self.sources.iter().map(|edit| &edit.path));
        let mut shown = BTreeSet::from_iter(plan.effect.files().iter().map(|file| &file.path));
        shown.extend(plan.proposal.sources.iter().map(|edit| &edit.path));
        let files = plan.effect.files().iter();
        let files = files.filter(|file| !is_extra(&file.path) && !masked.contains(&file.path));
        self.is_subject_of(plan)
            && masked.is_subset(&shown)
            && changes.count() == self.changes.len()
            && files.eq(&self.files)
            && self.is_part_of(plan)
    }

    /// The observation from which its plan is made. `proposal` has the one operation that names the files.
    pub fn observe(&self, proposal: Proposal) -> Observed {
        let preview =
            Preview { state: PreviewState::Local, because: Because::Evaluated, by: String::new() };
        let changes = self.changes.values().cloned().filter_map(|(resource, before, after)| {
            Some(ObservedChange::new(
                &proposal.operations.first()?.id,
                resource,
                (before, after),
                preview.clone(),
            ))
        });
        Observed {
            changes: changes.collect(),
            proposal,
            target: TargetIdentity::Source { scope: self.scope, reason: self.reason.clone() },
            content: Content::Files(FileTexts::Edited(self.files.clone())),
            masking: String::new(),
            other_objects: RelatedObjects { objects: self.neighbors.clone(), ..Default::default() },
            related: None,
        }
    }
}

fn place(named: &ResourceRef, namespace: Option<&Label>) -> ResourceRef {
    object::with_default_namespace(named, namespace)
        .unwrap_or_else(|| object::without_ignored_namespace(named))
}

/// The old and the new content of each path. That of a submodule is the id of its commit.
pub(super) fn read_contents(
    tree: &WorkTree,
    differences: &[Difference],
    config: &Config,
) -> Result<Vec<[Option<Vec<u8>>; 2]>, RequestError> {
    let entries = differences.iter().flat_map(|one| one.before.iter().chain(&one.after));
    let ids: Vec<_> = entries
        .filter(|one| one.kind != EntryKind::Submodule)
        .filter_map(|one| one.id.clone())
        .collect();
    let limit = config.limits.max_read_bytes();
    let mut blobs = tree.repository().blobs(&ids, limit)?.into_iter();
    let mut read = |side: &Option<Entry>| match side {
        Some(Entry { kind: EntryKind::Submodule, id: Some(id) }) => {
            Ok(Some(id.as_str().as_bytes().to_vec()))
        }
        Some(Entry { id: Some(id), .. }) => blobs
            .next()
            .flatten()
            .map(Some)
            .ok_or_else(|| RequestError::MissingBlob(id.to_string())),
        Some(_) | None => Ok(None),
    };
    differences.iter().map(|one| Ok([read(&one.before)?, read(&one.after)?])).collect()
}

/// Both texts of a file; `None` if it is binary, large, or a source with values of Secrets.
fn shown_texts(
    path: &str,
    before: Option<Vec<u8>>,
    after: Option<Vec<u8>>,
    scope: SourceScope,
) -> Option<FileChange> {
    if before == after || before.iter().chain(&after).any(|bytes| bytes.len() > MAX_TEXT_BYTES) {
        return None;
    }
    let text = |side: Option<Vec<u8>>| side.map(String::from_utf8).transpose().ok();
    let (before, after) = (text(before)?, text(after)?);
    let is_public = |text: &String| secret_values::mask_edit(None, Some(text)).is_ok();
    (scope == SourceScope::Rules || before.iter().chain(&after).all(is_public))
        .then(|| FileChange { path: path.to_owned(), before, after })
}
