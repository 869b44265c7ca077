//! The files of a repository as a module sees them, wherever they are stored.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use countersign_manifest::kustomization::is_within;
use countersign_project::config::TargetPath;
use countersign_project::files::{self, ResolvedFile, join_path};

use super::code::PathPattern;
use super::error::SourceError;

/// Where the files of a repository are: in a work tree, or in a Git tree. All paths are relative to
/// its top.
pub trait Storage {
    /// Whether the files that Git ignores are there too.
    const HAS_IGNORED_FILES: bool;

    /// Whether this very path is a file or symlink that Git does not ignore.
    fn is_listed(&self, path: &str) -> bool;

    /// The paths at any depth of a folder that Git does not ignore.
    fn listed_in(&self, folder: &str) -> impl Iterator<Item = &String>;

    /// The symlinks to folders, with their destinations.
    fn folder_links(&self) -> &BTreeMap<String, String>;

    /// The path without symlinks, if it exists and is in the repository.
    fn resolve(&self, path: &str) -> Option<String>;

    /// Whether a path leads to a file or folder.
    fn exists(&self, path: &str) -> bool;

    /// Whether a path leads to where this storage cannot look, such as a submodule of a Git tree.
    fn is_elsewhere(&self, _path: &str) -> bool {
        false
    }

    /// The sorted names of a folder's entries; none if it cannot be listed.
    fn entry_names(&self, folder: &str) -> Vec<String>;

    /// Announces the next reads, which have up to `limit` bytes in total.
    fn prefetch(&mut self, _paths: &[&String], _limit: u64) {}

    /// Reads a file of up to `limit` bytes; `None` if there is no such file.
    ///
    /// # Errors
    /// [`SourceError`], also for a symlink that leaves the repository.
    fn read(&mut self, path: &str, limit: u64) -> Result<Option<ResolvedFile>, SourceError>;
}

/// A repository's files, and those of them that have been read for a module.
#[derive(Debug)]
pub struct Checkout<S> {
    /// Where the files are.
    pub storage: S,
    /// The project's path, ending in `/` unless it is empty.
    prefix: String,
    /// For a sandbox, the only unlisted paths that may be read: those that the configuration names.
    pub allowed: Option<Vec<String>>,
    /// The state folder with the keys, if it is in the work tree.
    pub keys: Option<String>,
    remaining_bytes: u64,
    /// The files that the plan binds.
    pub files: BTreeMap<String, ResolvedFile>,
}

/// Whether a path belongs to a local state.
pub fn is_state(path: &str) -> bool {
    let ends = [".tfstate", ".tfstate.backup", ".tfstate.d", ".tfstate.lock.info"];
    path.split('/').any(|part| ends.iter().any(|end| part.ends_with(end)))
}

/// Whether a path is in the working files of Git, the program or Terragrunt.
pub fn is_tool_data(path: &str) -> bool {
    files::is_git_internal(Path::new(path))
        || path.split('/').any(|part| matches!(part, ".terraform" | ".terragrunt-cache"))
}

impl<S: Storage> Checkout<S> {
    /// `prefix` is the project's folder, and `max_bytes` limits the total size of the bound files.
    pub fn new(storage: S, prefix: &str, max_bytes: u64) -> Self {
        Self {
            storage,
            prefix: prefix.to_owned(),
            allowed: None,
            keys: None,
            remaining_bytes: max_bytes,
            files: BTreeMap::new(),
        }
    }

    /// Converts a path of the configuration.
    pub fn project_path(&self, path: &TargetPath) -> String {
        match path.is_project() {
            true => self.prefix.trim_end_matches('/').to_owned(),
            false => format!("{}{path}", self.prefix),
        }
    }

    /// Whether the program never sees a path. Plans are hidden because they would change themselves.
    pub fn is_hidden(&self, path: &str) -> bool {
        is_tool_data(path)
            || self.keys.as_ref().is_some_and(|keys| is_within(path, keys))
            || path.strip_prefix(&self.prefix).is_some_and(|path| is_within(path, "plans"))
    }

    /// Whether a path is one of Countersign's own settings.
    pub fn is_project_file(&self, path: &str) -> bool {
        path.strip_prefix(&self.prefix).is_some_and(|path| {
            matches!(path, "countersign.toml" | "trust.json") || is_within(path, "policies")
        })
    }

    /// Whether Git knows this very path, or something in this folder.
    pub fn is_known(&self, path: &str) -> bool {
        self.storage.is_listed(path) || self.storage.listed_in(path).next().is_some()
    }

    /// Like [`Checkout::is_known`], but follows symlinks.
    pub fn is_in_git(&self, path: &str) -> bool {
        self.storage.resolve(path).is_some_and(|real| self.is_known(&real))
    }

    /// Whether the module may see a path.
    pub fn may_read(&self, path: &str) -> bool {
        let allowed = self.allowed.as_ref();
        !self.is_hidden(path)
            && (allowed.is_none_or(|all| all.iter().any(|one| is_within(path, one)))
                || self.storage.is_listed(path))
    }

    /// A path, and the other paths that lead to it through a symlinked folder.
    pub fn aliases(&self, path: &str) -> Vec<String> {
        let linked = self.storage.folder_links().iter().filter(|(_, to)| is_within(path, to));
        let others = linked.filter_map(|(link, to)| {
            Some(join_path(link, path.strip_prefix(to.as_str())?.trim_start_matches('/')))
        });
        std::iter::once(path.to_owned()).chain(others).collect()
    }

    /// The entries of a folder, also those that Git ignores.
    pub fn list(&self, folder: &str) -> Vec<String> {
        let names = self.storage.entry_names(folder);
        names.iter().map(|name| join_path(folder, name)).collect()
    }

    /// The known files that match.
    pub fn matching(&self, pattern: &PathPattern) -> Vec<String> {
        let own = self.storage.is_listed(&pattern.base).then_some(&pattern.base);
        let direct = own.into_iter().chain(self.storage.listed_in(&pattern.base));
        let links =
            self.storage.folder_links().iter().filter(|(link, _)| pattern.may_match_in(link));
        let linked =
            links.flat_map(|(_, to)| self.storage.listed_in(to)).flat_map(|one| self.aliases(one));
        direct.cloned().chain(linked).filter(|path| pattern.matches(path)).collect()
    }

    /// Binds several files, which a Git tree reads at once.
    pub(super) fn bind_all(&mut self, paths: &BTreeSet<String>) -> Result<(), SourceError> {
        let is_new = |path: &&String| !self.files.contains_key(*path) && !self.is_hidden(path);
        let new: Vec<&String> = paths.iter().filter(is_new).collect();
        self.storage.prefetch(&new, self.remaining_bytes);
        for path in new {
            self.bind(path)?;
        }
        Ok(())
    }

    /// Reads a file and adds it to those that the plan binds; `None` if the module cannot see it.
    ///
    /// # Errors
    /// [`SourceError`].
    pub fn bind(&mut self, path: &str) -> Result<Option<&ResolvedFile>, SourceError> {
        if !self.files.contains_key(path)
            && !self.is_hidden(path)
            && let Some(file) = self.storage.read(path, self.remaining_bytes)?
            && self.may_read(&file.resolved_path.to_string_lossy())
        {
            let size = u64::try_from(file.bytes.len()).unwrap_or(u64::MAX);
            self.remaining_bytes = self.remaining_bytes.saturating_sub(size);
            self.files.insert(path.to_owned(), file);
        }
        Ok(self.files.get(path))
    }
}
