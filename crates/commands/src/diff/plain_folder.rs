//! Sets aside the files of plain folders that no plan can hold.

use std::collections::BTreeSet;

use countersign_change::request::{ChangeSet, ChangedFile, RequestError, owners};
use countersign_core::document::exit_code::Code;
use countersign_manifest::object;
use countersign_plan::check::directory::edited_objects;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::without_secret_values;

use super::{Diff, Rules};

/// `plan` stops at a file that no plan can hold. Here the rest still gets its review: such a file
/// is named instead, and a Secret with new values is shown as a built one is. Returns the paths of
/// the latter.
pub(super) fn make_plannable(
    changes: &mut ChangeSet,
    rules: &Rules,
    diff: &mut Diff,
) -> BTreeSet<String> {
    let config = rules.config();
    let mut rewritten = BTreeSet::new();
    for file in std::mem::take(&mut changes.files) {
        let owners = owners(config, &file.path);
        if !owners.iter().any(|owner| rules.includes(owner.environment)) {
            continue;
        }
        match plannable(&file) {
            Ok(plannable) => {
                rewritten.extend((plannable != file).then(|| file.path.clone()));
                changes.files.push(plannable);
            }
            // An image or a script among the manifests is no fault of the change.
            Err(_) if !object::is_manifest_name(&file.path) => {
                diff.other_paths.push(format!("{}{}", changes.prefix, file.path));
            }
            Err(error) => diff.failures.push(error),
        }
    }
    rewritten
}

fn plannable(file: &ChangedFile) -> Result<ChangedFile, WorkflowError> {
    let unreadable = |reason: String| {
        WorkflowError::new(Code::Error, format!("{} cannot be reviewed", file.path)).because(reason)
    };
    if let Some(reason) = &file.unplannable_reason {
        return Err(unreadable(reason.clone()));
    }
    let mut file = file.clone();
    if matches!(file.masked(), Err(RequestError::Secrets { .. })) {
        for bytes in file.before.iter_mut().chain(&mut file.after) {
            let text =
                without_secret_values(bytes).map_err(|problem| unreadable(problem.to_string()))?;
            *bytes = text.into_bytes();
        }
    }
    let edit = file.masked().map_err(|error| unreadable(error.to_string()))?;
    edited_objects(&[edit], &Clone::clone).map_err(unreadable)?;
    Ok(file)
}
