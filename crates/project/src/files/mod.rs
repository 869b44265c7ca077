//! All disk access. Files are opened once, never through a symlink, and must be regular files of
//! bounded size. Writes are atomic and durable.
//!
//! Each durable step is announced to [`failpoints`], so that tests can stop a process at any of them.

mod fingerprint;
mod lock;
pub mod line_endings;
mod permissions;
mod read;
pub mod failpoints;
mod scratch;
mod write;

use std::path::{Path, PathBuf};

use cap_std::fs::FileType;
use thiserror::Error;

pub use fingerprint::fingerprint;
pub use lock::FileLock;
pub use permissions::{
    check_socket, git_work_tree_above, list_entry_names, open_or_create_private_folder,
    read_private_path,
};
pub use read::{
    Entry, Folder, RawEntry, RawEntryKind, ResolvedFile, open_folder, open_or_create_folder,
    read_beneath, read_path,
};
pub use scratch::Scratch;
pub use write::{AppendFile, Mode};

/// Why a file or folder could not be used.
#[derive(Debug, Error)]
pub enum FileError {
    /// An I/O error.
    #[error("{path} cannot be {verb}", path = .path.display())]
    System {
        /// The file or folder.
        path: PathBuf,
        /// The attempted operation: `opened`, `read`, `written`, `removed` ...
        verb: &'static str,
        /// The underlying error.
        source: std::io::Error,
    },
    /// An unexpected file type, such as a symlink or a file instead of a folder, or an invalid
    /// name.
    #[error("{path} is {what}; only plain files and directories are used", path = .path.display())]
    Unsupported {
        /// The file or folder.
        path: PathBuf,
        /// What was found.
        what: &'static str,
    },
    /// The file exceeds the size limit.
    #[error("{path} is larger than {most} bytes, the most that is read", path = .path.display())]
    TooLarge {
        /// The file.
        path: PathBuf,
        /// The limit, in bytes.
        most: u64,
    },
    /// The permissions are too open, or the owner is another user.
    #[error("{path} {what}", path = .path.display())]
    Exposed {
        /// The file, folder or socket.
        path: PathBuf,
        /// What is wrong with it, and what fixes it.
        what: &'static str,
    },
    /// The file already exists.
    #[error("{path} exists already and is not overwritten", path = .path.display())]
    Exists {
        /// The file.
        path: PathBuf,
    },
    /// The file changed since it was read, and was left untouched.
    #[error("{path} was changed by somebody else meanwhile, and is left as it is", path = .path.display())]
    Changed {
        /// The file.
        path: PathBuf,
    },
    /// The change was made, but fsync failed, so it may not survive a power loss.
    #[error("{path} was changed, and the change may not be durable", path = .path.display())]
    Unsynced {
        /// The file.
        path: PathBuf,
        /// The underlying error.
        source: std::io::Error,
    },
}

impl FileError {
    /// Whether the file or folder does not exist.
    pub fn is_absent(&self) -> bool {
        matches!(self, Self::System { source, .. } if source.kind() == std::io::ErrorKind::NotFound)
    }
}

/// Checks that a name is a single path component, so that it cannot lead into another folder.
fn check_entry_name<'a>(folder: &Path, name: &'a str) -> Result<&'a str, FileError> {
    let plain = !matches!(name, "" | "." | "..") && !name.contains(['/', '\0']);
    if plain {
        return Ok(name);
    }
    // Escape the name, so that it cannot inject a NUL or line break into the message.
    let path = folder.join(name.escape_debug().to_string().trim_start_matches('/'));
    Err(FileError::Unsupported { path, what: "not a plain name" })
}

fn unsupported_file_type(kind: &FileType) -> Option<&'static str> {
    if kind.is_symlink() {
        Some("a symlink")
    } else if kind.is_dir() || kind.is_file() {
        None
    } else {
        Some("a device, pipe or socket")
    }
}

/// The path of `name` in a folder. The empty folder is the root.
pub fn join_path(folder: &str, name: &str) -> String {
    if folder.is_empty() { name.to_owned() } else { format!("{folder}/{name}") }
}

/// Whether a path is `.git` or inside it. Ignores case, as some file systems do.
pub fn is_git_internal(path: &Path) -> bool {
    path.components().any(|part| part.as_os_str().eq_ignore_ascii_case(".git"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_component_makes_a_path_internal_to_git() {
        for (path, expected) in [("a/.git/config", true), (".GIT", true), (".github/a.git", false)]
        {
            assert_eq!(is_git_internal(Path::new(path)), expected, "{path}");
        }
    }
}
