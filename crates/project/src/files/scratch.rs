//! Private temporary folders for disposable copies.

use std::path::{Component, Path, PathBuf};

use super::{FileError, open_folder, open_or_create_private_folder};

/// A private temporary folder, removed on drop.
#[derive(Debug)]
pub struct Scratch {
    path: PathBuf,
}

impl Scratch {
    /// Creates the folder `name` inside the owner-only `folder`, which is created if needed.
    ///
    /// # Errors
    /// [`FileError`].
    pub fn create(folder: &Path, name: &str) -> Result<Self, FileError> {
        open_or_create_private_folder(folder)?.ensure_private_folder(name)?;
        Ok(Self { path: folder.join(name) })
    }

    /// Creates a temporary folder inside this one.
    ///
    /// # Errors
    /// [`FileError`].
    pub fn subfolder(&self, name: &str) -> Result<Self, FileError> {
        let path = self.prepare_path(name)?;
        let failed = |source| FileError::System { path: path.clone(), verb: "made", source };
        std::fs::create_dir(&path).map_err(failed)?;
        Ok(Self { path })
    }

    /// The folder.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Copies a file in and preserves its modification time, which Git relies on for its index.
    ///
    /// # Errors
    /// [`FileError`].
    pub fn copy(&self, from: &Path, name: &str) -> Result<(), FileError> {
        let failed = |source| FileError::System { path: from.to_owned(), verb: "copied", source };
        let copied = || {
            let to = self.path.join(name);
            std::fs::copy(from, &to)?;
            let changed = std::fs::metadata(from)?.modified()?;
            std::fs::File::options().write(true).open(to)?.set_modified(changed)
        };
        copied().map_err(failed)
    }

    /// Creates a symlink at a relative path.
    ///
    /// # Errors
    /// [`FileError`], including for a path outside the folder.
    pub fn symlink(&self, path: &str, to: &str) -> Result<(), FileError> {
        let whole = self.prepare_path(path)?;
        let failed = |source| FileError::System { path: whole.clone(), verb: "linked", source };
        std::os::unix::fs::symlink(to, &whole).map_err(failed)
    }

    /// Writes a file at a relative path.
    ///
    /// # Errors
    /// [`FileError`], including for a path outside the folder.
    pub fn write(&self, path: &str, bytes: &[u8]) -> Result<(), FileError> {
        let whole = self.prepare_path(path)?;
        let failed = |source| FileError::System { path: whole.clone(), verb: "written", source };
        std::fs::write(&whole, bytes).map_err(failed)
    }

    /// Writes a file that is not there yet. Where the file system ignores case, as that of macOS does,
    /// this keeps `A.yaml` from silently replacing `a.yaml`.
    ///
    /// # Errors
    /// [`FileError`], including for a path outside the folder.
    pub fn write_new(&self, path: &str, bytes: &[u8]) -> Result<(), FileError> {
        if self.prepare_path(path)?.symlink_metadata().is_ok() {
            let what = "the same name as another file on this file system, which ignores case";
            return Err(FileError::Unsupported { path: path.into(), what });
        }
        self.write(path, bytes)
    }

    /// Makes a file executable.
    ///
    /// # Errors
    /// [`FileError`].
    pub fn make_executable(&self, path: &str) -> Result<(), FileError> {
        let whole = self.path.join(path);
        let failed =
            |source| FileError::System { path: whole.clone(), verb: "made executable", source };
        let mode = std::os::unix::fs::PermissionsExt::from_mode(0o700);
        std::fs::set_permissions(&whole, mode).map_err(failed)
    }

    /// Moves a file out to keep it, with owner-only permissions. Returns `false` if there is no
    /// such file. Does not follow symlinks.
    ///
    /// # Errors
    /// [`FileError`].
    pub fn persist(&self, path: &str, to: &Path) -> Result<bool, FileError> {
        let whole = self.path.join(path);
        let failed = |source| FileError::System { path: whole.clone(), verb: "moved", source };
        let (folder, name) = path.rsplit_once('/').unwrap_or(("", path));
        let folder = open_folder(&self.path).and_then(|top| top.folder(folder));
        if folder.and_then(|folder| folder.kind(name)).ok().flatten() != Some(false) {
            return Ok(false);
        }
        let private = std::os::unix::fs::PermissionsExt::from_mode(0o600);
        std::fs::set_permissions(&whole, private).map_err(failed)?;
        std::fs::rename(&whole, to).map_err(failed)?;
        Ok(true)
    }

    /// Resolves a relative path and creates its parent folders.
    fn prepare_path(&self, path: &str) -> Result<PathBuf, FileError> {
        let whole = self.path.join(path);
        if !Path::new(path).components().all(|part| matches!(part, Component::Normal(_))) {
            let what = "not a path beneath the directory that it is copied to";
            return Err(FileError::Unsupported { path: whole, what });
        }
        let above = whole.parent().unwrap_or(&self.path).to_owned();
        let failed = |source| FileError::System { path: above.clone(), verb: "made", source };
        std::fs::create_dir_all(&above).map_err(failed)?;
        Ok(whole)
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        // Best effort: any leftovers are only copies.
        let _left = std::fs::remove_dir_all(&self.path);
    }
}
