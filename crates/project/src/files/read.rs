//! Opens folders and reads files, using the same handle for the checks and the read.

use std::io::Read as _;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

use cap_fs_ext::{DirExt as _, FollowSymlinks, OpenOptionsFollowExt as _};
use cap_std::ambient_authority;
use cap_std::fs::{Dir, MetadataExt as _, OpenOptions, OpenOptionsExt as _};

use super::{FileError, check_entry_name, unsupported_file_type};

/// An open folder. Names are resolved beneath its handle, whatever happens to its path.
#[derive(Debug)]
pub struct Folder {
    pub(super) dir: Dir,
    /// For messages only.
    pub(super) path: PathBuf,
    /// The tag in temporary file names; if empty, a random one is used.
    pub(super) tag: String,
}

/// One entry of a [`Folder`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Entry {
    /// Its name.
    pub name: String,
    /// Whether it is a folder; else it is a plain file.
    pub folder: bool,
}

/// A folder entry of any file type.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RawEntry {
    /// The name, lossily converted to UTF-8.
    pub name: String,
    /// The file type.
    pub kind: RawEntryKind,
}

/// The file type of a [`RawEntry`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RawEntryKind {
    /// A plain file.
    File,
    /// A folder.
    Folder,
    /// A symlink, which is never followed.
    Symlink,
    /// A device, pipe or socket, or a name that is not UTF-8.
    Other,
}

/// Opens a folder by its path. Symlinks above it are followed, as the user typed them; the folder
/// itself must not be one, unless it is directly in `/`, as `/tmp` is on macOS.
///
/// # Errors
/// [`FileError`].
pub fn open_folder(path: &Path) -> Result<Folder, FileError> {
    let failed = |source| FileError::System { path: path.to_owned(), verb: "opened", source };
    // Only the system's administrator can make a link there.
    let is_at_top = path.parent() == Some(Path::new("/"));
    let found = if is_at_top { std::fs::metadata(path) } else { std::fs::symlink_metadata(path) };
    let found = found.map_err(failed)?;
    let kind = found.file_type();
    if kind.is_symlink() || !kind.is_dir() {
        let what = if kind.is_symlink() { "a symlink" } else { "not a directory" };
        return Err(FileError::Unsupported { path: path.to_owned(), what });
    }
    let dir = Dir::open_ambient_dir(path, ambient_authority()).map_err(failed)?;
    // Detect a symlink swapped in between the check and the open.
    let opened = dir.dir_metadata().map_err(failed)?;
    if (opened.dev(), opened.ino()) != (found.dev(), found.ino()) {
        return Err(FileError::Unsupported { path: path.to_owned(), what: "not what it just was" });
    }
    Ok(Folder { dir, path: path.to_owned(), tag: String::new() })
}

/// Like [`open_folder`], but creates the folder and any missing parents with owner-only
/// permissions.
///
/// # Errors
/// [`FileError`].
pub fn open_or_create_folder(path: &Path) -> Result<Folder, FileError> {
    let failed = |source| FileError::System { path: path.to_owned(), verb: "made", source };
    let made = std::fs::DirBuilder::new().recursive(true).mode(0o700).create(path);
    made.map_err(failed)?;
    if let Some(parent) = path.parent().filter(|parent| !parent.as_os_str().is_empty()) {
        std::fs::File::open(parent).and_then(|parent| parent.sync_all()).map_err(failed)?;
    }
    open_folder(path)
}

/// Reads a plain file by its path; `limit` bytes at most.
///
/// # Errors
/// [`FileError`].
pub fn read_path(path: &Path, limit: u64) -> Result<Vec<u8>, FileError> {
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    let name = path.file_name().and_then(|name| name.to_str());
    let Some(name) = name else {
        return Err(FileError::Unsupported {
            path: path.to_owned(),
            what: "not the name of a file",
        });
    };
    let parent = parent.unwrap_or(Path::new("."));
    let failed = |source| FileError::System { path: path.to_owned(), verb: "opened", source };
    let dir = Dir::open_ambient_dir(parent, ambient_authority()).map_err(failed)?;
    Folder { dir, path: parent.to_owned(), tag: String::new() }.read(name, limit)
}

/// A file read after resolving symlinks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResolvedFile {
    /// Its bytes.
    pub bytes: Vec<u8>,
    /// Whether it is executable.
    pub executable: bool,
    /// Its resolved path, relative to the folder.
    pub resolved_path: PathBuf,
}

