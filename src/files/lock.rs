//! Exclusive file locks across processes. The operating system releases a lock when its process
//! exits, even after a crash.

use std::fs::TryLockError;

use cap_fs_ext::{FollowSymlinks, OpenOptionsFollowExt as _};
use cap_std::fs::{OpenOptions, OpenOptionsExt as _};

use super::read::{Folder, nonblock_flag};
use super::{FileError, check_entry_name};

/// An exclusive file lock, released on drop.
#[derive(Debug)]
pub struct FileLock {
    _file: std::fs::File,
}

impl Folder {
    /// Blocks until it has locked the named file. Creates an empty file if needed, and never
    /// removes it.
    ///
    /// # Errors
    /// [`FileError`].
    pub fn lock(&self, name: &str) -> Result<FileLock, FileError> {
        let file = self.open_lock_file(name)?;
        file.lock().map_err(|source| self.io_error(name, "locked", source))?;
        Ok(FileLock { _file: file })
    }

    /// Like [`Folder::lock`], but returns `None` instead of blocking.
    ///
    /// # Errors
    /// [`FileError`].
    pub fn try_lock(&self, name: &str) -> Result<Option<FileLock>, FileError> {
        let file = self.open_lock_file(name)?;
        match file.try_lock() {
            Ok(()) => Ok(Some(FileLock { _file: file })),
            Err(TryLockError::WouldBlock) => Ok(None),
            Err(TryLockError::Error(source)) => Err(self.io_error(name, "locked", source)),
        }
    }

    fn open_lock_file(&self, name: &str) -> Result<std::fs::File, FileError> {
        let path = self.path.join(check_entry_name(&self.path, name)?);
        let mut options = OpenOptions::new();
        options.write(true).create(true).truncate(false).mode(0o600);
        options.follow(FollowSymlinks::No).custom_flags(nonblock_flag());
        let failed = |source| self.io_error(name, "opened", source);
        let file = self.dir.open_with(name, &options).map_err(failed)?;
        if !file.metadata().map_err(failed)?.is_file() {
            return Err(FileError::Unsupported { path, what: "not a plain file" });
        }
        Ok(file.into_std())
    }
}
