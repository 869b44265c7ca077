//! The unparsed files of a target's folder at one point in time. Only regular files are read, and
//! symlinks are not followed.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::ObserveError;
use crate::config::{DirectoryTarget, Limits};
use crate::document::effect::FileChange;
use crate::error_chain;
use crate::files::{self, FileError, Folder, FoundKind};
use crate::manifest::{object, parallel, secret_files};
use crate::targets::directory::model::is_read;

/// Files per batch when reading in parallel.
const TOGETHER: usize = 64;

/// The relevant files of a folder, by path.
#[derive(Clone, Debug, Default)]
pub(super) struct Snapshot {
    /// Files with the name of a manifest.
    pub(super) manifests: BTreeMap<String, Vec<u8>>,
    /// Files that tell Kustomize how to build the folder.
    pub(super) kustomizations: BTreeMap<String, Vec<u8>>,
    /// Unreadable entries and symlinks.
    pub(super) closed: Vec<Closed>,
}

/// An entry whose contents were not read.
#[derive(Clone, Debug)]
pub(super) struct Closed {
    pub(super) path: String,
    /// Why.
    pub(super) cause: String,
    /// Its name and link target, for searching; `None` if it could contain anything.
    pub(super) known: Option<String>,
}

/// A batch of file names from one folder.
struct Names {
    folder: String,
    names: Vec<String>,
}

impl Snapshot {
    /// Reads the folder. A `planned` file is read as its `before` text if it matches that apart
    /// from line endings or, with `written`, if it matches `after`. Other files are read as is.
    pub(super) fn take(
        project: &Path,
        target: &DirectoryTarget,
        limits: &Limits,
        (planned, written): (&[FileChange], bool),
    ) -> Result<Self, ObserveError> {
        let root = match files::open_folder(project)?.folder(target.path.as_str()) {
            // Git removes a folder along with its last file.
            Err(error) if error.is_absent() && planned.iter().any(|file| file.after.is_none()) => {
                let mut snapshot = Self::default();
                snapshot.undo(planned, written);
                return Ok(snapshot);
            }
            root => root?,
        };
        let mut walk = Walk { target, limits, groups: Vec::new(), closed: Vec::new() };
        walk.folder(&root, "", 0)?;
        let Walk { groups, closed, .. } = walk;
        let mut snapshot = Self { closed, ..Self::default() };
        snapshot.read(&root, &groups, limits)?;
        snapshot.undo(planned, written);
        Ok(snapshot)
    }

    /// Resets edited files to their old contents, regardless of their current ones.
    pub(super) fn without(mut self, edits: &[FileChange], target: &DirectoryTarget) -> Self {
        for FileChange { path, before, .. } in edits {
            self.manifests.remove(path);
            self.kustomizations.remove(path);
            let name = path.rsplit('/').next().unwrap_or_default();
            if let Some(before) = before
                && is_read(name)
                && target.holds(path, false)
            {
                self.put(path.clone(), before.clone().into_bytes());
            }
        }
        self
    }

    fn read(
        &mut self,
        root: &Folder,
        groups: &[Names],
        limits: &Limits,
    ) -> Result<(), ObserveError> {
        let most = limits.max_tree_bytes;
        let total = AtomicUsize::new(0);
        let read = parallel::each(groups, |Names { folder, names }| {
            let opened = root.folder(folder);
            let one = |name: &String| {
                let left = most.saturating_sub(total.load(Ordering::Relaxed));
                let opened = opened.as_ref().map_err(causes_of)?;
                let bytes = match opened.read(name, u64::try_from(left).unwrap_or(u64::MAX)) {
                    Ok(bytes) => bytes,
                    Err(FileError::TooLarge { .. }) => {
                        total.store(usize::MAX, Ordering::Relaxed);
                        Vec::new()
                    }
                    Err(error) if error.is_absent() => return Ok(None),
                    Err(error) => return Err(causes_of(&error)),
                };
                let sum = |total: usize| Some(total.saturating_add(bytes.len()));
                _ = total.fetch_update(Ordering::Relaxed, Ordering::Relaxed, sum);
                Ok(Some(bytes))
            };
            names.iter().map(one).collect::<Vec<Result<Option<Vec<u8>>, String>>>()
        });
        if total.into_inner() > most {
            return Err(ObserveError::TooLarge { most });
        }
        for (Names { folder, names }, results) in groups.iter().zip(read) {
            for (name, result) in names.iter().zip(results) {
                let path = joined(folder, name);
                match result {
                    Ok(None) => {}
                    Ok(Some(bytes)) => self.put(path, bytes),
                    Err(cause) => self.closed.push(Closed { path, cause, known: None }),
                }
            }
        }
        Ok(())
    }

