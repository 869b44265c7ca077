//! The model of a manifest folder. Everything in its plans is derived from file contents.

mod edited_objects;
mod edits;
mod files;
mod json_patch;
mod result;
mod signed_files;
mod validate;

use crate::document::effect::TargetIdentity;
use crate::manifest::object;
use crate::objects::assessment::Case;
use crate::objects::observed::ObservedChange;
use crate::objects::validate::{DeriveError, ValidatedChange, pairs};
use crate::target::{self, Basis, FileTexts, Part, WrittenFile};

pub use edited_objects::{EditedObject, edited_objects};
pub use files::FilesError;
pub use json_patch::Budget;
pub use result::result_of;

/// The guard key for the path of a new object's file, if that is not the default path.
pub const FILE: &str = "file";

/// Whether this is the file name of a manifest or a Kustomization.
pub(crate) fn is_read(name: &str) -> bool {
    object::is_manifest_name(name) || object::is_kustomization_name(name)
}

/// The [`target::Model`] for folders of manifests.
#[derive(Debug)]
pub struct Model;

impl target::Model for Model {
    fn validate<'s>(
        &self,
        basis: Basis<'_>,
        changes: &'s [ObservedChange],
    ) -> Result<Vec<ValidatedChange<'s>>, DeriveError> {
        let Basis { proposal, target, stack, module: _, files } = basis;
        let TargetIdentity::Directory { namespace, .. } = target else {
            return Err(DeriveError::Target);
        };
        if stack.is_some() {
            return Err(DeriveError::Target);
        }
        if let FileTexts::Edited(edits) = files {
            return edits::validate(proposal, namespace.as_ref(), edits, changes);
        }
        let mut budget = Budget::default();
        pairs(proposal, changes, namespace.as_ref(), |operation, seen, difference| {
            validate::change(operation, seen, difference, namespace.as_ref(), &mut budget)
        })
    }

    fn files(
        &self,
        target: &TargetIdentity,
        changes: &[ValidatedChange<'_>],
        files: FileTexts,
    ) -> Result<Vec<WrittenFile>, DeriveError> {
        let default = match target {
            TargetIdentity::Directory { namespace, .. } => namespace.as_ref(),
            TargetIdentity::Kubernetes { .. }
            | TargetIdentity::Cloudformation { .. }
            | TargetIdentity::Opentofu { .. } => None,
        };
        let cases: Vec<Case<'_>> = changes.iter().map(ValidatedChange::case).collect();
        let written = match files {
            FileTexts::Before(before) => {
                let named = |one: &ValidatedChange<'_>| {
                    Some((one.seen.resource.id(), one.seen.guard.get(FILE)?.clone()))
                };
                let homes = changes.iter().filter_map(named).collect();
                files::written(&cases, before, &homes, default)
            }
            FileTexts::Signed(files) => signed_files::check(&cases, files),
            FileTexts::Edited(files) => Ok(edits::written(files, changes)),
        };
        written.map_err(|error| DeriveError::Files(Box::new(error)))
    }

    fn describe(&self, target: &TargetIdentity) -> Vec<Part> {
        let TargetIdentity::Directory { project, path, namespace, render } = target else {
            return Vec::new();
        };
        let mut parts = vec![
            Part::words("directory, "),
            Part::name(format!("{path}/")),
            Part::words(format!(" in project {project}")),
        ];
        parts.extend(render.map(|by| Part::words(format!(", built by {}", by.name()))));
        parts.extend(namespace.iter().map(|namespace| {
            Part::words(format!("; manifests without a namespace are in {namespace}"))
        }));
        parts
    }

    fn item(&self) -> &'static str {
        "file"
    }
}
