//! Reads a folder of manifests through one open folder handle and evaluates operations on its
//! objects in memory. The result does not depend on the order of directory entries.

mod applied;
mod rendered;
mod connection;
mod content;
mod edit_files;
mod error;
mod evidence;
mod kind_scope;
mod layout;
mod drift;
mod locator;
mod observe_edits;
mod evaluate;
mod related;
mod snapshot;
mod inventory;
mod tree;
mod unread;
mod word_search;

use std::collections::BTreeMap;
use std::path::Path;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::{Label, ResourceId};
use countersign_gate::observe::ok_or_combine;
use countersign_manifest::diagnostic::Problem;
use countersign_manifest::document::content::Content;
use countersign_manifest::document::effect::{TargetIdentity, UnreadFile};
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::document::proposal::Proposal;
use countersign_manifest::kustomization::{is_within, split};
use countersign_manifest::secret_values::SecretError;
use countersign_manifest::{object, text};
use countersign_plan::check::directory::{FILE_GUARD, PatchBudget, is_manifest_or_kustomization};
use countersign_plan::check::{FileTexts, Observed};
use countersign_project::config::{DirectoryTarget, Limits};
use countersign_project::secrets::manifest_files;
use countersign_risk::objects::observed::{FolderContents, ObservedChange, RelatedObjects};

use layout::Layout;
use locator::ObjectLocator;
use snapshot::SkippedEntry;
use word_search::WordMatcher;

pub use connection::Directory;
pub use drift::drifted_files;
pub use error::ObserveError;
pub use inventory::{InventoryObject, KustomizeFolder, ManifestInventory, scan_files};
pub use observe_edits::observe_edits;
pub use related::LazyObjects;
pub use rendered::{RenderedDirectory, RenderedDirectoryError};
pub use tree::{ObjectLocation, Tree};

/// Always searched for, because an owner reference may identify an object by uid alone.
const OWNER_REFERENCES: &str = "ownerReferences";

/// Observes the folder of `target` beneath `project`.
///
/// # Errors
/// [`ObserveError`]; nothing is ever written.
pub fn observe(
    proposal: Proposal,
    project: &Path,
    target: &DirectoryTarget,
    limits: &Limits,
) -> Result<Observed, ObserveError> {
    let tree = Tree::read(project, target, limits)?;
    observe_tree(proposal, target, tree)
}

/// Evaluates the operations of a proposal on a tree that was read.
///
/// # Errors
/// As [`observe`].
pub fn observe_tree(
    proposal: Proposal,
    target: &DirectoryTarget,
    mut tree: Tree,
) -> Result<Observed, ObserveError> {
    let mut found = evaluate_all(&proposal, target, &mut tree)?;
    check_scopes(&found, &tree, target, &proposal.target)?;
    let files = affected_files(&mut found, target, &mut tree)?;
    let changes: Vec<ObservedChange> = found.into_iter().map(|(change, _)| change).collect();
    let unread_files = unread::find_files(&mut tree, &changes);
    let related = LazyObjects::new(tree, files.keys().cloned().collect());
    let texts = FileTexts::Before(files, edit_files::derive_files);
    Ok(observation(proposal, target, changes, texts, related, unread_files))
}

/// Puts the changes and their files together with the rest of the folder.
fn observation(
    proposal: Proposal,
    target: &DirectoryTarget,
    changes: Vec<ObservedChange>,
    texts: FileTexts,
    mut related: LazyObjects,
    unread_files: Vec<UnreadFile>,
) -> Observed {
    let folder = target.path.as_str().to_owned();
    let identity = TargetIdentity::Directory {
        project: proposal.project.clone(),
        path: folder.clone(),
        namespace: target.namespace.clone(),
        render: target.render,
    };
    let contents = match target.render {
        Some(renderer) if renderer.is_controller() => FolderContents::WithApplications,
        None if related.has_kustomizations() => FolderContents::Partial,
        _ => FolderContents::WithoutApplications,
    };
    let objects = related.take_parsed();
    Observed {
        proposal,
        target: identity,
        changes,
        content: Content::Files(texts),
        masking: String::new(),
        other_objects: RelatedObjects {
            objects,
            unread_files,
            folder,
            contents,
            ..Default::default()
        },
        related: Some(Box::new(related)),
    }
}

/// A change, and the file that contains its object if it exists.
type ChangeWithPath = (ObservedChange, Option<String>);