/// Reads a regular file of up to `limit` bytes under `top`, following symlinks as long as the result
/// is inside `top`. Returns `None` if there is no such file.
///
/// # Errors
/// [`FileError`].
pub fn read_beneath(top: &Path, path: &str, limit: u64) -> Result<Option<ResolvedFile>, FileError> {
    let whole = top.join(path);
    let failed = |source| FileError::System { path: whole.clone(), verb: "read", source };
    let real = match std::fs::canonicalize(&whole) {
        Ok(real) => real,
        Err(error) if is_missing_path(error.kind()) => return Ok(None),
        Err(error) => return Err(failed(error)),
    };
    let Ok(place) = real.strip_prefix(std::fs::canonicalize(top).map_err(failed)?) else {
        return Err(FileError::Unsupported {
            path: whole,
            what: "a link that leaves the repository",
        });
    };
    let found = std::fs::metadata(&real).map_err(failed)?;
    if !found.is_file() {
        return Ok(None);
    }
    let executable = found.mode() & 0o111 != 0;
    Ok(Some(ResolvedFile {
        bytes: read_path(&real, limit)?,
        executable,
        resolved_path: place.to_owned(),
    }))
}

/// Whether the error means that no file exists, or can exist, at the path.
fn is_missing_path(kind: std::io::ErrorKind) -> bool {
    use std::io::ErrorKind::{InvalidFilename, InvalidInput, NotADirectory, NotFound};
    [InvalidFilename, InvalidInput, NotADirectory, NotFound].contains(&kind)
}

impl Folder {
    /// The path it was opened by; for messages.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Opens a folder beneath this one by a `/`-separated path, refusing a symlink at every step.
    ///
    /// # Errors
    /// [`FileError`].
    pub fn folder(&self, path: &str) -> Result<Self, FileError> {
        let mut at = self.try_clone()?;
        for part in path.split('/').filter(|part| !part.is_empty() && *part != ".") {
            let inner = at.path.join(check_entry_name(&at.path, part)?);
            let failed = |source| FileError::System { path: inner.clone(), verb: "opened", source };
            let kind = at.dir.symlink_metadata(part).map_err(failed)?.file_type();
            if let Some(what) = unsupported_file_type(&kind) {
                return Err(FileError::Unsupported { path: inner, what });
            }
            if !kind.is_dir() {
                return Err(FileError::Unsupported { path: inner, what: "not a directory" });
            }
            // Do not follow a symlink swapped in since the check.
            let dir = at.dir.open_dir_nofollow(part).map_err(failed)?;
            at = Self { dir, path: inner, tag: at.tag };
        }
        Ok(at)
    }

    /// Like [`Folder::folder`], but durably creates missing folders.
    ///
    /// # Errors
    /// [`FileError`].
    pub fn ensure_folder(&self, path: &str) -> Result<Self, FileError> {
        let mut at = self.try_clone()?;
        for part in path.split('/').filter(|part| !part.is_empty() && *part != ".") {
            if at.kind(part)?.is_none() {
                at.create_subfolder(part)?;
            }
            at = at.folder(part)?;
        }
        Ok(at)
    }

    /// Reads a plain file of this folder (a plain name, not a path); `most` bytes at most.
    ///
    /// # Errors
    /// [`FileError`].
    pub fn read(&self, name: &str, most: u64) -> Result<Vec<u8>, FileError> {
        let (file, found) = self.open_regular_file(name, most)?;
        let path = self.path.join(name);
        let failed = |source| FileError::System { path: path.clone(), verb: "read", source };
        let mut bytes = Vec::with_capacity(usize::try_from(found.len()).unwrap_or_default());
        file.take(most.saturating_add(1)).read_to_end(&mut bytes).map_err(failed)?;
        if u64::try_from(bytes.len()).unwrap_or(u64::MAX) > most {
            return Err(FileError::TooLarge { path, most });
        }
        Ok(bytes)
    }

    /// Opens a regular file in this folder whose reported size is at most `most` bytes.
    pub(super) fn open_regular_file(
        &self,
        name: &str,
        most: u64,
    ) -> Result<(cap_std::fs::File, cap_std::fs::Metadata), FileError> {
        let path = self.path.join(check_entry_name(&self.path, name)?);
        let failed = |source| FileError::System { path: path.clone(), verb: "read", source };
        // Check the type first: the error from `O_NOFOLLOW` does not identify a symlink.
        let kind = self.dir.symlink_metadata(name).map_err(failed)?.file_type();
        if let Some(what) = unsupported_file_type(&kind) {
            return Err(FileError::Unsupported { path, what });
        }
        let mut options = OpenOptions::new();
        options.read(true).follow(FollowSymlinks::No).custom_flags(nonblock_flag());
        let file = self.dir.open_with(name, &options).map_err(failed)?;
        let found = file.metadata().map_err(failed)?;
        if !found.is_file() {
            return Err(FileError::Unsupported { path, what: "not a plain file" });
        }
        if found.len() > most {
            return Err(FileError::TooLarge { path, most });
        }
        Ok((file, found))
    }

