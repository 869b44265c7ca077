//! Checks Kustomization resource lists against added and deleted files. A plan of edits takes the
//! files as they are, so the author has to update the lists.

use std::collections::BTreeSet;

use countersign_core::document::exit_code::Code;
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::kustomization::{self, FileListMismatch, split};
use countersign_manifest::object;
use countersign_project::config::DirectoryTarget;
use countersign_project::files::{join_path, open_folder};

use super::{PlanningContext, WorkflowError};

/// Reads the files of a target from the work tree, by their paths in the target.
pub(super) fn work_tree_reader(
    target: &DirectoryTarget,
    context: &PlanningContext<'_>,
) -> impl Fn(&str) -> Option<Vec<u8>> + use<> {
    let most = u64::try_from(context.trusted.config.limits.max_bytes).unwrap_or(u64::MAX);
    let folder = open_folder(&context.project.join(target.path.as_str())).ok();
    move |path| folder.as_ref()?.read_below(path, most).ok()?
}

/// Returns a note for each added file that Kustomize would not build. `read` gives a file by its
/// path in the target.
///
/// # Errors
/// A Kustomization lists a deleted file, which would fail the build.
pub(super) fn check_lists(
    files: &[FileChange],
    target: &DirectoryTarget,
    read: &dyn Fn(&str) -> Option<Vec<u8>>,
) -> Result<Vec<String>, WorkflowError> {
    let paths = |is: fn(&FileChange) -> bool| -> BTreeSet<&str> {
        files.iter().filter(|file| is(file)).map(|file| file.path.as_str()).collect()
    };
    let added = paths(|file| file.before.is_none());
    let removed = paths(|file| file.after.is_none());
    let mut above = BTreeSet::new();
    for path in added.iter().chain(&removed) {
        let mut at = split(path).0;
        while above.insert(at) && !at.is_empty() {
            at = split(at).0;
        }
    }
    let (mut notes, mut gone) = (Vec::new(), Vec::new());
    for at in above {
        let place = format!("{}{at}", target.path.prefix());
        for name in object::KUSTOMIZATION_NAMES {
            let Some(bytes) = read(&join_path(at, name)) else { continue };
            let Ok(Some(value)) = kustomization::first_document(&bytes) else { continue };
            let FileListMismatch { listed, unlisted } =
                kustomization::check_file_lists(at, &value, &added, &removed);
            let shown = format!("{}/{name}", place.trim_end_matches('/'));
            let shown = shown.trim_start_matches('/');
            gone.extend(
                listed.iter().map(|entry| format!("{shown} lists {entry}, which is deleted")),
            );
            let unbuilt = |file: &String| {
                format!("{file} is not in {shown}, so Kustomize does not build it.")
            };
            notes.extend(unlisted.iter().map(unbuilt));
        }
    }
    if gone.is_empty() {
        return Ok(notes);
    }
    let fault =
        WorkflowError::new(Code::Error, "the edit leaves a directory that Kustomize cannot build");
    Err(fault.because_all(gone).hint("take it out of the list, then plan again"))
}
