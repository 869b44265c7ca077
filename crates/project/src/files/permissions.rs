//! Owner-only files and folders. Ownership and permissions are checked on the open handle before
//! anything is read.

use std::io::Read as _;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

use cap_std::fs::{DirBuilder, DirBuilderExt as _, MetadataExt as _};
use zeroize::Zeroizing;

use super::read::Folder;
use super::{FileError, open_folder};

impl Folder {
    /// Reads a regular file of up to `most` bytes that the current user owns and no one else can
    /// access, as `ssh` requires of a private key. The bytes are wiped on drop.
    ///
    /// # Errors
    /// [`FileError::Exposed`] for another owner or wider permissions; else as [`Folder::read`].
    pub fn read_private(&self, name: &str, most: u64) -> Result<Zeroizing<Vec<u8>>, FileError> {
        let (file, found) = self.open_regular_file(name, most)?;
        let path = self.path.join(name);
        check_owner(&path, found.uid())?;
        if found.mode() & 0o077 != 0 {
            return Err(exposed_error(
                &path,
                "may be read or changed by others; run chmod 600 on it",
            ));
        }
        // Allocate once: growing the vector would leave copies of the secret in memory.
        let room = usize::try_from(most.saturating_add(1)).unwrap_or_default();
        let mut bytes = Zeroizing::new(Vec::with_capacity(room));
        let failed = |source| FileError::System { path: path.clone(), verb: "read", source };
        file.take(most.saturating_add(1)).read_to_end(&mut bytes).map_err(failed)?;
        if u64::try_from(bytes.len()).unwrap_or(u64::MAX) > most {
            return Err(FileError::TooLarge { path, most });
        }
        Ok(bytes)
    }

    /// Opens a direct subfolder, creating it with owner-only permissions if needed.
    ///
    /// # Errors
    /// [`FileError::Exposed`] if it belongs to another user, or others may change it.
    pub fn ensure_private_folder(&self, name: &str) -> Result<Self, FileError> {
        if self.kind(name)?.is_none() {
            let mut builder = DirBuilder::new();
            builder.mode(0o700);
            let made = self.dir.create_dir_with(name, &builder);
            let path = self.path.join(name);
            match made {
                Err(source) if source.kind() != std::io::ErrorKind::AlreadyExists => {
                    return Err(FileError::System { path, verb: "made", source });
                }
                Ok(()) | Err(_) => self.sync(name, &format!("directory {name}"))?,
            }
        }
        let folder = self.folder(name)?;
        folder.check_private()?;
        Ok(folder)
    }

    /// Checks that the current user owns this folder and that no one else can write to it.
    ///
    /// # Errors
    /// [`FileError::Exposed`] if not.
    pub fn check_private(&self) -> Result<(), FileError> {
        let failed =
            |source| FileError::System { path: self.path.clone(), verb: "looked at", source };
        let found = self.dir.dir_metadata().map_err(failed)?;
        check_owner(&self.path, found.uid())?;
        if found.mode() & 0o022 != 0 {
            return Err(exposed_error(
                &self.path,
                "may be changed by others; run chmod go-w on it",
            ));
        }
        Ok(())
    }
}

/// Reads a private file by its path: [`Folder::read_private`]. Symlinks above it are followed; the
/// file itself must not be one.
///
/// # Errors
/// [`FileError`].
pub fn read_private_path(path: &Path, limit: u64) -> Result<Zeroizing<Vec<u8>>, FileError> {
    let (folder, name) = split_parent(path)?;
    open_ambient(folder)?.read_private(name, limit)
}

/// Opens a private folder, creating it and any missing parents with owner-only permissions.
///
/// # Errors
/// [`FileError`].
pub fn open_or_create_private_folder(path: &Path) -> Result<Folder, FileError> {
    let (above, name) = split_parent(path)?;
    let above = match std::fs::symlink_metadata(above) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
            open_or_create_private_folder(above)?
        }
        Ok(_) | Err(_) => open_ambient(above)?,
    };
    above.ensure_private_folder(name)
}

