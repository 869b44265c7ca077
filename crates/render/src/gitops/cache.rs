//! Remembers results: for one command in memory, and between commands in the private state folder.
//!
//! An entry is named by the digest of everything that it was computed from. A pull request can
//! therefore add entries, but none that a build of other files would read.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use countersign_project::files::{self, FileError, Scratch};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Computes each value once. Other threads wait for it.
pub(super) struct Memo<T>(Mutex<BTreeMap<String, Arc<OnceLock<T>>>>);

impl<T> Default for Memo<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T: Clone> Memo<T> {
    fn cell(&self, key: &str) -> Arc<OnceLock<T>> {
        let mut cells = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(cells.entry(key.to_owned()).or_default())
    }

    pub(super) fn get(&self, key: &str) -> Option<T> {
        self.cell(key).get().cloned()
    }

    pub(super) fn get_or(&self, key: &str, compute: impl FnOnce() -> T) -> T {
        self.cell(key).get_or_init(compute).clone()
    }
}

/// Entries on disk, and temporary folders on the same file system.
pub(super) struct Cache {
    folder: PathBuf,
    scratch: Scratch,
    count: AtomicU64,
}

impl Cache {
    pub(super) fn open(folder: &Path, scratch: Scratch) -> Result<Self, FileError> {
        files::open_or_create_private_folder(folder)?;
        Ok(Self { folder: folder.to_owned(), scratch, count: AtomicU64::new(0) })
    }

    fn unique_name(&self) -> String {
        self.count.fetch_add(1, Ordering::Relaxed).to_string()
    }

    pub(super) fn temp_folder(&self) -> Result<Scratch, FileError> {
        self.scratch.subfolder(&self.unique_name())
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    pub(super) fn read(&self, name: &str) -> Option<Vec<u8>> {
        std::fs::read(self.path(name)).ok()
    }

    pub(super) fn write(&self, name: &str, bytes: &[u8]) -> Result<(), FileError> {
        let temporary = self.unique_name();
        self.scratch.write(&temporary, bytes)?;
        self.scratch.persist(&temporary, &self.path(name)).map(drop)
    }

    /// Reads an entry. One that a crash cut short counts as absent.
    pub(super) fn load<T: DeserializeOwned>(&self, name: &str) -> Option<T> {
        serde_json::from_slice(&self.read(name)?).ok()
    }

    pub(super) fn store(&self, name: &str, value: &impl Serialize) -> Result<(), FileError> {
        self.write(name, &serde_json::to_vec(value).unwrap_or_default())
    }
}
