//! The last known content of the ledger branch. An invalid tree is rejected as a whole.

use std::collections::{BTreeMap, HashMap, HashSet};

use countersign_project::git::{EntryKind, ObjectId, TreeEntry};

use super::GitLedgerError;
use crate::store::{Name, Put, StoreError, StoredRecord, Version};

/// Maximum number of bytes read at once.
pub(super) const MAX_READ: u64 = 256 << 20;
const RECORD_SUFFIX: &str = ".json";

/// One commit of the branch.
#[derive(Debug, Default)]
pub(super) struct Snapshot {
    /// `None` while there is no branch.
    tip: Option<ObjectId>,
    records: BTreeMap<Name, ObjectId>,
    /// Earlier tips seen by this process. All are ancestors of `tip`.
    seen: HashSet<ObjectId>,
    /// Cached blobs. They are content-addressed, so they stay valid across commits.
    blobs: HashMap<ObjectId, Vec<u8>>,
}

/// The path of a record in the tree.
pub(super) fn path(name: &Name) -> String {
    format!("{name}{RECORD_SUFFIX}")
}

fn record_name(path: &str) -> Option<Name> {
    path.strip_suffix(RECORD_SUFFIX)?.parse().ok()
}

impl Snapshot {
    /// Indexes the records of a commit. With `new`, the commit need not contain a ledger yet.
    pub(super) fn from_tree(
        tip: ObjectId,
        entries: Vec<TreeEntry>,
        new: bool,
    ) -> Result<Self, GitLedgerError> {
        let mut records = BTreeMap::new();
        let mut other = None;
        for TreeEntry { path, kind, id } in entries {
            // Reject a folder at a record's path.
            let folders = path.match_indices('/').filter_map(|(at, _)| path.get(..at));
            if let Some(name) = folders.filter_map(record_name).next() {
                return Err(GitLedgerError::Misplaced(name));
            }
            match (record_name(&path), kind) {
                (Some(name), EntryKind::File) => {
                    records.insert(name, id);
                }
                (Some(name), EntryKind::Executable | EntryKind::Symlink | EntryKind::Submodule) => {
                    return Err(GitLedgerError::Misplaced(name));
                }
                (None, EntryKind::File | EntryKind::Executable) => other = other.or(Some(path)),
                (None, EntryKind::Symlink | EntryKind::Submodule) => {
                    return Err(GitLedgerError::NotRegularFile(path));
                }
            }
        }
        let is_ledger = record_name("head.json").is_some_and(|head| records.contains_key(&head));
        match other {
            _ if is_ledger => {}
            Some(path) if new => return Err(GitLedgerError::Occupied(path)),
            None if new => {}
            Some(_) | None => return Err(GitLedgerError::NoLedger),
        }
        Ok(Self { tip: Some(tip), records, ..Self::default() })
    }

    pub(super) fn tip(&self) -> Option<&ObjectId> {
        self.tip.as_ref()
    }

    /// Whether the commit is known to be the tip or its ancestor, without running git.
    pub(super) fn is_known_ancestor(&self, commit: &ObjectId) -> bool {
        self.tip.as_ref() == Some(commit) || self.seen.contains(commit)
    }

    /// Moves to a later commit, keeping the cached blobs that it still uses.
    pub(super) fn replace(&mut self, mut other: Self) {
        let mut blobs = std::mem::take(&mut self.blobs);
        other.blobs = (other.records.values())
            .filter_map(|id| Some((id.clone(), blobs.remove(id)?)))
            .collect();
        other.seen = std::mem::take(&mut self.seen);
        other.seen.extend(self.tip.take());
        *self = other;
    }

    /// Moves to a commit that this process created on top of the tip.
    pub(super) fn apply_commit<'p>(
        &mut self,
        tip: ObjectId,
        puts: impl Iterator<Item = (&'p Put, ObjectId)>,
    ) {
        self.seen.extend(self.tip.replace(tip));
        for (put, id) in puts {
            self.blobs.insert(id.clone(), put.bytes.clone());
            self.records.insert(put.name.clone(), id);
        }
    }

    /// The current version of a record.
    pub(super) fn version(&self, name: &Name) -> Option<Version> {
        self.records.get(name).map(|id| Version(id.to_string()))
    }

    /// The blob ids of those records that are not cached yet.
    pub(super) fn uncached_blobs(&self, names: &[Name]) -> Vec<ObjectId> {
        let mut ids: Vec<_> = names.iter().filter_map(|name| self.records.get(name)).collect();
        ids.retain(|id| !self.blobs.contains_key(*id));
        ids.sort();
        ids.dedup();
        ids.into_iter().cloned().collect()
    }

    pub(super) fn cache_blobs(&mut self, ids: Vec<ObjectId>, read: Vec<Option<Vec<u8>>>) {
        let read = ids.into_iter().zip(read);
        self.blobs.extend(read.filter_map(|(id, bytes)| Some((id, bytes?))));
    }

    /// Returns a record whose blob is cached.
    pub(super) fn get(&self, name: &Name) -> Result<Option<StoredRecord>, StoreError> {
        let Some(id) = self.records.get(name) else {
            return Ok(None);
        };
        match self.blobs.get(id) {
            Some(bytes) => {
                Ok(Some(StoredRecord { bytes: bytes.clone(), version: Version(id.to_string()) }))
            }
            // The tree refers to a blob that is missing from the clone.
            None => Err(StoreError::Damaged(name.clone())),
        }
    }

    /// The names under a prefix, sorted.
    pub(super) fn names(&self, prefix: &Name) -> Vec<Name> {
        let beneath = format!("{prefix}/");
        let names = self.records.keys().filter(|name| name.as_str().starts_with(&beneath));
        names.cloned().collect()
    }
}
