//! Chooses which members of a new plan are left out.

use std::collections::{BTreeMap, HashMap};

use countersign_core::collect::CollectMap as _;
use countersign_core::document::canonical::CanonicalError;
use countersign_manifest::document::effect::{Change, Effect, FileChange};
use countersign_manifest::document::operation::{Action, ResourceRef};
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::parallel;
use serde_json::Value;

use super::unpack::to_yaml;
use super::{
    AFTER_LINES, AFTER_PATCH, BODY_OF, BODY_PATCH, CHANGES, FILES, OPERATIONS, PARSED_FROM,
    YAML_OF, line_delta, list_mut, object_patch, parse_only_document,
};

/// Positions in one list of a plan, by positions in another.
type Positions = BTreeMap<usize, usize>;

pub(super) fn pack(document: &PlanDocument) -> Result<Value, CanonicalError> {
    let effect = &document.effect;
    let change_of_file = files_that_are_emitted(effect);
    let file_of_change = changes_that_are_parsed(effect, &change_of_file);
    let mut stored = serde_json::to_value(document).map_err(CanonicalError::Shape)?;

    let changes = list_mut(&mut stored, CHANGES).iter_mut().zip(&effect.changes);
    for (position, (stored, change)) in changes.enumerate() {
        if let Some(file) = file_of_change.get(&position) {
            replace(stored, &["before", "after"], PARSED_FROM, (*file).into());
        } else if let Some(patch) = object_patch::between(&change.before, &change.after) {
            replace(stored, &["after"], AFTER_PATCH, patch);
        }
    }
    let files = list_mut(&mut stored, FILES).iter_mut().zip(effect.files());
    for (position, (stored, file)) in files.enumerate() {
        if let Some(change) = change_of_file.get(&position) {
            replace(stored, &["before", "after"], YAML_OF, (*change).into());
        } else if let (Some(before), Some(after)) = (&file.before, &file.after)
            && let Some(pieces) = line_delta::between(before, after)
        {
            replace(stored, &["after"], AFTER_LINES, pieces);
        }
    }
    pack_bodies(document, &mut stored);
    Ok(stored)
}

/// The body of an `apply` is mostly the object that results from it.
fn pack_bodies(document: &PlanDocument, stored: &mut Value) {
    let changes = document.effect.changes.iter().enumerate();
    let mut change_of_operation: HashMap<&str, (usize, &Change)> =
        changes.map(|(position, change)| (change.operation.as_str(), (position, change))).collect();
    let operations = list_mut(stored, OPERATIONS).iter_mut().zip(&document.proposal.operations);
    for (stored, operation) in operations {
        if let Action::Apply(body) = &operation.action
            && let Some((position, change)) = change_of_operation.remove(operation.id.as_str())
            && let Some(patch) = object_patch::between(&change.after, body)
        {
            replace(stored, &["body"], BODY_PATCH, patch);
            replace(stored, &[], BODY_OF, position.into());
        }
    }
}

/// Finds the change of each file whose texts are its objects as YAML. Only the files of Flux and Argo CD
/// are written that way.
fn files_that_are_emitted(effect: &Effect) -> Positions {
    if !effect.target.is_entry_point() {
        return Positions::new();
    }
    let files = effect.files().iter().enumerate();
    let by_texts: HashMap<_, usize> = files
        .map(|(position, file)| ((file.before.as_deref(), file.after.as_deref()), position))
        .collect();
    let matches = parallel::map(&effect.changes, |change| {
        let (before, after) = (to_yaml(&change.before), to_yaml(&change.after));
        by_texts.get(&(before.as_deref(), after.as_deref())).copied()
    });
    matches.into_iter().enumerate().filter_map(|(change, file)| Some((file?, change))).collect_map()
}

/// Finds the file of each change whose objects are the only documents of a file that keeps its texts.
fn changes_that_are_parsed(effect: &Effect, emitted: &Positions) -> Positions {
    let mut files: Vec<(usize, &FileChange)> = effect.files().iter().enumerate().collect();
    files
        .retain(|(position, file)| !emitted.contains_key(position) && !has_several_documents(file));
    if files.is_empty() {
        return Positions::new();
    }
    let changes = effect.changes.iter().enumerate();
    let mut by_name: BTreeMap<ResourceRef, (usize, &Change)> = changes
        .filter_map(|(position, change)| {
            Some((name_of(&change.before, &change.after)?, (position, change)))
        })
        .collect_map();
    // A change from which a file is written must keep its objects.
    for change in emitted.values().filter_map(|position| effect.changes.get(*position)) {
        if let Some(name) = name_of(&change.before, &change.after) {
            by_name.remove(&name);
        }
    }
    let matches = parallel::map(&files, |(file_position, file)| {
        let before = parse_only_document(file.before.as_deref())?;
        let after = parse_only_document(file.after.as_deref())?;
        let (position, change) = by_name.get(&name_of(&before, &after)?)?;
        (*change.before == before && *change.after == after).then_some((*position, *file_position))
    });
    matches.into_iter().flatten().collect_map()
}

/// Spares the parsing of most files that cannot be packed this way.
fn has_several_documents(file: &FileChange) -> bool {
    let mut texts = file.before.iter().chain(&file.after);
    texts.any(|text| text.match_indices("\n---").nth(1).is_some())
}

fn name_of(before: &Value, after: &Value) -> Option<ResourceRef> {
    ResourceRef::from_object(after).or_else(|| ResourceRef::from_object(before))
}

fn replace(item: &mut Value, old_names: &[&str], name: &str, value: Value) {
    let Some(members) = item.as_object_mut() else { return };
    for old_name in old_names {
        members.remove(*old_name);
    }
    members.insert(name.to_owned(), value);
}
