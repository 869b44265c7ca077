//! Validates plans made from edited files. The changes must follow from the old and new contents,
//! and the new contents must match the operation's digests.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use countersign_core::collect::CollectMap as _;
use countersign_core::document::ids::{Digest, Label, ResourceId};
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::document::operation::{EditBody, Operation, ResourceRef};
use countersign_manifest::document::proposal::Proposal;
use countersign_manifest::{object, parallel};
use countersign_risk::objects::observed::ObservedChange;
use countersign_risk::objects::validate::{DeriveError, ValidatedChange, mismatch_error};
use serde_json::Value;

use super::edited_objects::{KnownObjects, edited_objects_sharing};
use super::{EditedObject, validate as directory};
use crate::check::WrittenFile;

/// Checks the contents against the operation, and the changes against the contents.
///
/// # Errors
/// [`DeriveError`], if they contradict each other.
pub(super) fn validate<'s>(
    proposal: &Proposal,
    default: Option<&Label>,
    edits: &[FileChange],
    changes: &'s [ObservedChange],
) -> Result<Vec<ValidatedChange<'s>>, DeriveError> {
    let (operation, body) = proposal.edit().ok_or(DeriveError::Target)?;
    if proposal.operations.len() != 1 {
        return Err(mismatch_error(operation, "edited files are a plan of their own"));
    }
    check_texts(operation, body, edits)?;
    let found = changed_objects(edits, default, changes);
    let found = found.map_err(|message| mismatch_error(operation, &message))?;
    let same = |(one, seen): (&EditedObject<Cow<'_, Value>>, &ObservedChange)| {
        let ObservedChange {
            operation: by,
            resource,
            before,
            after,
            preview: _,
            unknown,
            replace_paths: _,
            force,
            warnings,
            without_effect: _,
            guard,
        } = seen;
        *by == operation.id
            && *resource == one.resource
            && is_same(before, &one.before)
            && is_same(after, &one.after)
            && unknown.is_empty()
            && force.is_empty()
            && warnings.is_empty()
            && guard.is_empty()
    };
    if found.len() != changes.len() || !found.iter().zip(changes).all(same) {
        return Err(mismatch_error(operation, "the changes are not those of the edited files"));
    }
    let differences = parallel::map(changes, ObservedChange::difference);
    let changes = changes.iter().zip(differences).zip(found).map(|((seen, difference), edited)| {
        let one = directory::from_difference(operation, seen, Arc::new(difference));
        ValidatedChange { files: edited.paths.into_iter().collect(), ..one }
    });
    Ok(changes.collect())
}

/// A borrowed value has been compared already.
fn is_same(stated: &Value, parsed: &Value) -> bool {
    std::ptr::eq(stated, parsed) || stated == parsed
}

/// The files with the objects that change in each.
pub(super) fn written_files(
    edits: Vec<FileChange>,
    changes: &[ValidatedChange<'_>],
) -> Vec<WrittenFile> {
    let mut ids: BTreeMap<&String, Vec<ResourceId>> = BTreeMap::new();
    for one in changes {
        for path in &one.files {
            ids.entry(path).or_default().push(one.id.clone());
        }
    }
    let file = |change: FileChange| {
        let ids = ids.remove(&change.path).unwrap_or_default();
        WrittenFile { change, ids }
    };
    edits.into_iter().map(file).collect()
}

/// Checks that the files match the operation's paths and digests, and that each one changes.
fn check_texts(
    operation: &Operation,
    body: &EditBody,
    edits: &[FileChange],
) -> Result<(), DeriveError> {
    let sorted = edits.iter().map(|file| &file.path).eq(body.files.keys());
    if !sorted || edits.is_empty() {
        return Err(mismatch_error(operation, "the files are not those that the operation names"));
    }
    for FileChange { path, before, after } in edits {
        let digest = after.as_ref().map(|text| Digest::of(text.as_bytes()));
        let plain = |part: &str| {
            !matches!(part, "" | "." | "..")
                && !part.eq_ignore_ascii_case(".git")
                && !part.contains('\0')
        };
        if body.files.get(path) != Some(&digest) || before == after {
            let message = format!("{path} does not get the text that the operation names");
            return Err(mismatch_error(operation, &message));
        }
        if !path.split('/').all(plain) {
            return Err(mismatch_error(operation, &format!("{path:?} is not a valid file path")));
        }
    }
    Ok(())
}

/// The objects that the edits change. Whether the default namespace applies, and whether a custom
/// kind has a namespace at all, depends on the rest of the folder. So that is taken from `changes`.
fn changed_objects<'c>(
    edits: &[FileChange],
    default: Option<&Label>,
    changes: &'c [ObservedChange],
) -> Result<Vec<EditedObject<Cow<'c, Value>>>, String> {
    let known: KnownObjects<'c> = changes
        .iter()
        .map(|seen| (seen.resource.id(), [&*seen.before, &*seen.after]))
        .collect_map();
    let place = |named: &ResourceRef| {
        let may_be_cluster_scoped = !known.contains_key(&named.id())
            && object::is_cluster_scoped(named.group(), &named.kind) != Some(false);
        let placed = object::with_default_namespace(named, default).or_else(|| {
            may_be_cluster_scoped.then(|| ResourceRef { namespace: String::new(), ..named.clone() })
        });
        placed.filter(|placed| known.contains_key(&placed.id())).unwrap_or_else(|| named.clone())
    };
    edited_objects_sharing(edits, &place, &known)
}
