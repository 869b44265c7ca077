//! Copies the work tree for the program, with its layout, modes and times, and brings back the files
//! that an apply writes. Ignored files that the module does not refer to can be huge, so they are
//! linked instead. A sandbox does not get them at all.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, Metadata};
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};

use countersign_manifest::kustomization::{is_within, resolve, split};
use countersign_project::files::{self, FileError};
use countersign_render::modules::{is_state, is_tool_data};
use countersign_target::values::join_path;

use super::checkout::Sources;
use super::error::{ModuleRefusal, ObserveError};

/// A copy of the work tree.
#[derive(Debug)]
pub(crate) struct TreeCopy {
    from: PathBuf,
    to: PathBuf,
    /// When the copy was begun, by the clock of the file system.
    made_at: std::time::SystemTime,
    /// The ignored files and folders that were linked or left out.
    pub(super) not_copied: BTreeSet<String>,
}

/// The size, mode and modification time of each file in a copy.
#[derive(Debug, Default)]
pub(crate) struct Snapshot(BTreeMap<String, (u64, u32, i64, i64)>);

fn copy_error(path: &Path) -> impl Fn(io::Error) -> FileError {
    move |source| FileError::System { path: path.to_owned(), verb: "copied", source }
}

impl TreeCopy {
    /// Copies the work tree. `also` has further paths that the module turned out to use.
    pub(super) fn create(
        sources: &Sources,
        also: &BTreeSet<String>,
        to: PathBuf,
    ) -> Result<Self, ObserveError> {
        let made_at = fs::create_dir_all(&to)
            .and_then(|()| fs::metadata(&to)?.modified())
            .map_err(copy_error(&to))?;
        let mut copy = Self {
            made_at,
            from: sources.checkout.storage.top.clone(),
            to,
            not_copied: BTreeSet::new(),
        };
        copy.add_folder("", sources, also)?;
        for (path, file) in &sources.checkout.files {
            let copied = fs::read(copy.to.join(path)).map_err(copy_error(Path::new(path)))?;
            if copied != sources.checkout.storage.bytes_on_disk(file) {
                return Err(FileError::Changed { path: path.into() }.into());
            }
        }
        if sources.checkout.storage.repository.is_some() {
            // An empty repository, so that `git rev-parse --show-toplevel` finds the top.
            let git = copy.to.join(".git");
            fs::create_dir_all(git.join("objects"))
                .and_then(|()| fs::create_dir(git.join("refs")))
                .and_then(|()| fs::write(git.join("HEAD"), "ref: refs/heads/main\n"))
                .map_err(copy_error(&git))?;
        }
        Ok(copy)
    }

    fn add_folder(
        &mut self,
        folder: &str,
        sources: &Sources,
        also: &BTreeSet<String>,
    ) -> Result<(), ObserveError> {
        let (checkout, original) = (&sources.checkout, self.from.join(folder));
        create_folder(&original, &self.to.join(folder)).map_err(copy_error(&original))?;
        for entry in fs::read_dir(&original).map_err(copy_error(&original))? {
            let entry = entry.map_err(copy_error(&original))?;
            let path = join_path(folder, &entry.file_name().to_string_lossy());
            // `init` would try to migrate the module's own state, which stays where it is.
            let is_own_state =
                folder == sources.root && split(&path).1.starts_with("terraform.tfstate");
            if checkout.is_hidden(&path) || is_own_state || path.ends_with("errored.tfstate") {
                continue;
            }
            let (from, to) = (entry.path(), self.to.join(folder).join(entry.file_name()));
            let found = entry.metadata().map_err(copy_error(&from))?;
            let is_wanted = checkout.is_known(&path)
                || also.iter().any(|one| is_within(&path, one) || is_within(one, &path))
                || is_used(&path, found.is_dir(), sources)
                || (is_state(&path) && checkout.may_read(&path));
            if is_wanted && found.is_dir() {
                self.add_folder(&path, sources, also)?;
            } else if !checkout.may_read(&path) {
                if is_wanted && sources.may_bind(&path) {
                    return Err(ModuleRefusal::NotCommitted(path).into());
                }
                self.not_copied.insert(path);
            } else if found.is_symlink() {
                self.copy_link(&from, &to, folder).map_err(copy_error(&from))?;
            } else if is_wanted && found.is_file() {
                copy_file(&from, &to, &found).map_err(copy_error(&from))?;
            } else {
                symlink(&from, &to).map_err(copy_error(&from))?;
                self.not_copied.insert(path);
            }
        }
        Ok(())
    }

