//! Finds the edit of a plan in a file whose other fields have changed, as they do in a rebase.

use std::path::Path;

use countersign_manifest::document::effect::FileChange;
use countersign_manifest::document::plan::PlanDocument;
use countersign_plan::rebase;
use countersign_project::config::Config;
use countersign_project::files;

/// The planned edit as it leads to the file in the work tree. `None` if that file lacks the edit.
pub(crate) fn merged_edit(
    file: &FileChange,
    plan: &PlanDocument,
    project: &Path,
    config: &Config,
) -> Option<FileChange> {
    let path = project.join(plan.effect.target.path_in_project(&file.path));
    let bytes = files::read_path(&path, config.limits.max_read_bytes()).ok()?;
    rebase::edit_leading_to(file, &String::from_utf8(bytes).ok()?)
}
