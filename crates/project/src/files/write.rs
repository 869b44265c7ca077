//! Writing: a temporary file in the same folder, fsync, rename, fsync of the folder. A crash leaves
//! the old bytes or the new ones, and at most a temporary file that begins with `.countersign-`.

use std::io::Write as _;

use cap_fs_ext::{FollowSymlinks, OpenOptionsFollowExt as _};
use cap_std::fs::{OpenOptions, OpenOptionsExt as _, Permissions};

use super::failpoints::step;
use super::read::{Folder, nonblock_flag};
use super::{FileError, check_entry_name, unsupported_file_type};

/// Who may read a new file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Anyone that the umask permits.
    Open,
    /// Only the owner.
    Private,
}

impl Mode {
    fn bits(self) -> u32 {
        match self {
            Self::Open => 0o666,
            Self::Private => 0o600,
        }
    }
}

/// Returns whether a file has the expected contents.
type ContentCheck<'a> = &'a dyn Fn(&[u8]) -> bool;

impl Folder {
    /// Writes a file that must not exist yet; durable when it returns.
    ///
    /// # Errors
    /// [`FileError::Exists`] if it is there, also as a symlink; [`FileError::Unsynced`] if it was
    /// written and may not be durable; else [`FileError::System`], and nothing was written.
    pub fn create(&self, name: &str, bytes: &[u8], mode: Mode) -> Result<(), FileError> {
        // For atomicity, write a temporary file and hard-link it. Linking never overwrites.
        let temporary = self.write_temporary(name, bytes, mode, None)?;
        step(&format!("create {name}: link"));
        let linked = self.dir.hard_link(&temporary.name, &self.dir, name);
        step(&format!("create {name}: remove temporary"));
        drop(temporary);
        match linked {
            Ok(()) => self.sync(name, &format!("create {name}")),
            Err(error) if error.kind() == std::io::ErrorKind::AlreadyExists => {
                Err(FileError::Exists { path: self.path.join(name) })
            }
            Err(source) => Err(self.io_error(name, "created", source)),
        }
    }

    /// Atomically and durably writes a file, keeping the permissions of the file that it replaces.
    /// Refuses to replace a symlink or device.
    ///
    /// # Errors
    /// [`FileError`]; the old file is untouched then, except for [`FileError::Unsynced`].
    pub fn replace(&self, name: &str, bytes: &[u8], mode: Mode) -> Result<(), FileError> {
        let temporary = self.write_temporary(name, bytes, mode, self.permissions(name)?)?;
        self.rename(temporary, name)
    }

    /// Like [`Folder::replace`] for several files, in order. Writes all temporary files before the
    /// first rename, so that a full disk changes nothing. The folder must not be tagged.
    ///
    /// # Errors
    /// [`FileError`].
    pub fn replace_all(&self, files: &[(&str, &[u8])], mode: Mode) -> Result<(), FileError> {
        let write = |(name, bytes): &(&'_ str, &[u8])| {
            let kept = self.permissions(name)?;
            Ok((self.write_temporary(name, bytes, mode, kept)?, (*name).to_owned()))
        };
        let written = files.iter().map(write).collect::<Result<Vec<_>, FileError>>()?;
        written.into_iter().try_for_each(|(temporary, name)| self.rename(temporary, &name))
    }

    /// Like [`Folder::replace`], but the file must exist and have the expected contents. This is
    /// checked before writing and again just before the rename.
    ///
    /// # Errors
    /// [`FileError::Changed`] if it does not; else as [`Folder::replace`].
    pub fn replace_if(
        &self,
        name: &str,
        bytes: &[u8],
        limit: u64,
        expect: ContentCheck<'_>,
    ) -> Result<(), FileError> {
        self.check_contents(name, limit, expect)?;
        let kept = self.permissions(name)?;
        let temporary = self.write_temporary(name, bytes, Mode::Open, kept)?;
        self.check_contents(name, limit, expect)?;
        self.rename(temporary, name)
    }

    /// Removes a plain file; durable when it returns.
    ///
    /// # Errors
    /// [`FileError`]; the file is untouched then, except for [`FileError::Unsynced`].
    pub fn remove(&self, name: &str) -> Result<(), FileError> {
        if self.kind(name)? == Some(true) {
            let path = self.path.join(name);
            return Err(FileError::Unsupported { path, what: "a directory" });
        }
        step(&format!("remove {name}"));
        self.dir.remove_file(name).map_err(|source| self.io_error(name, "removed", source))?;
        self.sync(name, &format!("remove {name}"))
    }

    /// Removes a subfolder with all that is in it. Follows no symlink.
    ///
    /// # Errors
    /// [`FileError`]; a part of it may be gone then.
    pub fn remove_folder(&self, name: &str) -> Result<(), FileError> {
        self.dir.remove_dir_all(name).map_err(|source| self.io_error(name, "removed", source))
    }