    /// Copies a symlink. A relative one that leaves the repository keeps its destination.
    fn copy_link(&self, from: &Path, to: &Path, folder: &str) -> io::Result<()> {
        let destination = fs::read_link(from)?;
        match resolve(folder, &destination.to_string_lossy()) {
            Some(_) => symlink(destination, to),
            None => symlink(self.from.join(folder).join(destination), to),
        }
    }

    pub(crate) fn snapshot(&self) -> Result<Snapshot, FileError> {
        let mut found = BTreeMap::new();
        for_each_file(&self.to, "", &mut |path, metadata| {
            if (metadata.is_file() || metadata.is_symlink()) && !path.ends_with("errored.tfstate") {
                let version =
                    (metadata.len(), metadata.mode(), metadata.mtime(), metadata.mtime_nsec());
                found.insert(path.to_owned(), version);
            }
            Ok(())
        })?;
        Ok(Snapshot(found))
    }

    /// Repeats in the work tree what happened to the copy's files since `before`.
    pub(crate) fn write_back(&self, Snapshot(before): &Snapshot) -> Result<(), FileError> {
        let Snapshot(now) = self.snapshot()?;
        let written = now
            .iter()
            .filter(|(path, version)| before.get(*path) != Some(version))
            .map(|(path, _)| path);
        let removed = before.keys().filter(|path| !now.contains_key(*path));
        // One failure must not lose the other files.
        let results: Vec<_> =
            removed.chain(written).map(|path| self.write_back_file(path)).collect();
        results.into_iter().collect()
    }

    fn write_back_file(&self, path: &str) -> Result<(), FileError> {
        let (from, to) = (self.to.join(path), self.from.join(path));
        let is_newer = fs::symlink_metadata(&to)
            .and_then(|one| one.modified())
            .is_ok_and(|time| time > self.made_at);
        if is_newer && !self.not_copied.iter().any(|linked| is_within(path, linked)) {
            return Err(FileError::Changed { path: to });
        }
        files::open_folder(&self.from)?.ensure_folder(split(path).0)?;
        let done = match fs::symlink_metadata(&from) {
            Ok(found) if found.is_file() => {
                remove(&to).and_then(|()| copy_file(&from, &to, &found))
            }
            Ok(found) if found.is_symlink() => {
                remove(&to).and_then(|()| symlink(fs::read_link(&from)?, &to))
            }
            // A folder that was only linked is kept.
            Ok(_) | Err(_) if to.is_dir() && !to.is_symlink() => Ok(()),
            Ok(_) | Err(_) => remove(&to),
        };
        done.map_err(|source| FileError::System { path: to, verb: "written", source })
    }
}

/// Whether the module refers to an ignored file, or to something in an ignored folder.
fn is_used(path: &str, is_folder: bool, sources: &Sources) -> bool {
    let references = &sources.references;
    // A path of which parts are unknown is no reason to copy every ignored file that fits it.
    let named = references.named.iter().chain(&references.written).filter(|one| one.is_exact());
    let mut patterns = references.read.iter().chain(named);
    sources.is_loaded(path)
        || patterns.any(|one| if is_folder { one.may_match_in(path) } else { one.matches(path) })
        || sources.checkout.files.values().any(|file| file.resolved_path.starts_with(path))
}

fn create_folder(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    fs::set_permissions(to, fs::Permissions::from_mode(fs::metadata(from)?.mode() | 0o700))
}

fn copy_file(from: &Path, to: &Path, found: &Metadata) -> io::Result<()> {
    fs::copy(from, to)?;
    fs::File::open(to)?.set_modified(found.modified()?)
}

fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// Visits the files and symlinks at or below `path` in order, except the tools' working files.
pub(super) fn for_each_file(
    top: &Path,
    path: &str,
    each: &mut dyn FnMut(&str, &Metadata) -> Result<(), FileError>,
) -> Result<(), FileError> {
    let whole = if path.is_empty() { top.to_owned() } else { top.join(path) };
    let found = fs::symlink_metadata(&whole);
    let found =
        found.map_err(|source| FileError::System { path: whole.clone(), verb: "read", source })?;
    if !found.is_dir() {
        return each(path, &found);
    }
    let mut names = files::list_entry_names(&whole)?.into_iter().filter(|one| !is_tool_data(one));
    names.try_for_each(|name| for_each_file(top, &join_path(path, &name), each))
}