/// Evaluates all operations, collecting their errors.
fn evaluate_all(
    proposal: &Proposal,
    target: &DirectoryTarget,
    tree: &mut Tree,
) -> Result<Vec<ChangeWithPath>, ObserveError> {
    let named: Vec<ResourceRef> =
        proposal.operations.iter().filter_map(|one| one.action.resource()).collect();
    let words =
        WordMatcher::new(named.iter().map(|one| one.name.as_str()).chain([OWNER_REFERENCES]));
    tree.parse(|bytes| words.is_match(bytes));
    tree.load_crds(named.iter().map(tree::kind_of).collect());
    let located = ObjectLocator::new(tree, &named);
    let mut found = Vec::with_capacity(proposal.operations.len());
    let mut seen: BTreeMap<ResourceId, Label> = BTreeMap::new();
    let mut budget = PatchBudget::default();
    let mut wrong = Vec::new();
    for operation in &proposal.operations {
        let name = &proposal.target;
        let change = evaluate::evaluate_operation(operation, name, tree, &located, &mut budget);
        let change = change.and_then(|(change, path)| {
            evaluate::ensure_in_scope(operation, &change.resource.id(), target, name)?;
            Ok((change, path.map(str::to_owned)))
        });
        let (change, path) = match change {
            Ok(change) => change,
            Err(error) => {
                wrong.push(error);
                continue;
            }
        };
        let id = change.resource.id();
        if let Some(first) = seen.insert(id.clone(), operation.id.clone()) {
            let id = object::display_id(&id);
            let message = format!("{id} is already changed by operation {first}; merge the two");
            wrong.push(ObserveError::Operation { operation: operation.id.clone(), message });
            continue;
        }
        found.push((change, path));
    }
    ok_or_combine(wrong, found, ObserveError::Several)
}

/// The contents of all files that the changes touch, and of the Kustomizations that list them.
fn affected_files(
    found: &mut [ChangeWithPath],
    target: &DirectoryTarget,
    tree: &mut Tree,
) -> Result<BTreeMap<String, Option<String>>, ObserveError> {
    let creates = |(change, path): &ChangeWithPath| path.is_none() && !change.after.is_null();
    let layout = found.iter().any(creates).then(|| Layout::detect(tree));
    let mut files = BTreeMap::new();
    let mut wrong = Vec::new();
    for (change, path) in found {
        if change.before == change.after {
            continue;
        }
        let operation = &change.operation;
        let path = match (&path, &layout) {
            (Some(path), _) => path.clone(),
            (None, None) => continue,
            (None, Some(layout)) => {
                let path = layout.path_for(&change.resource);
                if path != object::default_path(&change.resource) {
                    change.guard.insert(FILE_GUARD.to_owned(), path.clone());
                }
                path
            }
        };
        if !target.includes(&path, false) {
            let message = format!("{path} would be its file, which is not part of the target");
            wrong.push(ObserveError::Operation { operation: operation.clone(), message });
            continue;
        }
        if let Some(source) = tree.content(&path).and_then(|content| content.masking_error.clone())
        {
            wrong.push(ObserveError::Secrets { operation: operation.clone(), path, source });
            continue;
        }
        let comes_or_goes = change.before.is_null() || change.after.is_null();
        match (text_of(tree, &path), comes_or_goes) {
            (Ok(text), false) => _ = files.insert(path, text),
            (Ok(text), true) => match affected_kustomizations(tree, &path, &files) {
                Ok(lists) => {
                    files.extend(lists);
                    files.insert(path, text);
                }
                Err(error) => wrong.push(error),
            },
            (Err(error), _) => wrong.push(error),
        }
    }
    ok_or_combine(wrong, files, ObserveError::Several)
}

/// The contents of a changed file; `None` if it does not exist.
fn text_of(tree: &Tree, path: &str) -> Result<Option<String>, ObserveError> {
    let closed = tree.skipped.iter().find(|closed| is_within(path, &closed.path));
    if let Some(SkippedEntry { path, cause, .. }) = closed {
        return Err(ObserveError::Manifest(Problem::in_file(path, 0, cause)));
    }
    let unreadable = |problem| ObserveError::Manifest(Problem { file: path.to_owned(), ..problem });
    let Some(bytes) = tree.bytes(path) else { return Ok(None) };
    text::utf8(bytes).map(|text| Some(text.to_owned())).map_err(unreadable)
}