    /// Like [`Folder::remove`], but the file must have the expected contents.
    ///
    /// # Errors
    /// [`FileError::Changed`] if it does not; else as [`Folder::remove`].
    pub fn remove_if(
        &self,
        name: &str,
        limit: u64,
        expect: ContentCheck<'_>,
    ) -> Result<(), FileError> {
        self.check_contents(name, limit, expect)?;
        self.remove(name)
    }

    /// A handle to this folder that uses `tag` in temporary file names, including in subfolders, so
    /// that they can be found after a crash.
    ///
    /// # Errors
    /// [`FileError`] if the handle cannot be duplicated.
    pub fn tagged(&self, tag: &str) -> Result<Self, FileError> {
        let Self { dir, path, tag: _ } = self.try_clone()?;
        Ok(Self { dir, path, tag: tag.to_owned() })
    }

    /// Removes the temporary file that a process with this tag left here, if there is one.
    ///
    /// # Errors
    /// [`FileError`], also for anything but a plain file under that name.
    pub fn remove_temporary(&self, tag: &str) -> Result<(), FileError> {
        let name = temporary_name(tag);
        match self.kind(&name)? {
            Some(_) => self.remove(&name),
            None => Ok(()),
        }
    }

    /// Removes all temporary files in this folder. Use only if no other process can be writing to
    /// it.
    ///
    /// # Errors
    /// [`FileError`].
    pub fn remove_temporaries(&self) -> Result<(), FileError> {
        for entry in self.entries()? {
            let tag = entry.name.strip_prefix(PREFIX).and_then(|name| name.strip_suffix(SUFFIX));
            if tag.is_some() && !entry.folder {
                self.remove(&entry.name)?;
            }
        }
        Ok(())
    }

    /// Syncs the folder's entries to disk, including changes by other processes.
    ///
    /// # Errors
    /// [`FileError::Unsynced`].
    pub fn sync_entries(&self) -> Result<(), FileError> {
        self.sync("", "settle")
    }

    /// Opens a file for appending, creating it if needed.
    ///
    /// # Errors
    /// [`FileError`].
    pub fn append(&self, name: &str) -> Result<AppendFile, FileError> {
        let path = self.path.join(check_entry_name(&self.path, name)?);
        step(&format!("append {name}: open"));
        let file = self.open_or_create_private(name, OpenOptions::new().append(true))?;
        self.sync(name, &format!("append {name}"))?;
        Ok(AppendFile { file, name: name.to_owned(), path })
    }