/// The sorted entry names of a folder with arbitrary contents, skipping those that are not UTF-8.
/// File types are checked only when an entry is opened.
///
/// # Errors
/// [`FileError`].
pub fn list_entry_names(path: &Path) -> Result<Vec<String>, FileError> {
    let failed = |source| FileError::System { path: path.to_owned(), verb: "listed", source };
    let mut names = Vec::new();
    for entry in std::fs::read_dir(path).map_err(failed)? {
        names.extend(entry.map_err(failed)?.file_name().into_string());
    }
    names.sort();
    Ok(names)
}

/// The nearest Git work tree at or above `path`, which need not exist. Resolves symlinks first, so
/// that they cannot hide a work tree.
///
/// # Errors
/// [`FileError::System`] if a path cannot be inspected.
pub fn git_work_tree_above(path: &Path) -> Result<Option<PathBuf>, FileError> {
    let failed = |source| FileError::System { path: path.to_owned(), verb: "looked at", source };
    let absolute = std::path::absolute(path).map_err(failed)?;
    let mut existing = absolute.as_path();
    let resolved = loop {
        match std::fs::canonicalize(existing) {
            Ok(resolved) => break resolved,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
                existing = existing.parent().ok_or(error).map_err(failed)?;
            }
            Err(error) => return Err(failed(error)),
        }
    };
    for folder in resolved.ancestors() {
        match std::fs::symlink_metadata(folder.join(".git")) {
            Ok(_) => return Ok(Some(folder.to_owned())),
            Err(error)
                if matches!(
                    error.kind(),
                    std::io::ErrorKind::NotFound | std::io::ErrorKind::NotADirectory
                ) => {}
            Err(error) => return Err(failed(error)),
        }
    }
    Ok(None)
}

/// Checks that `path` is a socket owned by the current user or root, in a folder where no one else
/// can replace it. Follows symlinks, which resumed terminal sessions rely on.
///
/// # Errors
/// [`FileError`].
pub fn check_socket(path: &Path) -> Result<(), FileError> {
    let failed = |source| FileError::System { path: path.to_owned(), verb: "looked at", source };
    let resolved = std::fs::canonicalize(path).map_err(failed)?;
    let found = std::fs::symlink_metadata(&resolved).map_err(failed)?;
    if !found.file_type().is_socket() {
        return Err(exposed_error(&resolved, "is not a socket"));
    }
    if found.uid() != 0 {
        check_owner(&resolved, found.uid())?;
    }
    let above = resolved.parent().unwrap_or(Path::new("/"));
    let around = std::fs::symlink_metadata(above).map_err(failed)?;
    // The sticky bit keeps others from renaming and removing what is not theirs.
    if around.mode() & 0o022 != 0 && around.mode() & 0o1000 == 0 {
        return Err(exposed_error(above, "may be changed by others, and a socket is in it"));
    }
    Ok(())
}

fn check_owner(path: &Path, owner: u32) -> Result<(), FileError> {
    if owner == rustix::process::geteuid().as_raw() {
        Ok(())
    } else {
        Err(exposed_error(path, "belongs to another user"))
    }
}

fn exposed_error(path: &Path, what: &'static str) -> FileError {
    FileError::Exposed { path: path.to_owned(), what }
}

fn split_parent(path: &Path) -> Result<(&Path, &str), FileError> {
    let name = path.file_name().and_then(|name| name.to_str());
    let Some(name) = name else {
        return Err(FileError::Unsupported { path: path.to_owned(), what: "not a plain name" });
    };
    let above = path.parent().filter(|above| !above.as_os_str().is_empty());
    Ok((above.unwrap_or(Path::new(".")), name))
}

/// Like [`open_folder`], but follows a symlink, because the user chose this path.
fn open_ambient(path: &Path) -> Result<Folder, FileError> {
    let failed = |source| FileError::System { path: path.to_owned(), verb: "opened", source };
    open_folder(&std::fs::canonicalize(path).map_err(failed)?)
}
