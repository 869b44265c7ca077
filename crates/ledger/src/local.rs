//! A ledger in a local folder. Each record is a file that is replaced atomically under an OS file
//! lock, so one of two concurrent writers gets a conflict.
//!
//! ```text
//! <folder>/head.json                     records, by name
//!          plan/<digest>.json
//!          journal/<apply id>.lines      journals
//!          hold/<environment>/<target>   empty files, locked by running lock holders
//!          write.hold                    held while a record is compared and swapped
//! ```
//!
//! The folder must be on a local disk: not all network file systems support these locks.

use std::path::{Path, PathBuf};

use countersign_core::document::ids::Digest;
use countersign_project::files::{
    AppendFile, FileError, FileLock, Folder, Mode, open_folder, open_or_create_folder,
};

use crate::store::{
    Change, Journal, Journals, Liveness, Name, ProcessLockGuard, ProcessLocks, Put, Store,
    StoreError, StoredRecord, Version,
};

/// Largest record that is read, in bytes.
const MAX_RECORD: u64 = 64 << 20;
/// Largest journal that is read, in bytes.
const MAX_JOURNAL: u64 = 256 << 20;
const RECORD_SUFFIX: &str = ".json";
const JOURNAL_SUFFIX: &str = ".lines";
const WRITE_LOCK_FILE: &str = "write.hold";

/// A [`Store`] in a local folder.
#[derive(Debug)]
pub struct LocalStore {
    folder: Folder,
}

impl LocalStore {
    /// Creates the folder with owner-only permissions if it is missing, and opens it.
    ///
    /// # Errors
    /// [`StoreError::Unusable`], including when another user owns the folder or can write to it:
    /// anyone who can write records controls what counts as spent.
    pub fn create(path: &Path) -> Result<Self, StoreError> {
        let folder = open_or_create_folder(path).map_err(|error| unusable(path, error))?;
        folder.check_private().map_err(|error| unusable(path, error))?;
        Ok(Self { folder })
    }

    /// Opens an existing folder.
    ///
    /// # Errors
    /// [`StoreError::Missing`] if it does not exist; otherwise as [`LocalStore::create`].
    pub fn open(path: &Path) -> Result<Self, StoreError> {
        match open_folder(path) {
            Ok(folder) => {
                folder.check_private().map_err(|error| unusable(path, error))?;
                Ok(Self { folder })
            }
            Err(error) if error.is_absent() => Err(StoreError::Missing(display_path(path))),
            Err(error) => Err(unusable(path, error)),
        }
    }

    fn store_error(&self, error: FileError) -> StoreError {
        unusable(self.folder.path(), error)
    }

    /// A record's parent folder, if it exists.
    fn parent_folder(&self, name: &Name) -> Result<Option<Folder>, StoreError> {
        match self.folder.folder(name.split().1) {
            Ok(folder) => Ok(Some(folder)),
            Err(error) if error.is_absent() => Ok(None),
            Err(error) => Err(self.store_error(error)),
        }
    }

    fn create_parent_folder(&self, name: &Name) -> Result<Folder, StoreError> {
        self.folder.ensure_folder(name.split().1).map_err(|error| self.store_error(error))
    }

    fn read_record(&self, name: &Name) -> Result<Option<StoredRecord>, StoreError> {
        let Some(folder) = self.parent_folder(name)? else {
            return Ok(None);
        };
        let file = format!("{}{RECORD_SUFFIX}", name.split().0);
        let bytes =
            folder.read_if_exists(&file, MAX_RECORD).map_err(|error| self.store_error(error))?;
        Ok(bytes.map(|bytes| StoredRecord { version: version(&bytes), bytes }))
    }

    /// Writes a record. The caller holds the write lock and has checked the version.
    fn put(&self, put: &Put) -> Result<Version, StoreError> {
        let version = version(&put.bytes);
        if put.expected.as_ref() == Some(&version) {
            return Ok(version);
        }
        let failed = |error| self.store_error(error);
        let folder = self.create_parent_folder(&put.name)?;
        let file = format!("{}{RECORD_SUFFIX}", put.name.split().0);
        match put.expected {
            None => folder.create(&file, &put.bytes, Mode::Private).map_err(failed)?,
            Some(_) => folder.replace(&file, &put.bytes, Mode::Private).map_err(failed)?,
        }
        Ok(version)
    }

    /// Recursively collects the record names under a prefix.
    fn collect_names(&self, prefix: &str, found: &mut Vec<Name>) -> Result<(), FileError> {
        let folder = match self.folder.folder(prefix) {
            Ok(folder) => folder,
            Err(error) if error.is_absent() => return Ok(()),
            Err(error) => return Err(error),
        };
        for entry in folder.entries()? {
            if entry.folder {
                self.collect_names(&format!("{prefix}/{}", entry.name), found)?;
            } else if let Some(last) = entry.name.strip_suffix(RECORD_SUFFIX) {
                // Skip temporary files and anything else that is not a record.
                found.extend(format!("{prefix}/{last}").parse::<Name>());
            }
        }
        Ok(())
    }