    /// Opens the plain file with this checked name, creating it for the owner only if needed.
    pub(super) fn open_or_create_private(
        &self,
        name: &str,
        options: &mut OpenOptions,
    ) -> Result<cap_std::fs::File, FileError> {
        options.create(true).mode(Mode::Private.bits());
        options.follow(FollowSymlinks::No).custom_flags(nonblock_flag());
        let failed = |source| self.io_error(name, "opened", source);
        // On macOS, a process that loses the race to create a file is told that it does not exist.
        let file = match self.dir.open_with(name, options) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
                self.dir.open_with(name, options)
            }
            opened => opened,
        };
        let file = file.map_err(failed)?;
        if !file.metadata().map_err(failed)?.is_file() {
            let path = self.path.join(name);
            return Err(FileError::Unsupported { path, what: "not a plain file" });
        }
        Ok(file)
    }

    pub(super) fn create_subfolder(&self, name: &str) -> Result<(), FileError> {
        step(&format!("directory {name}"));
        match self.dir.create_dir(name) {
            Ok(()) => self.sync(name, &format!("directory {name}")),
            Err(error) if error.kind() == std::io::ErrorKind::AlreadyExists => Ok(()),
            Err(source) => Err(self.io_error(name, "made", source)),
        }
    }

    /// The permissions of the plain file of this name; `None` if nothing is there.
    fn permissions(&self, name: &str) -> Result<Option<Permissions>, FileError> {
        let path = self.path.join(check_entry_name(&self.path, name)?);
        match self.dir.symlink_metadata(name) {
            Ok(found) => match unsupported_file_type(&found.file_type()) {
                Some(what) => Err(FileError::Unsupported { path, what }),
                None if found.is_dir() => Err(FileError::Unsupported { path, what: "a directory" }),
                None => Ok(Some(found.permissions())),
            },
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
            Err(source) => Err(self.io_error(name, "looked at", source)),
        }
    }

    fn check_contents(
        &self,
        name: &str,
        limit: u64,
        expect: ContentCheck<'_>,
    ) -> Result<(), FileError> {
        let changed = || FileError::Changed { path: self.path.join(name) };
        match self.read(name, limit) {
            Ok(bytes) if expect(&bytes) => Ok(()),
            Ok(_) | Err(FileError::TooLarge { .. }) => Err(changed()),
            Err(error) if error.is_absent() => Err(changed()),
            Err(error) => Err(error),
        }
    }

    fn rename(&self, temporary: TempFileGuard<'_>, name: &str) -> Result<(), FileError> {
        step(&format!("replace {name}: rename"));
        self.dir
            .rename(&temporary.name, &self.dir, name)
            .map_err(|source| self.io_error(name, "replaced", source))?;
        temporary.disarm();
        self.sync(name, &format!("replace {name}"))
    }

    /// Writes and syncs a temporary file, which is removed on drop unless it is renamed.
    fn write_temporary(
        &self,
        name: &str,
        bytes: &[u8],
        mode: Mode,
        kept: Option<Permissions>,
    ) -> Result<TempFileGuard<'_>, FileError> {
        check_entry_name(&self.path, name)?;
        let failed = |source| self.io_error(name, "written", source);
        let tag = if self.tag.is_empty() {
            let mut random = [0_u8; 8];
            getrandom::fill(&mut random).map_err(|error| failed(std::io::Error::other(error)))?;
            random.iter().map(|byte| format!("{byte:02x}")).collect()
        } else {
            self.tag.clone()
        };
        let temporary = temporary_name(&tag);
        step(&format!("write {name}: open"));
        let mut options = OpenOptions::new();
        options.write(true).create_new(true).mode(mode.bits());
        let mut file = self.dir.open_with(&temporary, &options).map_err(failed)?;
        // From here on, the guard removes the file on any error, such as a full disk.
        let temporary = TempFileGuard { folder: self, name: temporary };
        step(&format!("write {name}: write"));
        file.write_all(bytes).map_err(failed)?;
        if let Some(kept) = kept {
            file.set_permissions(kept).map_err(failed)?;
        }
        step(&format!("write {name}: sync"));
        file.sync_all().map_err(failed)?;
        Ok(temporary)
    }

    /// Makes the entries durable after a change of `name`.
    pub(super) fn sync(&self, name: &str, what: &str) -> Result<(), FileError> {
        step(&format!("{what}: sync directory"));
        let synced = self.dir.open(".").and_then(|folder| folder.sync_all());
        synced.map_err(|source| FileError::Unsynced { path: self.path.join(name), source })?;
        step(&format!("{what}: done"));
        Ok(())
    }

    pub(super) fn io_error(
        &self,
        name: &str,
        verb: &'static str,
        source: std::io::Error,
    ) -> FileError {
        FileError::System { path: self.path.join(name), verb, source }
    }
}

const PREFIX: &str = ".countersign-";
const SUFFIX: &str = ".tmp";

fn temporary_name(tag: &str) -> String {
    format!("{PREFIX}{tag}{SUFFIX}")
}

/// A temporary file, removed on drop.
struct TempFileGuard<'a> {
    folder: &'a Folder,
    name: String,
}

impl TempFileGuard<'_> {
    /// Disarms the guard after the file has been renamed.
    fn disarm(mut self) {
        self.name.clear();
    }
}

impl Drop for TempFileGuard<'_> {
    fn drop(&mut self) {
        if !self.name.is_empty() {
            // Best effort: leftovers are never read, and the original error is more useful.
            let _leftover_is_harmless = self.folder.dir.remove_file(&self.name);
        }
    }
}

/// An append-only file.
#[derive(Debug)]
pub struct AppendFile {
    file: cap_std::fs::File,
    name: String,
    path: std::path::PathBuf,
}

impl AppendFile {
    /// Appends bytes and syncs them, along with any earlier unsynced writes.
    ///
    /// # Errors
    /// [`FileError::System`]; a part of the bytes may have been written then.
    pub fn push(&mut self, bytes: &[u8]) -> Result<(), FileError> {
        self.push_unsynced(bytes)?;
        step(&format!("append {}: sync", self.name));
        self.file.sync_data().map_err(|source| self.io_error(source))?;
        step(&format!("append {}: done", self.name));
        Ok(())
    }

    /// Appends bytes without syncing. They become durable with the next [`AppendFile::push`].
    ///
    /// # Errors
    /// As [`AppendFile::push`].
    pub fn push_unsynced(&mut self, bytes: &[u8]) -> Result<(), FileError> {
        step(&format!("append {}: write", self.name));
        self.file.write_all(bytes).map_err(|source| self.io_error(source))
    }

    fn io_error(&self, source: std::io::Error) -> FileError {
        FileError::System { path: self.path.clone(), verb: "written", source }
    }
}
