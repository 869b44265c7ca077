//! The check of a manifest folder. Everything in its plans is derived from file contents.

mod edited_objects;
mod edits;
pub mod files;
mod json_patch;
mod result;
mod signed_files;
mod validate;

use countersign_core::collect::CollectMap as _;
use countersign_manifest::document::content::Content;
use countersign_manifest::document::effect::TargetIdentity;
use countersign_manifest::object;
use countersign_risk::objects::assessment::ChangeView;
use countersign_risk::objects::observed::ObservedChange;
use countersign_risk::objects::validate::{DeriveError, ValidatedChange, validate_pairs};
use countersign_risk::rules::RuleSet;

use crate::check::{CheckInput, DescriptionPart, FileTexts, Undo, WrittenFile};

pub use edited_objects::{EditedObject, edited_objects, files_with_other_content};
pub use json_patch::PatchBudget;
pub use result::evaluate_action;
pub(crate) use validate::from_difference;

/// The guard key for the path of a new object's file, if that is not the default path.
pub const FILE_GUARD: &str = "file";

/// Whether this is the file name of a manifest or a Kustomization.
pub fn is_manifest_or_kustomization(name: &str) -> bool {
    object::is_manifest_name(name) || object::is_kustomization_name(name)
}

/// The check for folders of manifests.
#[derive(Debug)]
pub struct Check;

impl super::Check for Check {
    fn validate<'s>(
        &self,
        input: CheckInput<'_>,
        changes: &'s [ObservedChange],
    ) -> Result<Vec<ValidatedChange<'s>>, DeriveError> {
        let CheckInput {
            proposal,
            target: TargetIdentity::Directory { namespace, .. },
            content: Content::Files(files),
        } = input
        else {
            return Err(DeriveError::Target);
        };
        if let FileTexts::Edited(edits) = files {
            return edits::validate(proposal, namespace.as_ref(), edits, changes);
        }
        let mut budget = PatchBudget::default();
        validate_pairs(proposal, changes, namespace.as_ref(), |operation, seen, difference| {
            validate::validate_change(operation, seen, difference, namespace.as_ref(), &mut budget)
        })
    }

    fn files(
        &self,
        target: &TargetIdentity,
        changes: &[ValidatedChange<'_>],
        files: FileTexts,
    ) -> Result<Vec<WrittenFile>, DeriveError> {
        let TargetIdentity::Directory { namespace, .. } = target else {
            return Err(DeriveError::Target);
        };
        let default = namespace.as_ref();
        let cases: Vec<ChangeView<'_>> =
            changes.iter().map(|change| change.view(RuleSet::builtin())).collect();
        let named = |one: &ValidatedChange<'_>| {
            Some((one.observed.resource.id(), one.observed.guard.get(FILE_GUARD)?.clone()))
        };
        let homes = changes.iter().filter_map(named).collect_map();
        let written = match files {
            FileTexts::Before(before, edit) => edit(&cases, before, &homes, default),
            FileTexts::Signed(files) => signed_files::check(&cases, files, &homes, default),
            FileTexts::Edited(files) => Ok(edits::written_files(files, changes)),
        };
        written.map_err(|error| DeriveError::Files(Box::new(error)))
    }

    fn describe(&self, target: &TargetIdentity) -> Vec<DescriptionPart> {
        let TargetIdentity::Directory { path, render, .. } = target else { return Vec::new() };
        let mut parts =
            vec![DescriptionPart::text("directory "), DescriptionPart::name(format!("{path}/"))];
        parts
            .extend(render.map(|by| DescriptionPart::text(format!(", rendered by {}", by.name()))));
        parts
    }

    fn has_built_files(&self, target: &TargetIdentity) -> bool {
        matches!(target, TargetIdentity::Directory { render: Some(_), .. })
    }

    fn undo(&self, target: &TargetIdentity) -> Undo {
        match matches!(target, TargetIdentity::Directory { render: None, .. }) {
            true => Undo::RestoreFiles,
            false => Undo::REVERT_COMMIT,
        }
    }

    fn item_noun(&self) -> &'static str {
        "file"
    }
}
