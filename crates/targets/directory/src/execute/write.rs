//! Reads the state of one file and performs its recorded write.

use countersign_core::document::ids::Digest;
use countersign_gate::apply::StopReason;
use countersign_ledger::{Recorded, Written};
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::kustomization::split;
use countersign_manifest::secret_values::SecretError;
use countersign_project::files::{FileError, Folder, Mode};
use countersign_project::secrets::manifest_files::{self, max_file_size};
use thiserror::Error;

use super::{digest, file_stop};

/// Why a file was not written as planned.
#[derive(Debug, Error)]
pub enum WriteError {
    /// The ledger record is for a different change.
    #[error("the change is not the one that was recorded")]
    Unrecorded,
    /// Nothing was written.
    #[error("nothing was written")]
    Untouched(#[source] FileError),
    /// Nothing was written: the file's secret values do not fit into the planned text.
    #[error("nothing was written")]
    Secrets(#[source] SecretError),
    /// It is unknown whether the file was written, or whether the write is durable.
    #[error("whether it was written is not known")]
    Unknown(#[source] FileError),
    /// It was written, but read back with different contents.
    #[error("it was written, and then did not read back as written")]
    Differs,
}

/// The current state of a path.
#[derive(Debug)]
pub(super) enum LiveFile {
    /// A regular file.
    Present(Digest),
    /// Nothing.
    Absent,
    /// Larger than both the old and the new contents.
    TooLarge,
    /// A symlink, a folder, or something that cannot be read.
    Unreadable(FileError),
}

impl LiveFile {
    pub(super) fn has_digest(&self, wanted: Option<Digest>) -> bool {
        match self {
            Self::Present(found) => wanted == Some(*found),
            Self::Absent => wanted.is_none(),
            Self::TooLarge | Self::Unreadable(_) => false,
        }
    }

    /// The error for finding this state unexpectedly.
    pub(super) fn into_stop(self, change: &FileChange) -> StopReason {
        let found = match (self, &change.before) {
            (Self::Unreadable(source), _) => return file_stop(&change.path, source),
            (Self::Absent, _) => "it is gone",
            (Self::Present(_) | Self::TooLarge, None) => "it exists, and was to be created",
            (Self::Present(_) | Self::TooLarge, Some(_)) => "it is not what it was when planned",
        };
        StopReason::Stale { item: change.path.clone(), found: found.to_owned() }
    }
}

/// Reads the current state of a change's file.
pub(super) fn read_live(root: &Folder, change: &FileChange) -> LiveFile {
    match root.read_below(&change.path, max_file_size(change)) {
        Ok(Some(bytes)) => {
            LiveFile::Present(Digest::of(&manifest_files::as_planned(change, &bytes)))
        }
        Ok(None) => LiveFile::Absent,
        Err(FileError::TooLarge { .. }) => LiveFile::TooLarge,
        Err(error) => LiveFile::Unreadable(error),
    }
}

/// Makes the recorded change if the file still has its old contents, then reads it back. The ledger
/// record is required and cannot be used twice.
///
/// # Errors
/// [`WriteError`], which says whether the file was touched.
pub fn write(
    recorded: Recorded,
    change: &FileChange,
    root: &Folder,
) -> Result<Written, WriteError> {
    let (before, after) = (digest(&change.before), digest(&change.after));
    let same = (recorded.item(), recorded.before(), recorded.after());
    if same != (change.path.as_str(), before, after) {
        return Err(WriteError::Unrecorded);
    }
    check_path(root, &change.path).map_err(|_| WriteError::Unrecorded)?;
    let (above, name) = split(&change.path);
    let made = match (&change.before, &change.after) {
        (None, Some(text)) => {
            let folder = root.ensure_folder(above).map_err(WriteError::Untouched)?;
            folder.create(name, text.as_bytes(), Mode::Open)
        }
        (Some(old), new) => {
            let folder = root.folder(above).map_err(WriteError::Untouched)?;
            let expected =
                |found: &[u8]| *manifest_files::as_planned(change, found) == *old.as_bytes();
            match new {
                Some(new) if manifest_files::has_placeholders(change) => {
                    let live =
                        folder.read(name, max_file_size(change)).map_err(WriteError::Untouched)?;
                    let text =
                        manifest_files::restore_secrets(new, &live).map_err(WriteError::Secrets)?;
                    let same = |found: &[u8]| found == live && expected(found);
                    folder.replace_if(name, text.as_bytes(), max_file_size(change), &same)
                }
                Some(new) => {
                    folder.replace_if(name, new.as_bytes(), max_file_size(change), &expected)
                }
                None => folder.remove_if(name, max_file_size(change), &expected),
            }
        }
        (None, None) => Ok(()),
    };
    if let Err(error) = made {
        return Err(classify_error(error, read_live(root, change).has_digest(before)));
    }
    match read_live(root, change) {
        found if found.has_digest(after) => Ok(recorded.written()),
        LiveFile::Unreadable(error) => Err(WriteError::Unknown(error)),
        LiveFile::Present(_) | LiveFile::Absent | LiveFile::TooLarge => Err(WriteError::Differs),
    }
}

/// Classifies a failed write. `as_before` is whether the file still has its old contents.
fn classify_error(error: FileError, as_before: bool) -> WriteError {
    match error {
        // These are detected before anything is replaced.
        FileError::Unsupported { .. }
        | FileError::TooLarge { .. }
        | FileError::Exposed { .. }
        | FileError::Exists { .. }
        | FileError::Changed { .. } => WriteError::Untouched(error),
        FileError::System { .. } if as_before => WriteError::Untouched(error),
        FileError::System { .. } | FileError::Unsynced { .. } => WriteError::Unknown(error),
    }
}

/// Rejects a path with a NUL byte or an empty, `.` or `..` component.
pub(super) fn check_path(root: &Folder, path: &str) -> Result<(), StopReason> {
    let plain = |part: &str| !matches!(part, "" | "." | "..") && !part.contains('\0');
    if path.split('/').all(plain) {
        return Ok(());
    }
    let shown = root.path().join(path.escape_debug().to_string().trim_start_matches('/'));
    let source = FileError::Unsupported { path: shown, what: "not a plain path" };
    Err(file_stop(path, source))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_is_unknown_unless_it_is_known_not_to_have_happened() {
        let path = || std::path::PathBuf::from("x");
        let broken = || std::io::Error::other("broken");
        let system = || FileError::System { path: path(), verb: "replaced", source: broken() };
        let unsynced = || FileError::Unsynced { path: path(), source: broken() };
        let changed = || FileError::Changed { path: path() };
        for (error, as_before, unknown) in [
            (system(), true, false),
            (system(), false, true),
            (unsynced(), true, true),
            (unsynced(), false, true),
            (changed(), false, false),
            (FileError::Exists { path: path() }, false, false),
        ] {
            let shown = format!("{error:?}, {as_before}");
            let sorted = classify_error(error, as_before);
            assert_eq!(matches!(sorted, WriteError::Unknown(_)), unknown, "{shown}");
        }
    }
}
