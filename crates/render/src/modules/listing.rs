//! The entries of a Git tree, with paths resolved as the file system would in a checkout of it.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;

use countersign_core::collect::CollectMap as _;
use countersign_manifest::kustomization::split;
use countersign_project::files::join_path;
use countersign_project::git::{EntryKind, GitError, ObjectId, Repository};

/// Linux follows as many symlinks for one path.
const MAX_SYMLINKS: usize = 40;
/// The limit on the total size of a tree's symlinks.
const MAX_LINK_BYTES: u64 = 64 << 20;
/// Every module of a change asks about the same few trees.
const KEPT_LISTINGS: usize = 4;

thread_local! {
    /// An id stands for its contents, so an entry is never outdated.
    static RECENT: RefCell<VecDeque<Rc<Listing>>> = RefCell::default();
}

/// What a tree has at a path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Node {
    File { id: ObjectId, executable: bool },
    Symlink { id: ObjectId, destination: String },
    Submodule,
    Folder,
}

/// Where a path leads.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Destination {
    /// A file or folder, by its path without symlinks.
    Found(String),
    Missing,
    /// A submodule or something in it. The tree does not have its files.
    Submodule,
    /// Out of the repository, or round in a cycle of symlinks.
    Outside,
}

/// The files, symlinks and submodules of a tree.
#[derive(Debug)]
pub(super) struct Listing {
    id: ObjectId,
    entries: BTreeMap<String, Node>,
    /// The symlinks to folders, with their destinations.
    pub(super) folder_links: BTreeMap<String, String>,
}

impl Listing {
    /// Lists a tree or commit, unless that was done just before.
    pub(super) fn of(repository: &Repository, id: &ObjectId) -> Result<Rc<Self>, GitError> {
        let mut recent = RECENT.with_borrow(Clone::clone);
        let position = recent.iter().position(|listing| listing.id == *id);
        let listing = match position.and_then(|position| recent.remove(position)) {
            Some(listing) => listing,
            None => Rc::new(Self::read(repository, id, recent.front().map(Rc::as_ref))?),
        };
        recent.push_front(Rc::clone(&listing));
        recent.truncate(KEPT_LISTINGS);
        RECENT.set(recent);
        Ok(listing)
    }

    /// Symlinks that `previous` has too are not read again.
    fn read(
        repository: &Repository,
        id: &ObjectId,
        previous: Option<&Self>,
    ) -> Result<Self, GitError> {
        let (mut entries, mut unread_links) = (Vec::new(), Vec::new());
        for entry in repository.tree(id, None)? {
            let node = match entry.kind {
                EntryKind::File => Node::File { id: entry.id, executable: false },
                EntryKind::Executable => Node::File { id: entry.id, executable: true },
                EntryKind::Submodule => Node::Submodule,
                EntryKind::Symlink => match previous.and_then(|tree| tree.node(&entry.path)) {
                    Some(link @ Node::Symlink { id, .. }) if *id == entry.id => link.clone(),
                    Some(_) | None => {
                        unread_links.push(entry);
                        continue;
                    }
                },
            };
            entries.push((entry.path, node));
        }
        let ids: Vec<ObjectId> = unread_links.iter().map(|link| link.id.clone()).collect();
        for (link, bytes) in unread_links.into_iter().zip(repository.blobs(&ids, MAX_LINK_BYTES)?) {
            let bytes = bytes.ok_or_else(|| missing_blob(&link.path))?;
            let destination = String::from_utf8_lossy(&bytes).into_owned();
            entries.push((link.path, Node::Symlink { id: link.id, destination }));
        }
        let entries = entries.into_iter().collect_map();
        let listing = Self { id: id.clone(), entries, folder_links: BTreeMap::new() };
        Ok(Self { folder_links: listing.find_folder_links(), ..listing })
    }

    fn find_folder_links(&self) -> BTreeMap<String, String> {
        let mut links = BTreeMap::new();
        for (path, node) in &self.entries {
            if matches!(node, Node::Symlink { .. })
                && let Destination::Found(real) = self.follow(path, |_| {})
                && self.node(&real) == Some(&Node::Folder)
            {
                links.insert(path.clone(), real);
            }
        }
        links
    }

    /// What is at this very path. Follows no symlink.
    pub(super) fn node(&self, path: &str) -> Option<&Node> {
        let is_folder = || path.is_empty() || self.paths_in(path).next().is_some();
        self.entries.get(path).or_else(|| is_folder().then_some(&Node::Folder))
    }

    /// The files, symlinks and submodules at any depth of a folder.
    pub(super) fn paths_in(&self, folder: &str) -> impl Iterator<Item = &String> + use<'_> {
        let prefix = join_path(folder, "");
        let paths = self.entries.range(prefix.clone()..).map(|(path, _)| path);
        paths.take_while(move |path| path.starts_with(&prefix))
    }

    /// The sorted names of a folder's entries.
    pub(super) fn names_in(&self, folder: &str) -> Vec<&str> {
        let prefix = join_path(folder, "");
        let (mut names, mut from) = (Vec::new(), prefix.clone());
        while let Some((path, _)) = self.entries.range(from..).next()
            && let Some(rest) = path.strip_prefix(&prefix)
        {
            let (name, next) = match rest.split_once('/') {
                // `0` follows `/`, so this skips all that is in the subfolder.
                Some((subfolder, _)) => (subfolder, '0'),
                None => (rest, '\0'),
            };
            names.push(name);
            from = format!("{prefix}{name}{next}");
        }
        names.sort_unstable();
        names
    }

    /// Resolves the symlinks in a path. `visit` gets each path that the answer depends on.
    pub(super) fn follow(&self, path: &str, mut visit: impl FnMut(&str)) -> Destination {
        let mut pending: Vec<&str> = path.rsplit('/').collect();
        let (mut real, mut followed) = (String::new(), 0);
        while let Some(name) = pending.pop() {
            match name {
                "" | "." => continue,
                ".." if real.is_empty() => return Destination::Outside,
                ".." => {
                    real = split(&real).0.to_owned();
                    continue;
                }
                _ => {}
            }
            let next = join_path(&real, name);
            visit(&next);
            match self.node(&next) {
                None => return Destination::Missing,
                Some(Node::Submodule) => return Destination::Submodule,
                Some(Node::File { .. }) if !pending.is_empty() => return Destination::Missing,
                Some(Node::File { .. } | Node::Folder) => real = next,
                Some(Node::Symlink { destination, .. }) => {
                    followed += 1;
                    if followed > MAX_SYMLINKS || destination.starts_with('/') {
                        return Destination::Outside;
                    }
                    pending.extend(destination.rsplit('/'));
                }
            }
        }
        Destination::Found(real)
    }
}

/// The error for a file that a tree lists, and whose contents the repository lacks.
pub(super) fn missing_blob(path: &str) -> GitError {
    GitError::UnexpectedOutput(format!("git cat-file for {path:?}"))
}
