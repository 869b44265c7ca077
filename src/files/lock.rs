//! Exclusive file locks across processes. The operating system releases a lock when its process
//! exits, even after a crash.

use std::fs::TryLockError;

use cap_fs_ext::{FollowSymlinks, OpenOptionsFollowExt as _};
use cap_std::fs::{OpenOptions, OpenOptionsExt as _};

use super::read::{Folder, not_blocking};
use super::{FileError, plain_name};

/// An exclusive file lock, released on drop.
#[derive(Debug)]
pub struct Hold {
    _file: std::fs::File,
}

impl Folder {
    /// Blocks until it has locked the named file. Creates an empty file if needed, and never
    /// removes it.
    ///
    /// # Errors
    /// [`FileError`].
    pub fn hold(&self, name: &str) -> Result<Hold, FileError> {
        let file = self.held_file(name)?;
        file.lock().map_err(|source| self.failed(name, "locked", source))?;
        Ok(Hold { _file: file })
    }

    /// Like [`Folder::lock`], but returns `None` instead of blocking.
    ///
    /// # Errors
    /// [`FileError`].
    pub fn try_hold(&self, name: &str) -> Result<Option<Hold>, FileError> {
        let file = self.held_file(name)?;
        match file.try_lock() {
            Ok(()) => Ok(Some(Hold { _file: file })),
            Err(TryLockError::WouldBlock) => Ok(None),
            Err(TryLockError::Error(source)) => Err(self.failed(name, "locked", source)),
        }
    }

    fn held_file(&self, name: &str) -> Result<std::fs::File, FileError> {
        let path = self.path.join(plain_name(&self.path, name)?);
        let mut options = OpenOptions::new();
        options.write(true).create(true).truncate(false).mode(0o600);
        options.follow(FollowSymlinks::No).custom_flags(not_blocking());
        let failed = |source| self.failed(name, "opened", source);
        let file = self.dir.open_with(name, &options).map_err(failed)?;
        if !file.metadata().map_err(failed)?.is_file() {
            return Err(FileError::Surprise { path, what: "not a plain file" });
        }
        Ok(file.into_std())
    }
}