/// The Kustomizations that may need updating for an added or removed file, except `known` ones.
fn affected_kustomizations(
    tree: &Tree,
    path: &str,
    known: &BTreeMap<String, Option<String>>,
) -> Result<Vec<(String, Option<String>)>, ObserveError> {
    let (folder, name) = split(path);
    let name = WordMatcher::new([name]);
    let mut found = Vec::new();
    let follows = |list: &&String| is_within(folder, split(list).0) && !known.contains_key(*list);
    for list in tree.kustomizations.keys().filter(follows) {
        match text_of(tree, list).and_then(|text| mask_kustomization(list, text)) {
            Ok(text) => found.push((list.clone(), text)),
            // An unreadable Kustomization only matters if it concerns this file.
            Err(error) => {
                let names = tree.bytes(list).is_some_and(|bytes| name.is_match(bytes));
                if names || split(list).0 == folder {
                    return Err(error);
                }
            }
        }
    }
    Ok(found)
}

/// A Kustomization's text, with placeholders for the values of the Secrets that it generates.
fn mask_kustomization(path: &str, text: Option<String>) -> Result<Option<String>, ObserveError> {
    let Some(text) = text else { return Ok(None) };
    match manifest_files::mask_file(text.as_bytes()) {
        Ok(masked) => Ok(Some(masked.unwrap_or(text))),
        // The parse error is reported when the Kustomization is edited.
        Err(SecretError::Unreadable) => Ok(Some(text)),
        Err(error) => Err(ObserveError::Manifest(Problem::in_file(path, 0, error.to_string()))),
    }
}

/// Checks each object's scope against the CRDs in the tree and in the plan.
fn check_scopes(
    found: &[ChangeWithPath],
    tree: &Tree,
    target: &DirectoryTarget,
    name: &Label,
) -> Result<(), ObserveError> {
    let mut scopes = tree.scopes().clone();
    let mut wrong = Vec::new();
    let refuse = |change: &ObservedChange, message| ObserveError::Operation {
        operation: change.operation.clone(),
        message,
    };
    for (change, _) in found {
        let id = change.resource.id();
        wrong
            .extend(scopes.crd_conflict(&id, &change.after).map(|message| refuse(change, message)));
        scopes.record_crd(&id, &change.after);
    }
    for (change, _) in found {
        let id = change.resource.id();
        if let Some(message) = scopes.object_conflict(&id) {
            wrong.push(refuse(change, message));
        } else if !target.covers_everything() && !scopes.knows(&id) {
            let message = format!(
                "whether {} has a namespace is not known, and target {name} is limited; put its \
                 CustomResourceDefinition into the tree, or let the target take all namespaces and \
                 cluster-scoped objects",
                id.kind
            );
            wrong.push(refuse(change, message));
        }
    }
    ok_or_combine(wrong, (), ObserveError::Several)
}

/// The contents of every file that a plan for this target may depend on, by path.
///
/// # Errors
/// [`ObserveError`], as [`Tree::read`].
pub fn read_input_files(
    project: &Path,
    target: &DirectoryTarget,
    limits: &Limits,
) -> Result<BTreeMap<String, Vec<u8>>, ObserveError> {
    let snapshot = snapshot::Snapshot::take(project, target, limits, (&[], false))?;
    Ok(snapshot.manifests.into_iter().chain(snapshot.kustomizations).collect_map())
}

/// Whether the target's folder contains any of these objects, not counting Kustomize patches.
///
/// # Errors
/// [`ObserveError`], as [`Tree::read`].
pub fn contains_any(
    project: &Path,
    target: &DirectoryTarget,
    limits: &Limits,
    objects: &[ResourceRef],
) -> Result<bool, ObserveError> {
    let mut tree = Tree::read(project, target, limits)?;
    let words = WordMatcher::new(objects.iter().map(|one| one.name.as_str()));
    tree.parse(|bytes| words.is_match(bytes));
    let located = ObjectLocator::new(&tree, objects);
    Ok(objects.iter().any(|one| located.has_full_object(&tree.with_default_namespace(one).id())))
}

/// Whether a plan for this target may depend on the file at this path under its folder.
pub fn is_input_file(target: &DirectoryTarget, path: &str) -> bool {
    is_manifest_or_kustomization(split(path).1) && target.includes(path, false)
}
