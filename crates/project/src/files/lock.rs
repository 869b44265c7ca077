//! Exclusive file locks across processes. The operating system releases a lock when its process
//! exits, even after a crash.

use std::fs::TryLockError;

use cap_std::fs::OpenOptions;

use super::read::Folder;
use super::{FileError, check_entry_name};

/// An exclusive file lock, released on drop.
#[derive(Debug)]
pub struct FileLock {
    file: std::fs::File,
}

impl Drop for FileLock {
    fn drop(&mut self) {
        // Closing is not enough. A child that another thread is just starting has a copy of every
        // open file, and that copy would keep the lock until the child runs its program.
        let _closed_anyway = self.file.unlock();
    }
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
        Ok(FileLock { file })
    }

    /// Like [`Folder::lock`], but returns `None` instead of blocking.
    ///
    /// # Errors
    /// [`FileError`].
    pub fn try_lock(&self, name: &str) -> Result<Option<FileLock>, FileError> {
        let file = self.open_lock_file(name)?;
        match file.try_lock() {
            Ok(()) => Ok(Some(FileLock { file })),
            Err(TryLockError::WouldBlock) => Ok(None),
            Err(TryLockError::Error(source)) => Err(self.io_error(name, "locked", source)),
        }
    }

    fn open_lock_file(&self, name: &str) -> Result<std::fs::File, FileError> {
        check_entry_name(&self.path, name)?;
        Ok(self.open_or_create_private(name, OpenOptions::new().write(true))?.into_std())
    }
}
