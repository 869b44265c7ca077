//! Tells the files of plans and standing approvals from all others. Only they pass unsigned.

use countersign_project::standing;

/// The plan that a project file belongs to, and its path in that folder.
pub fn split_plan_path(path: &str) -> Option<(&str, &str)> {
    path.strip_prefix("plans/")?.split_once('/')
}

/// The standing approval that a project file belongs to, and its path in that folder.
pub fn split_standing_path(path: &str) -> Option<(&str, &str)> {
    path.strip_prefix(standing::FOLDER)?.strip_prefix('/')?.split_once('/')
}

/// Whether a path, from the repository root, is a plan, a standing approval or one of their statements.
pub fn is_plan_record(prefix: &str, path: &str) -> bool {
    let is_record = |file: &str, documents: &[&str]| match file.split_once('/') {
        None => documents.contains(&file),
        Some((folder, name)) => {
            matches!(folder, "approvals" | "receipts")
                && name.trim_end_matches(".sig").ends_with(".json")
                && !name.contains('/')
        }
    };
    let Some(path) = path.strip_prefix(prefix) else { return false };
    split_plan_path(path).is_some_and(|(_, file)| {
        is_record(file, &["plan.json", "planner.intoto.json", "edits.patch"])
    }) || split_standing_path(path)
        .is_some_and(|(_, file)| is_record(file, &[standing::TERMS_FILE]))
}

/// The prefix of the project whose record a path would be.
pub(super) fn project_of_record(path: &str) -> Option<&str> {
    let folders = path.match_indices('/').filter_map(|(slash, _)| path.get(..=slash));
    std::iter::once("").chain(folders).find(|prefix| is_plan_record(prefix, path))
}
