//! Sets aside the files of plain folders that no plan can hold.

use std::collections::{BTreeMap, BTreeSet};

use countersign_change::request::{ChangeSet, ChangedFile, ReadState, RequestError, owners};
use countersign_core::document::exit_code::Code;
use countersign_manifest::object;
use countersign_plan::check::directory::edited_objects;
use countersign_project::workflow_error::WorkflowError;
use countersign_render::without_secret_values;

use super::Rules;

/// What was taken out of a change, or altered in it.
#[derive(Default)]
pub(super) struct SetAside {
    /// The files, from the project, whose new secret values were replaced by digests.
    pub(super) rewritten: BTreeSet<String>,
    /// The files, from the repository root, that no draft has.
    pub(super) states: BTreeMap<String, ReadState>,
    /// What is wrong with the broken ones.
    pub(super) errors: Vec<WorkflowError>,
}

/// `plan` stops at a file that no plan can hold. Here the rest still gets its review: such a file
/// is named instead, and a Secret with new values is shown as a built one is.
pub(super) fn make_plannable(changes: &mut ChangeSet, rules: &Rules) -> SetAside {
    let config = rules.config();
    let mut set_aside = SetAside::default();
    for file in std::mem::take(&mut changes.files) {
        let owners = owners(config, &file.path);
        if !owners.iter().any(|owner| rules.includes(owner.environment)) {
            continue;
        }
        let path = format!("{}{}", changes.prefix, file.path);
        match plannable(&file) {
            Ok(plannable) => {
                if plannable != file {
                    set_aside.rewritten.insert(file.path.clone());
                }
                changes.files.push(plannable);
            }
            Err(error) if is_broken_by_edit(&file) => {
                set_aside.states.insert(path, ReadState::Broken);
                set_aside.errors.push(error);
            }
            Err(_) if config.not_deployed.matches(&path, false) => {
                set_aside.states.insert(path, ReadState::NotDeployed);
            }
            Err(_) => {
                set_aside.states.insert(path, ReadState::NotUnderstood);
            }
        }
    }
    set_aside
}

/// An encrypted file, a link or another tool's template is no fault of the change. A manifest that
/// stops parsing is.
fn is_broken_by_edit(file: &ChangedFile) -> bool {
    let is_text = file.after.as_deref().is_some_and(|bytes| std::str::from_utf8(bytes).is_ok());
    let was_readable = plannable(&ChangedFile { after: None, ..file.clone() }).is_ok();
    object::is_manifest_name(&file.path) && is_text && was_readable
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