    fn put(&mut self, path: String, bytes: Vec<u8>) {
        let (_, name) = path.rsplit_once('/').unwrap_or(("", &path));
        let files = match object::is_kustomization_name(name) {
            true => &mut self.kustomizations,
            false => &mut self.manifests,
        };
        files.insert(path, bytes);
    }

    fn undo(&mut self, planned: &[FileChange], written: bool) {
        for change @ FileChange { path, before, after: _ } in planned {
            let live = self.manifests.get(path).or_else(|| self.kustomizations.get(path));
            if !secret_files::is_expected(change, live.map(Vec::as_slice), written) {
                continue;
            }
            self.manifests.remove(path);
            self.kustomizations.remove(path);
            if let Some(before) = before {
                self.put(path.clone(), before.clone().into_bytes());
            }
        }
    }
}

fn causes_of(error: &FileError) -> String {
    // The path is reported separately.
    let of = error_chain::of(error);
    of.into_iter().next_back().unwrap_or_else(|| error.to_string())
}

fn joined(folder: &str, name: &str) -> String {
    if folder.is_empty() { name.to_owned() } else { format!("{folder}/{name}") }
}

/// Finds the files without reading them.
struct Walk<'w> {
    target: &'w DirectoryTarget,
    limits: &'w Limits,
    groups: Vec<Names>,
    closed: Vec<Closed>,
}

impl Walk<'_> {
    fn folder(&mut self, folder: &Folder, path: &str, depth: usize) -> Result<(), ObserveError> {
        if depth > self.limits.max_depth {
            return Err(ObserveError::Depth { path: path.to_owned(), most: self.limits.max_depth });
        }
        let found = match folder.everything() {
            Ok(found) => found,
            Err(error) if depth == 0 => return Err(error.into()),
            Err(error) => {
                self.closed(path.to_owned(), &error);
                return Ok(());
            }
        };
        let mut names = Vec::new();
        for entry in found {
            let inner = joined(path, &entry.name);
            if !self.target.holds(&inner, entry.kind == FoundKind::Folder) {
                continue;
            }
            match entry.kind {
                FoundKind::File if is_read(&entry.name) => names.push(entry.name),
                FoundKind::File => {}
                FoundKind::Folder => match folder.folder(&entry.name) {
                    Ok(opened) => self.folder(&opened, &inner, depth + 1)?,
                    Err(error) => self.closed(inner, &error),
                },
                FoundKind::Symlink => {
                    let to = folder.link_text(&entry.name).unwrap_or_default();
                    let cause = "a symlink, which is not followed".to_owned();
                    let known = Some(format!("{} {to}", entry.name));
                    self.closed.push(Closed { path: inner, cause, known });
                }
                FoundKind::Other if is_read(&entry.name) => {
                    let cause = "no plain file".to_owned();
                    self.closed.push(Closed { path: inner, cause, known: Some(entry.name) });
                }
                FoundKind::Other => {}
            }
        }
        let groups = names.chunks(TOGETHER);
        let group = |names: &[String]| Names { folder: path.to_owned(), names: names.to_vec() };
        self.groups.extend(groups.map(group));
        Ok(())
    }

    fn closed(&mut self, path: String, error: &FileError) {
        if !error.is_absent() {
            self.closed.push(Closed { path, cause: causes_of(error), known: None });
        }
    }
}
