//! Checks whether files still have the contents that a plan was made from.

use std::path::Path;

use countersign_manifest::document::effect::FileChange;
use countersign_project::config::DirectoryTarget;
use countersign_project::files::{self, FileError};
use countersign_project::secrets::manifest_files;

use super::ObserveError;

/// The paths of files that do not have their old contents. With `written`, the new contents are
/// accepted too.
///
/// # Errors
/// [`ObserveError::Files`].
pub fn drifted_files(
    project: &Path,
    target: &DirectoryTarget,
    (planned, written): (&[FileChange], bool),
) -> Result<Vec<String>, ObserveError> {
    let root = match files::open_folder(project)?.folder(target.path.as_str()) {
        // Git removes a folder along with its last file.
        Err(error) if error.is_absent() => {
            let expected = |file: &&FileChange| !manifest_files::is_expected(file, None, written);
            return Ok(planned.iter().filter(expected).map(|file| file.path.clone()).collect());
        }
        root => root?,
    };
    let mut found = Vec::new();
    for file in planned {
        let live = match root.read_below(&file.path, manifest_files::max_file_size(file)) {
            Ok(live) => live,
            Err(FileError::TooLarge { .. }) => {
                found.push(file.path.clone());
                continue;
            }
            Err(error) => return Err(error.into()),
        };
        if !manifest_files::is_expected(file, live.as_deref(), written) {
            found.push(file.path.clone());
        }
    }
    Ok(found)
}
