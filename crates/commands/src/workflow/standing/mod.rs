//! Standing approvals: how people make and sign them, and how the check of a merge uses them.

mod cover;
pub mod manage;

use std::collections::BTreeSet;

use countersign_core::document::exit_code::Code;

use super::{Session, WorkflowError, checkout};
use crate::files;
use crate::gate::Trusted;
use crate::gate::standing::Standing;
use crate::gate::standing::{FOLDER, StandingFolder, TERMS_FILE};
use crate::request::{PullRequestChanges, WorkTree, export_path, split_standing_path};
use crate::review::shell_quote;

pub(crate) use cover::cover;

/// Why a standing approval that a request adds or changes would not be in force after the merge. It
/// would allow nothing; the error keeps its authors from believing otherwise.
///
/// # Errors
/// Its files cannot be read.
pub(crate) fn check_new(
    request: &PullRequestChanges,
    tree: &WorkTree,
    trusted: &Trusted,
    session: &Session<'_>,
) -> Result<Option<WorkflowError>, WorkflowError> {
    let written = request.differences.iter().filter(|one| one.after.is_some());
    let names: BTreeSet<&str> = written
        .filter_map(|one| split_standing_path(one.path.strip_prefix(tree.prefix())?))
        .filter_map(|(name, file)| (file == TERMS_FILE).then_some(name))
        .collect();
    let Some(merged) = request.merged.as_ref().filter(|_| !names.is_empty()) else {
        return Ok(None);
    };
    let copy = checkout::temp_folder("base", session)?;
    export_path(tree, merged, &format!("{}{FOLDER}", tree.prefix()), &copy)?;
    let project = files::open_folder(copy.path())?;
    let now = session.now();
    for folder in
        StandingFolder::read_all(&project).iter().filter(|one| names.contains(one.name.as_str()))
    {
        if let Err(error) =
            Standing::open(folder, trusted, now).and_then(|one| one.check(trusted, &[], now))
        {
            let name = shell_quote(&folder.name);
            let message = format!("standing approval {name} is not in force: {error}");
            return Ok(Some(
                WorkflowError::new(Code::ApprovalRequired, message)
                    .because(
                        "the rules of the protected branch count, so merge a change of them first",
                    )
                    .hint(manage::hint(&error, &name)),
            ));
        }
    }
    Ok(None)
}
