//! The private working directory, which holds copies of the plan's source files and everything the
//! program writes. Its path is the same on every run, because modules can embed it in values.

use std::path::{Path, PathBuf};

use crate::files::{
    FileError, FileLock, Mode, Scratch, open_folder, open_or_create_private_folder,
};

/// The file that the program writes when it cannot save the state.
const ERRORED_STATE: &str = "errored.tfstate";
/// The limit on concurrent runs for one target.
const MAX_CONCURRENT_RUNS: usize = 64;

/// A locked working directory that is deleted on drop.
#[derive(Debug)]
pub struct WorkDir {
    files: Scratch,
    /// The module's folder within the copied tree.
    module: String,
    errored: PathBuf,
    /// Whether untrusted code can write here, in which case no state file is preserved.
    sandboxed: bool,
    _hold: FileLock,
}

impl WorkDir {
    /// Creates a target's working directory under `private`, clearing leftovers from a killed run.
    /// `module` is the module's path in the repository.
    ///
    /// # Errors
    /// [`FileError`].
    pub fn create(
        private: &Path,
        target: &str,
        module: &str,
        sandboxed: bool,
    ) -> Result<Self, FileError> {
        let folder = open_or_create_private_folder(private)?;
        for number in 1..=MAX_CONCURRENT_RUNS {
            let name = if number == 1 { target.to_owned() } else { format!("{target}-{number}") };
            let Some(hold) = folder.try_lock(&format!("{name}.lock"))? else { continue };
            let errored = private.join(format!("{target}.{ERRORED_STATE}"));
            let left = Scratch::create(private, &name)?;
            // This marker records whether the last run was sandboxed.
            let mark = format!("{name}.sandbox");
            let was_sandboxed = folder.kind(&mark)?.is_some();
            if !was_sandboxed {
                left.persist(&format!("tree/{module}/{ERRORED_STATE}"), &errored)?;
            }
            drop(left);
            match (was_sandboxed, sandboxed) {
                (false, true) => folder.create(&mark, b"", Mode::Private)?,
                (true, false) => folder.remove(&mark)?,
                (true, true) | (false, false) => {}
            }
            let (files, module) = (Scratch::create(private, &name)?, module.to_owned());
            return Ok(Self { files, module, errored, sandboxed, _hold: hold });
        }
        let what = "in use by too many runs";
        Err(FileError::Unsupported { path: private.join(target), what })
    }

    /// Writes a copy of a repository file.
    ///
    /// # Errors
    /// [`FileError`].
    pub fn copy(&self, path: &str, bytes: &[u8], executable: bool) -> Result<(), FileError> {
        let path = format!("tree/{path}");
        self.files.write(&path, bytes)?;
        if executable { self.files.make_executable(&path) } else { Ok(()) }
    }

    /// Writes a file into the module's folder.
    ///
    /// # Errors
    /// [`FileError`].
    pub fn write_module_file(&self, name: &str, text: &str) -> Result<(), FileError> {
        self.write(&format!("tree/{}", self.module), name, text)
    }

    /// Writes a file without following symlinks, which the program may have created.
    fn write(&self, folder: &str, name: &str, text: &str) -> Result<(), FileError> {
        let folder = open_folder(self.files.path())?.ensure_folder(folder)?;
        folder.replace(name, text.as_bytes(), Mode::Private)
    }

    /// Writes a file outside the copied tree and returns its path.
    ///
    /// # Errors
    /// [`FileError`].
    pub fn write_support_file(&self, name: &str, text: &str) -> Result<PathBuf, FileError> {
        let (folder, plain) = name.rsplit_once('/').unwrap_or(("", name));
        self.write(folder, plain, text)?;
        Ok(self.path(name))
    }

    /// Returns a path relative to the working directory's root.
    pub fn path(&self, name: &str) -> PathBuf {
        self.files.path().join(name)
    }

    /// The root of the copied tree.
    pub fn tree(&self) -> PathBuf {
        self.path("tree")
    }

    /// The module's folder, where the program runs.
    pub fn module_dir(&self) -> PathBuf {
        self.tree().join(&self.module)
    }

    /// Preserves `errored.tfstate` for the target's next run and returns whether there was one.
    pub fn preserve_errored_state(&self) -> bool {
        if self.sandboxed {
            return false;
        }
        let left = format!("tree/{}/{ERRORED_STATE}", self.module);
        self.files.persist(&left, &self.errored).unwrap_or_default()
    }

    /// The state file that an earlier run of this target could not save, if any.
    pub fn errored_state(&self) -> Option<&Path> {
        self.errored.is_file().then_some(self.errored.as_path())
    }

    /// Deletes the preserved state file once it has been pushed.
    ///
    /// # Errors
    /// [`FileError`].
    pub fn remove_errored_state(&self) -> Result<(), FileError> {
        let failed =
            |source| FileError::System { path: self.errored.clone(), verb: "removed", source };
        std::fs::remove_file(&self.errored).map_err(failed)
    }
}

impl Drop for WorkDir {
    fn drop(&mut self) {
        self.preserve_errored_state();
    }
}
