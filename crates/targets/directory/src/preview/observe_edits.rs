//! Observes edited files in the context of the rest of their folder.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};

use countersign_core::document::ids::{Label, ResourceId};
use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::{Because, FileChange, Preview, PreviewState};
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::document::proposal::Proposal;
use countersign_manifest::object::{is_cluster_scoped, without_ignored_namespace};
use countersign_plan::check::FileTexts;
use countersign_plan::check::directory::edited_objects;
use countersign_project::config::DirectoryTarget;
use countersign_risk::objects::observed::ObservedChange;

use super::tree::{Tree, kind_of};
use super::word_search::WordMatcher;
use super::{
    ChangeWithPath, LazyObjects, OWNER_REFERENCES, ObserveError, Observed, check_scopes,
    observation, ok_or_combine, unread,
};

/// Observes what `edits` change in a tree that was read without them. The proposal has one
/// operation, which names them.
///
/// # Errors
/// [`ObserveError`].
pub fn observe_edits(
    proposal: Proposal,
    edits: Vec<FileChange>,
    target: &DirectoryTarget,
    mut tree: Tree,
) -> Result<Observed, ObserveError> {
    let operation = proposal.operations.first().map(|operation| operation.id.clone());
    let operation = operation.ok_or(ObserveError::NoEdits)?;
    let refuse = |message| ObserveError::Edit { directory: target.path.to_string(), message };
    // Unchanged objects count too: with the default namespace, one may be a copy of a changed object.
    let lacks_namespace = AtomicBool::new(false);
    let as_written = |named: &ResourceRef| {
        if named.namespace.is_empty() && is_cluster_scoped(named.group(), &named.kind) != Some(true)
        {
            lacks_namespace.store(true, Ordering::Relaxed);
        }
        without_ignored_namespace(named)
    };
    let named = edited_objects(&edits, &as_written).map_err(refuse)?;
    let names = named.iter().map(|one| one.resource.name.as_str()).chain([OWNER_REFERENCES]);
    let words = WordMatcher::new(names);
    tree.parse(|bytes| words.is_match(bytes));
    tree.load_crds(named.iter().map(|one| kind_of(&one.resource)).collect());
    let mut scopes = tree.scopes().clone();
    for object in &named {
        scopes.record_crd(&object.resource.id(), &object.after);
    }
    let place = |named: &ResourceRef| {
        // In a limited target, a false definition could hide the namespace of an object.
        if target.covers_everything() && scopes.is_defined_as_cluster_scoped(named) {
            return ResourceRef { namespace: String::new(), ..named.clone() };
        }
        tree.with_default_namespace(&without_ignored_namespace(named))
    };
    // Parsing the files again is most of the work, and seldom needed.
    let moves_none = named.iter().all(|object| place(&object.resource) == object.resource);
    let uses_default = target.namespace.is_some() && lacks_namespace.into_inner();
    let found = if moves_none && !uses_default {
        named
    } else {
        edited_objects(&edits, &place).map_err(refuse)?
    };
    let changes: Vec<ObservedChange> = found
        .into_iter()
        .map(|one| {
            let (state, because, by) = (PreviewState::Local, Because::Evaluated, String::new());
            let preview = Preview { state, because, by };
            ObservedChange::new(&operation, one.resource, (one.before, one.after), preview)
        })
        .collect();
    ensure_in_scope(&changes, &tree, target, (&operation, &proposal.target))?;
    let mut unread_files = unread::find_files(&mut tree, &changes);
    // Edited files appear in the plan in full, so they do not count as unread.
    unread_files.retain(|file| !edits.iter().any(|edit| edit.path == file.path));
    let edited: BTreeSet<String> = edits.iter().map(|file| file.path.clone()).collect();
    let copies = find_copies(&changes, &edited, &tree, target);
    let related = LazyObjects::new(tree, edited);
    let mut observed =
        observation(proposal, target, changes, FileTexts::Edited(edits), related, unread_files);
    observed.other_objects.copies = copies;
    Ok(observed)
}

/// The changed objects that a file which is not edited defines too, each with that file.
fn find_copies(
    changes: &[ObservedChange],
    edited: &BTreeSet<String>,
    tree: &Tree,
    target: &DirectoryTarget,
) -> BTreeMap<ResourceId, String> {
    let mut copies = BTreeMap::new();
    // Overlays have such copies on purpose.
    if target.render.is_some() || !tree.kustomizations.is_empty() {
        return copies;
    }
    let changed: BTreeSet<ResourceId> = changes.iter().map(|change| change.resource.id()).collect();
    for (file, object) in tree.objects().filter(|(file, _)| !edited.contains(&file.path)) {
        let id = tree.with_default_namespace(&object.named).id();
        if changed.contains(&id) {
            copies.entry(id).or_insert_with(|| file.path.clone());
        }
    }
    copies
}

/// Checks that every change is in the target's scope. Non-manifest files always are.
fn ensure_in_scope(
    changes: &[ObservedChange],
    tree: &Tree,
    target: &DirectoryTarget,
    (operation, name): (&Label, &Label),
) -> Result<(), ObserveError> {
    let mut wrong = Vec::new();
    let mut objects: Vec<ChangeWithPath> = Vec::new();
    for change in changes {
        let id = change.resource.id();
        if id.group == "countersign.invalid" && target.render.is_some() {
            // It describes a build, and is in no cluster.
            continue;
        }
        if !edited_file::is_plain(&id) && !target.covers(&id) {
            wrong.push(ObserveError::out_of_scope(operation, &id, name));
        } else if edited_file::path_of(&id).is_none() {
            objects.push((change.clone(), None));
        }
    }
    ok_or_combine(wrong, (), ObserveError::Several)?;
    check_scopes(&objects, tree, target, name)
}
