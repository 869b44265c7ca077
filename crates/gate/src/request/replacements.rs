//! Nobody reads what passes under a standing approval, so every edit of a source must be accounted for
//! by a covered field. An edit that our build does not reflect may still matter to the real deployer.
//!
//! So the sources may only have values replaced. Each replacement is undone by itself, and must then
//! take back a covered change of the same value.

use std::collections::BTreeSet;

use countersign_change::request::{ChangeSet, SourceChange, TargetEdits, changed_files};
use countersign_core::document::ids::{Pointer, ResourceId};
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::document::json::scalar_to_string;
use countersign_plan::check::directory::edited_objects;
use countersign_plan::diff;
use countersign_project::workflow_error::WorkflowError;
use countersign_verify::replaced_values::{Replacement, replacements, unquoted};

use super::check::CheckInputs;
use super::standing::not_standing;
use super::surroundings::Surroundings;
use crate::standing::is_download_record;

/// How many replacements of one target are undone, with a build each.
const MAX_BUILDS: usize = 100;

/// A field of an object, with its old and new value.
struct ChangedField {
    id: ResourceId,
    change: diff::FieldChange,
}

/// Refuses edits that do more than replace the values that the plan of `edits` changes. The caller has
/// found that the terms cover that plan.
pub(super) fn ensure_only_covered_values(
    edits: &TargetEdits,
    sources: &[SourceChange],
    changes: &ChangeSet,
    CheckInputs { tree, trusted, .. }: CheckInputs<'_>,
    surroundings: &mut dyn Surroundings,
) -> Result<(), WorkflowError> {
    let TargetEdits { environment, target, files, .. } = edits;
    let covered: BTreeSet<(ResourceId, Pointer)> =
        changed_fields(files).into_iter().map(|field| (field.id, field.change.path)).collect();
    if !changes.built.contains_key(&edits.name()) {
        // The files of a plain target are its sources, and are parsed instead of built.
        for FileChange { path, before, after } in files {
            let texts = before.as_deref().zip(after.as_deref()).map(<[&str; 2]>::from);
            ensure_accounted_for(path, texts, &covered, &mut |undone| {
                let (path, after) = (path.clone(), after.clone());
                Ok(vec![FileChange { path, before: Some(undone), after }])
            })?;
        }
        return Ok(());
    }
    let (builds, mut count) = (surroundings.builds()?, 0);
    for source in sources {
        let kinds = [&source.before, &source.after].map(|side| side.as_ref().map(|side| side.kind));
        let texts =
            source.texts().filter(|_| matches!(kinds, [Some(old), Some(new)] if old == new));
        ensure_accounted_for(&source.path, texts, &covered, &mut |undone| {
            count += 1;
            if count > MAX_BUILDS {
                return Err(not_standing(vec![format!(
                    "more than {MAX_BUILDS} values are replaced"
                )]));
            }
            let (after, scratch) = (&changes.after, surroundings.scratch()?);
            let undone =
                tree.repository().tree_with_file(after, &source.path, undone.into(), &scratch)?;
            let compared = builds.compare(&trusted.config, environment, target, &undone, after);
            let built = compared.map_err(|error| error.of_target(target))?;
            let files = built.filter(|built| built.failure.is_none());
            let files = files.map(|built| changed_files(&built, "")).unwrap_or_default();
            Ok(files.iter().filter_map(|file| file.masked().ok()).collect())
        })?;
    }
    Ok(())
}

/// `effect_of_redoing` gets the new text with one replacement undone, and returns the manifests that
/// making it again would change.
fn ensure_accounted_for(
    path: &str,
    texts: Option<[&str; 2]>,
    covered: &BTreeSet<(ResourceId, Pointer)>,
    effect_of_redoing: &mut dyn FnMut(String) -> Result<Vec<FileChange>, WorkflowError>,
) -> Result<(), WorkflowError> {
    let found = texts.and_then(|[before, after]| Some((replacements(before, after)?, after)));
    let Some((replacements, after)) = found else {
        let reason = format!("{path} has more edits than values that are replaced");
        return Err(not_standing(vec![reason]));
    };
    for Replacement { line, old, new, position, .. } in replacements {
        let mut undone = after.to_owned();
        undone.replace_range(position, old);
        let is_accounted_for = changed_fields(&effect_of_redoing(undone)?).iter().any(|field| {
            covered.contains(&(field.id.clone(), field.change.path.clone()))
                && field.has_replacement(unquoted(old), unquoted(new))
        });
        if !is_accounted_for {
            let reason =
                format!("the edit in line {line} of {path} is not that of a covered field");
            return Err(not_standing(vec![reason]));
        }
    }
    Ok(())
}

impl ChangedField {
    /// Whether the field's new value is its old one with `new` in place of `old`.
    fn has_replacement(&self, old: &str, new: &str) -> bool {
        let diff::FieldChange { path, before, after } = &self.change;
        if is_download_record(&self.id) {
            // The record has each download under its address and version. The terms name the chart.
            let download = path.segments().last().unwrap_or_default();
            return after.is_some() && download.ends_with(&format!(" {new}"));
        }
        let Some(before) = before.as_ref().and_then(scalar_to_string) else { return false };
        let Some(after) = after.as_ref().and_then(scalar_to_string) else { return false };
        let is_replaced_at = |start: usize| {
            let parts = before.get(..start).zip(before.get(start + old.len()..));
            parts.is_some_and(|(head, tail)| after == format!("{head}{new}{tail}"))
        };
        before.replace(old, new) == after
            || before.match_indices(old).any(|(start, _)| is_replaced_at(start))
    }
}

fn changed_fields(files: &[FileChange]) -> Vec<ChangedField> {
    let mut fields = Vec::new();
    for object in edited_objects(files, &Clone::clone).unwrap_or_default() {
        let changes = diff::fields(&object.before, &object.after).into_iter();
        fields.extend(changes.map(|change| ChangedField { id: object.resource.id(), change }));
    }
    fields
}
