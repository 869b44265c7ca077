//! The files of a commit or tree. The file list, symlinks, Kustomizations and `Chart.yaml` files
//! are loaded up front; everything else is read on demand.

use std::collections::{BTreeMap, BTreeSet};

use countersign_plan::manifest::kustomization::{is_within, resolve, split};
use countersign_plan::manifest::object;

use super::RenderError;
use super::probe::Files;
use crate::git::{EntryKind, ObjectId, Repository, TreeEntry};

/// The maximum number of symlinks followed to resolve one path.
const MAX_SYMLINKS: usize = 16;

/// The kind and Git object ID of each file, by path.
pub(super) type Listing = BTreeMap<String, (EntryKind, ObjectId)>;

/// A read-only view of a commit or tree.
#[derive(Debug)]
pub struct Snapshot<'r> {
    repository: &'r Repository,
    id: ObjectId,
    entries: BTreeMap<String, TreeEntry>,
    preloaded: BTreeMap<String, Vec<u8>>,
    max_bytes: u64,
}

/// Whether a file is a Kustomization or a `Chart.yaml`.
fn is_build_file(path: &str) -> bool {
    let name = split(path).1;
    object::is_kustomization_name(name) || name == "Chart.yaml"
}

impl<'r> Snapshot<'r> {
    /// Opens a commit or tree. Each read is limited to `limit` bytes.
    ///
    /// # Errors
    /// [`RenderError`].
    pub fn new(
        repository: &'r Repository,
        tree: &ObjectId,
        limit: u64,
    ) -> Result<Self, RenderError> {
        let entries: BTreeMap<String, TreeEntry> =
            repository.tree(tree, None)?.into_iter().map(|one| (one.path.clone(), one)).collect();
        let at_once = |one: &&TreeEntry| one.kind == EntryKind::Symlink || is_build_file(&one.path);
        let wanted: Vec<&TreeEntry> = entries.values().filter(at_once).collect();
        let ids: Vec<ObjectId> = wanted.iter().map(|one| one.id.clone()).collect();
        let bytes = repository.blobs(&ids, limit)?.into_iter().map(Option::unwrap_or_default);
        let known = wanted.iter().map(|one| one.path.clone()).zip(bytes).collect();
        Ok(Self { repository, id: tree.clone(), entries, preloaded: known, max_bytes: limit })
    }

    /// The commit or tree.
    pub fn id(&self) -> &ObjectId {
        &self.id
    }

    /// Whether a file exists at or under `path`. Does not follow symlinks.
    pub(super) fn contains(&self, path: &str) -> bool {
        self.entries_under(path).next().is_some()
    }

    /// The bytes of a Kustomization, a `Chart.yaml` or a link.
    pub(super) fn preloaded(&self, path: &str) -> Option<&[u8]> {
        self.preloaded.get(path).map(Vec::as_slice)
    }

    /// The kind of the entry at `path`.
    pub(super) fn kind(&self, path: &str) -> Option<EntryKind> {
        self.entries.get(path).map(|entry| entry.kind)
    }

    /// The entries at or under `path`.
    pub(super) fn entries_under<'s>(
        &'s self,
        path: &'s str,
    ) -> impl Iterator<Item = &'s TreeEntry> {
        let from = self.entries.range(path.to_owned()..).map(|(_, entry)| entry);
        from.take_while(move |entry| entry.path.starts_with(path))
            .filter(move |entry| is_within(&entry.path, path))
    }

    /// Resolves all symlinks in `path` and adds them to `links`.
    ///
    /// # Errors
    /// [`RenderError::Link`] if a symlink is cyclic or points outside the repository.
    pub(super) fn resolve_symlinks(
        &self,
        path: &str,
        links: &mut BTreeSet<String>,
    ) -> Result<String, RenderError> {
        let mut path = path.to_owned();
        for _ in 0..=MAX_SYMLINKS {
            let ends = path.match_indices('/').map(|(at, _)| at).chain([path.len()]);
            let link = ends
                .filter_map(|end| path.split_at_checked(end))
                .find(|(start, _)| self.kind(start) == Some(EntryKind::Symlink));
            let Some((link, rest)) = link else { return Ok(path) };
            let to = self.preloaded(link).map(String::from_utf8_lossy);
            let to = to.and_then(|to| resolve(split(link).0, &to));
            links.insert(link.to_owned());
            path = format!("{}{rest}", to.ok_or_else(|| RenderError::Link(link.to_owned()))?);
        }
        Err(RenderError::Link(path))
    }

    /// Reads one file; `None` if it does not exist or is not UTF-8.
    ///
    /// # Errors
    /// [`RenderError`].
    pub fn read_text(&self, path: &str) -> Result<Option<String>, RenderError> {
        let file = self.entries.get(path).filter(|one| one.kind.is_file());
        let ids: Vec<ObjectId> = file.map(|one| one.id.clone()).into_iter().collect();
        let bytes = self.repository.blobs(&ids, self.max_bytes)?.pop().flatten();
        Ok(bytes.and_then(|bytes| String::from_utf8(bytes).ok()))
    }

    /// Reads the listed files and symlinks.
    pub(super) fn read(&self, listing: Listing) -> Result<Files, RenderError> {
        let ids: Vec<ObjectId> = listing.values().map(|(_, id)| id.clone()).collect();
        let blobs = self.repository.blobs(&ids, self.max_bytes)?.into_iter();
        let read = |((path, (kind, _)), bytes): ((String, (EntryKind, _)), Option<Vec<u8>>)| {
            (path, (kind, bytes.unwrap_or_default()))
        };
        Ok(listing.into_iter().zip(blobs).map(read).collect())
    }
}