    /// Removes temporary files left by killed writers. The caller must hold the write lock.
    fn remove_temporaries(&self, folder: &Folder) -> Result<(), FileError> {
        folder.remove_temporaries()?;
        for entry in folder.entries()? {
            if entry.folder {
                self.remove_temporaries(&folder.folder(&entry.name)?)?;
            }
        }
        Ok(())
    }
}

impl Store for LocalStore {
    fn location(&self) -> String {
        display_path(self.folder.path())
    }

    fn read(&self, names: &[Name]) -> Result<Vec<Option<StoredRecord>>, StoreError> {
        names.iter().map(|name| self.read_record(name)).collect()
    }

    fn write(&self, change: &Change) -> Result<Vec<Version>, StoreError> {
        let _writing =
            self.folder.lock(WRITE_LOCK_FILE).map_err(|error| self.store_error(error))?;
        for put in change.puts() {
            let found = self.read_record(&put.name)?;
            if found.map(|found| found.version) != put.expected {
                return Err(StoreError::Conflict(put.name.clone()));
            }
        }
        change.puts().map(|put| self.put(put)).collect()
    }

    fn names(&self, prefix: &Name) -> Result<Vec<Name>, StoreError> {
        let mut found = Vec::new();
        self.collect_names(prefix.as_str(), &mut found).map_err(|error| self.store_error(error))?;
        found.sort();
        Ok(found)
    }

    fn liveness(&self) -> Liveness<'_> {
        Liveness::ProcessLock(self)
    }
}

impl Journals for LocalStore {
    fn start(&self, name: &Name) -> Result<Box<dyn Journal>, StoreError> {
        let failed = |error| self.store_error(error);
        let _writing = self.folder.lock(WRITE_LOCK_FILE).map_err(failed)?;
        let folder = self.create_parent_folder(name)?;
        let file = format!("{}{JOURNAL_SUFFIX}", name.split().0);
        match folder.create(&file, b"", Mode::Private) {
            Ok(()) => {}
            Err(FileError::Exists { .. }) => return Err(StoreError::Conflict(name.clone())),
            Err(error) => return Err(failed(error)),
        }
        let file = folder.append(&file).map_err(failed)?;
        Ok(Box::new(FileJournal { file, path: self.folder.path().to_owned() }))
    }

    fn lines(&self, name: &Name) -> Result<Vec<Vec<u8>>, StoreError> {
        let Some(folder) = self.parent_folder(name)? else {
            return Ok(Vec::new());
        };
        let file = format!("{}{JOURNAL_SUFFIX}", name.split().0);
        let bytes =
            folder.read_if_exists(&file, MAX_JOURNAL).map_err(|error| self.store_error(error))?;
        let bytes = bytes.unwrap_or_default();
        let mut lines: Vec<_> = bytes.split(|byte| *byte == b'\n').map(<[u8]>::to_vec).collect();
        // The text after the last line feed is empty or a truncated line.
        lines.pop();
        Ok(lines)
    }
}

impl ProcessLocks for LocalStore {
    fn try_lock(&self, name: &Name) -> Result<Option<Box<dyn ProcessLockGuard>>, StoreError> {
        let failed = |error| self.store_error(error);
        let (last, above) = name.split();
        let folder = self.folder.ensure_folder(&format!("hold/{above}")).map_err(failed)?;
        let Some(hold) = folder.try_lock(last).map_err(failed)? else {
            return Ok(None);
        };
        let _writing = self.folder.lock(WRITE_LOCK_FILE).map_err(failed)?;
        self.remove_temporaries(&self.folder).map_err(failed)?;
        Ok(Some(Box::new(hold)))
    }
}

/// The digest of a record's bytes. An ABA change is harmless: equal bytes have equal meaning, so
/// decisions based on them stay valid.
fn version(bytes: &[u8]) -> Version {
    Version(Digest::of(bytes).to_string())
}

fn unusable(path: &Path, error: FileError) -> StoreError {
    StoreError::Unusable { place: display_path(path), source: Box::new(error) }
}

fn display_path(path: &Path) -> String {
    path.display().to_string()
}

impl ProcessLockGuard for FileLock {}

#[derive(Debug)]
struct FileJournal {
    file: AppendFile,
    path: PathBuf,
}

impl FileJournal {
    fn with_newline(line: &[u8]) -> Vec<u8> {
        // A single write, so that a reader never sees the line feed without the full line.
        [line, b"\n"].concat()
    }
}

impl Journal for FileJournal {
    fn push(&mut self, line: &[u8]) -> Result<(), StoreError> {
        self.file.push(&Self::with_newline(line)).map_err(|error| unusable(&self.path, error))
    }

    fn push_buffered(&mut self, line: &[u8]) -> Result<(), StoreError> {
        self.file
            .push_unsynced(&Self::with_newline(line))
            .map_err(|error| unusable(&self.path, error))
    }
}