    /// Like [`Folder::read`], but returns `None` if the file does not exist.
    ///
    /// # Errors
    /// [`FileError`] for anything else.
    pub fn read_if_exists(&self, name: &str, limit: u64) -> Result<Option<Vec<u8>>, FileError> {
        match self.read(name, limit) {
            Ok(bytes) => Ok(Some(bytes)),
            Err(error) if error.is_absent() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Reads the file at a path below this folder; `None` if it or its folder does not exist.
    ///
    /// # Errors
    /// [`FileError`] for anything else.
    pub fn read_below(&self, path: &str, limit: u64) -> Result<Option<Vec<u8>>, FileError> {
        let (above, name) = path.rsplit_once('/').unwrap_or(("", path));
        match self.folder(above).and_then(|folder| folder.read_if_exists(name, limit)) {
            Err(error) if error.is_absent() => Ok(None),
            found => found,
        }
    }

    /// Every entry, sorted by name. Anything but plain files and folders, and a name that is not
    /// UTF-8, is an error.
    ///
    /// # Errors
    /// [`FileError`].
    pub fn entries(&self) -> Result<Vec<Entry>, FileError> {
        let failed = |source| FileError::System { path: self.path.clone(), verb: "listed", source };
        let mut found = Vec::new();
        for entry in self.dir.entries().map_err(failed)? {
            let entry = entry.map_err(failed)?;
            let name = entry.file_name();
            let path = self.path.join(&name);
            let kind = entry.file_type().map_err(failed)?;
            if let Some(what) = unsupported_file_type(&kind) {
                return Err(FileError::Unsupported { path, what });
            }
            let Some(name) = name.to_str() else {
                return Err(FileError::Unsupported { path, what: "a name that is not UTF-8" });
            };
            found.push(Entry { name: name.to_owned(), folder: kind.is_dir() });
        }
        found.sort();
        Ok(found)
    }

    /// All entries, sorted by name. Unlike [`Folder::entries`], accepts symlinks and special files,
    /// so that the caller can skip them.
    ///
    /// # Errors
    /// [`FileError`], if the folder cannot be read.
    pub fn raw_entries(&self) -> Result<Vec<RawEntry>, FileError> {
        let failed = |source| FileError::System { path: self.path.clone(), verb: "listed", source };
        let mut found = Vec::new();
        for entry in self.dir.entries().map_err(failed)? {
            let entry = entry.map_err(failed)?;
            let kind = entry.file_type().map_err(failed)?;
            let name = entry.file_name();
            let kind = match name.to_str() {
                None => RawEntryKind::Other,
                Some(_) if kind.is_dir() => RawEntryKind::Folder,
                Some(_) if kind.is_file() => RawEntryKind::File,
                Some(_) if kind.is_symlink() => RawEntryKind::Symlink,
                Some(_) => RawEntryKind::Other,
            };
            found.push(RawEntry { name: name.to_string_lossy().into_owned(), kind });
        }
        found.sort();
        Ok(found)
    }

    /// Reads a symlink's target without following it.
    ///
    /// # Errors
    /// [`FileError`].
    pub fn read_link(&self, name: &str) -> Result<String, FileError> {
        let path = self.path.join(check_entry_name(&self.path, name)?);
        let failed = |source| FileError::System { path, verb: "read", source };
        let named = self.dir.read_link_contents(name).map_err(failed)?;
        Ok(named.to_string_lossy().into_owned())
    }

    /// `Some(true)` for a folder, `Some(false)` for a regular file, `None` if the entry is missing.
    ///
    /// # Errors
    /// [`FileError`], also for a symlink or device.
    pub fn kind(&self, name: &str) -> Result<Option<bool>, FileError> {
        let path = self.path.join(check_entry_name(&self.path, name)?);
        let kind = match self.dir.symlink_metadata(name) {
            Ok(found) => found.file_type(),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
            Err(source) => return Err(FileError::System { path, verb: "looked at", source }),
        };
        match unsupported_file_type(&kind) {
            Some(what) => Err(FileError::Unsupported { path, what }),
            None => Ok(Some(kind.is_dir())),
        }
    }

    pub(super) fn try_clone(&self) -> Result<Self, FileError> {
        let failed = |source| FileError::System { path: self.path.clone(), verb: "opened", source };
        let dir = self.dir.try_clone().map_err(failed)?;
        Ok(Self { dir, path: self.path.clone(), tag: self.tag.clone() })
    }
}

/// `O_NONBLOCK`, so that opening a FIFO does not wait for its other end.
pub(super) fn nonblock_flag() -> i32 {
    i32::try_from(rustix::fs::OFlags::NONBLOCK.bits()).unwrap_or_default()
}
