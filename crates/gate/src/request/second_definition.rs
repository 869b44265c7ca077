//! Under `sign-from`, a new manifest must not define an object again that another file of a plain directory
//! has. Its class would be that of a creation, while the deployer replaces the object with it.

use std::collections::BTreeMap;

use countersign_change::request::{
    ChangeSet, ObstacleCause, TargetEdits, WorkTree, is_same_object,
};
use countersign_manifest::document::json::walk;
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::{Limits, read};
use countersign_plan::check::directory::edited_objects;
use countersign_project::config::DirectoryTarget;
use countersign_project::workflow_error::WorkflowError;

use crate::unsigned::NeedsSignature;

/// The limit for all files that mention a new object.
const MAX_BYTES: u64 = 256 << 20;

/// Names an edited file that adds an object which the directory had before.
pub(super) fn find(
    edits: &TargetEdits,
    target: &DirectoryTarget,
    changes: &ChangeSet,
    tree: &WorkTree,
) -> Result<Option<NeedsSignature>, WorkflowError> {
    let objects = edited_objects(&edits.files, &|named| target.place(named)).unwrap_or_default();
    let mut added: BTreeMap<&str, Vec<_>> = BTreeMap::new();
    for object in objects.iter().filter(|object| object.before.is_null()) {
        added.entry(&object.resource.name).or_default().push(object);
    }
    if added.is_empty() {
        return Ok(None);
    }

    let directory = format!("{}{}", changes.prefix, target.path.prefix());
    let pathspec = format!(":(top,literal){directory}");
    let names = Vec::from_iter(added.keys().copied());
    let mut files =
        tree.repository().texts_with(&changes.before, &[&pathspec], &names, MAX_BYTES)?;
    files.retain(|(path, _)| {
        path.strip_prefix(&directory).is_some_and(|own| target.includes(own, false))
    });
    for old in files.iter().flat_map(|(_, text)| objects_in(text)) {
        let id = target.place(&old).id();
        let mut namesakes = added.get(old.name.as_str()).into_iter().flatten();
        let copy = namesakes.find(|new| is_same_object(&new.resource, &id));
        if let Some(path) = copy.and_then(|copy| copy.paths.first()) {
            let path = format!("{directory}{path}");
            return Ok(Some(NeedsSignature::of_file(&path, ObstacleCause::SecondDefinition)));
        }
    }
    Ok(None)
}

/// The objects of a file, also those in lists. The plan itself names a file that cannot be read.
fn objects_in(text: &str) -> Vec<ResourceRef> {
    let documents = read::documents(text, &Limits::default()).unwrap_or_default();
    let values = documents.iter().flat_map(|document| walk(&document.value));
    values.filter_map(ResourceRef::from_object).collect()
}
