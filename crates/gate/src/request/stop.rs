//! Finds the rejections of a request that has no plan to reject, because it proposes a standing
//! approval or passes under one. They are statements that it adds to a standing approval's folder.

use std::collections::BTreeMap;

use countersign_change::request::{ChangeSet, WorkTree, export_path, split_standing_path};
use countersign_core::document::statement::{Approval, Decision};
use countersign_core::trust::root::TrustRoot;
use countersign_project::files::{self, Scratch};
use countersign_project::workflow_error::WorkflowError;

use crate::approval;
use crate::standing::{FOLDER, StandingFolder};

/// The standing approvals in whose folders a change writes, as they are afterwards.
///
/// # Errors
/// They cannot be copied to `copy`.
pub fn changed_standing(
    changes: &ChangeSet,
    tree: &WorkTree,
    copy: &Scratch,
) -> Result<Vec<StandingFolder>, WorkflowError> {
    let written = changes.differences.iter().filter(|one| one.after.is_some());
    let names: Vec<&str> = written
        .filter_map(|one| Some(split_standing_path(one.path.strip_prefix(tree.prefix())?)?.0))
        .collect();
    if names.is_empty() {
        return Ok(Vec::new());
    }
    export_path(tree, &changes.after, &format!("{}{FOLDER}", tree.prefix()), copy)?;
    let mut folders = StandingFolder::read_all(&files::open_folder(copy.path())?);
    folders.retain(|folder| names.contains(&folder.name.as_str()));
    Ok(folders)
}

/// The rejections that a change adds to these folders, by their paths from the repository root. What
/// they were signed for is not compared, so that renewing the terms withdraws none.
pub fn added_rejections(
    changes: &ChangeSet,
    folders: &[StandingFolder],
    root: &TrustRoot,
) -> BTreeMap<String, Approval> {
    let mut found = BTreeMap::new();
    for folder in folders {
        for file in &folder.attestations.approvals {
            let path = format!("{}{FOLDER}/{}/{}", changes.prefix, folder.name, file.name);
            let Ok(statement) = approval::read_for_audit(file, root) else { continue };
            let signer = root.principal(&statement.predicate.principal);
            if statement.predicate.decision == Decision::Reject
                && signer.is_some_and(|signer| !signer.is_machine())
                && changes.differences.iter().any(|difference| difference.path == path)
            {
                found.insert(path, statement.predicate);
            }
        }
    }
    found
}
