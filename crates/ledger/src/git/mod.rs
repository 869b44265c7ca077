//! A ledger in a branch of the project's Git remote. Each change is one commit, which the remote
//! accepts only on top of the commit that was read. The branch history shows who did what.
//!
//! ```text
//! head.json, plan/<digest>.json ...    records, by name, in the tree of the branch's tip
//! ```
//!
//! # Network access
//!
//! [`GitStore::open`] and each `refresh` fetch once. A write pushes once without fetching: the push
//! names its expected parent, and the remote rejects it if the branch has moved. The store then
//! fetches. If every record in the change still has its expected version (only other records were
//! written), the change is retried on the new tip; otherwise it is a conflict.
//!
//! # Lost responses
//!
//! Each commit contains a random number that makes it unique, so the branch history shows whether
//! an unanswered push landed. If the branch has not moved, the remote may still be processing the
//! push. The same commit is then pushed again, and lands at most once.
//!
//! # Several processes in one clone
//!
//! A ref under `refs/countersign/` keeps fetched commits so that later fetches are incremental. It
//! is guarded by a file lock that the OS releases when the holder exits. If git left a stale lock
//! on that ref, a temporary ref is used. Pushes need no lock: they change nothing in the clone.

mod fetch;
mod error;
mod snapshot;
mod write;

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use countersign_core::document::ids::Digest;
use countersign_project::files::Folder;
use countersign_project::git::{
    CommitAuthor, Depth, GitError, ObjectId, RefName, Remote, Repository, redact_urls,
};

use crate::store::{Change, Liveness, Name, Store, StoreError, StoredRecord, Version};
use error::GitLedgerError;
use snapshot::Snapshot;

/// The branch of a Git ledger, and the settings for writing to it.
#[derive(Clone, Debug)]
pub struct GitLocation {
    /// The remote's name in the clone, or its URL.
    pub remote: String,
    /// The branch, without `refs/heads/`.
    pub branch: String,
    /// The author of ledger commits, where Git is not configured with one.
    pub author: CommitAuthor,
    /// How long a lock stays valid without renewal.
    pub lease: Duration,
}

/// How the branch is reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Access {
    /// On the remote.
    Existing,
    /// On the remote, where it need not contain a ledger yet.
    Creating,
    /// As it was last fetched into this clone.
    Fetched,
}

/// A [`Store`] in a Git branch.
#[derive(Debug)]
pub struct GitStore {
    repository: Repository,
    remote: Remote,
    branch: RefName,
    /// The local ref that tracks the branch.
    tracking: RefName,
    /// Countersign's folder in the clone.
    folder: Folder,
    author: CommitAuthor,
    lease: Duration,
    /// The location, for messages.
    location: String,
    access: Access,
    /// Serializes this process's fetches and pushes, so that the snapshot only moves forward.
    remote_lock: Mutex<()>,
    snapshot: Mutex<Snapshot>,
}

impl GitStore {
    /// Opens the ledger in an existing branch and fetches once. Only that fetch can be interrupted:
    /// later git commands run until their timeout, so that an apply can record what it started.
    ///
    /// # Errors
    /// [`StoreError::Missing`] if the remote has no such branch; [`StoreError::Damaged`] or
    /// [`StoreError::Unusable`] if the branch is not a ledger or the remote cannot be read.
    pub fn open(repository: &Repository, place: GitLocation) -> Result<Self, StoreError> {
        Self::connect(repository, place, Access::Existing)
    }

    /// Like [`GitStore::open`], but reads the branch as it was last fetched, without asking the remote.
    ///
    /// # Errors
    /// [`StoreError::Missing`] if it was never fetched; else as [`GitStore::open`].
    pub fn open_fetched(repository: &Repository, place: GitLocation) -> Result<Self, StoreError> {
        Self::connect(repository, place, Access::Fetched)
    }

    /// Like [`GitStore::open`], but the branch may be missing. The first write then creates it as
    /// an orphan branch.
    ///
    /// # Errors
    /// [`StoreError::Unusable`], including for a branch that contains unrelated files.
    pub fn create(repository: &Repository, place: GitLocation) -> Result<Self, StoreError> {
        Self::connect(repository, place, Access::Creating)
    }

    fn connect(
        repository: &Repository,
        place: GitLocation,
        access: Access,
    ) -> Result<Self, StoreError> {
        let GitLocation { remote, branch, author, lease } = place;
        let shown =
            format!("branch {} of {}", branch.escape_debug(), redact_urls(&remote).escape_debug());
        let wrong = |error| unusable(&shown, error);
        // The configuration is shared, and each clone has its own name for that remote.
        let remote = if remote == "origin" { repository.default_remote() } else { remote.parse() };
        let remote = remote.map_err(wrong)?;
        let branch = RefName::branch(&branch).map_err(wrong)?;
        let address = repository.address(&remote).map_err(wrong)?;
        let place = match remote.is_address() {
            true => shown.clone(),
            false => format!("{shown} ({address})"),
        };
        let key = Digest::of(format!("{remote}\0{branch}").as_bytes()).to_string();
        let key = key.chars().rev().take(16).collect::<String>();
        let tracking = format!("refs/countersign/ledger-{key}").parse();
        let tracking = tracking.map_err(|error: GitError| unusable(&place, error))?;
        let folder = countersign_project::files::open_folder(repository.common_folder())
            .and_then(|folder| folder.ensure_folder("countersign"))
            .map_err(|error| unusable(&place, error))?;
        let mut store = Self {
            repository: repository.clone(),
            remote,
            branch,
            tracking,
            folder,
            author,
            lease,
            location: place,
            access,
            remote_lock: Mutex::new(()),
            snapshot: Mutex::new(Snapshot::default()),
        };
        store.refresh()?;
        if access != Access::Creating && store.snapshot().tip().is_none() {
            return Err(StoreError::Missing(store.location));
        }
        store.repository = repository.uninterruptible();
        Ok(store)
    }

    fn snapshot(&self) -> MutexGuard<'_, Snapshot> {
        self.snapshot.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn lock_remote(&self) -> MutexGuard<'_, ()> {
        self.remote_lock.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Fetches and moves the snapshot to the new tip. The caller must hold `remote_lock`.
    fn advance(&self) -> Result<(), StoreError> {
        let tip = self.fetch(Depth::Missing)?;
        let before = self.snapshot().tip().cloned();
        let rewound = |what| StoreError::Rewound { place: self.location.clone(), what };
        match (before, tip) {
            (None, None) => Ok(()),
            (Some(_), None) => Err(rewound("the branch is gone".to_owned())),
            (Some(before), Some(tip)) if before == tip => Ok(()),
            (Some(before), Some(tip)) => {
                if !self.is_ancestor(&before, &tip)? {
                    return Err(rewound(format!("commit {before} is no longer in its history")));
                }
                self.load(tip)
            }
            (None, Some(tip)) => self.load(tip),
        }
    }

    fn load(&self, tip: ObjectId) -> Result<(), StoreError> {
        let entries = self.repository.tree(&tip, None).map_err(|error| self.store_error(error))?;
        let loaded = Snapshot::from_tree(tip, entries, self.access == Access::Creating);
        let loaded = loaded.map_err(|problem| problem.into_error(&self.location))?;
        self.snapshot().replace(loaded);
        Ok(())
    }

    fn is_ancestor(&self, earlier: &ObjectId, tip: &ObjectId) -> Result<bool, StoreError> {
        let known = self.repository.contains(earlier).map_err(|error| self.store_error(error))?;
        Ok(known
            && self
                .repository
                .is_ancestor(earlier, tip)
                .map_err(|error| self.store_error(error))?)
    }

    fn store_error(&self, error: GitError) -> StoreError {
        unusable(&self.location, error)
    }
}

impl Store for GitStore {
    fn location(&self) -> String {
        self.location.clone()
    }

    fn refresh(&self) -> Result<(), StoreError> {
        let _turn = self.lock_remote();
        self.advance()
    }

    fn read(&self, names: &[Name]) -> Result<Vec<Option<StoredRecord>>, StoreError> {
        let mut snapshot = self.snapshot();
        let missing = snapshot.uncached_blobs(names);
        let read = self.repository.blobs(&missing, snapshot::MAX_READ);
        snapshot.cache_blobs(missing, read.map_err(|error| self.store_error(error))?);
        names.iter().map(|name| snapshot.get(name)).collect()
    }

    fn names(&self, prefix: &Name) -> Result<Vec<Name>, StoreError> {
        Ok(self.snapshot().names(prefix))
    }

    fn write(&self, change: &Change) -> Result<Vec<Version>, StoreError> {
        let _turn = self.lock_remote();
        self.write_change(change)
    }

    fn liveness(&self) -> Liveness<'_> {
        Liveness::Leased(self.lease)
    }

    fn position(&self) -> Option<String> {
        self.snapshot().tip().map(ToString::to_string)
    }

    fn descends_from(&self, earlier: &str) -> Result<bool, StoreError> {
        let Ok(earlier) = earlier.parse::<ObjectId>() else {
            return Ok(false);
        };
        let tip = {
            let snapshot = self.snapshot();
            match snapshot.tip() {
                Some(_) if snapshot.is_known_ancestor(&earlier) => return Ok(true),
                Some(tip) => tip.clone(),
                None => return Ok(false),
            }
        };
        if self.is_ancestor(&earlier, &tip)? {
            return Ok(true);
        }
        if !self.repository.is_shallow() {
            return Ok(false);
        }
        // A shallow clone needs the branch's full history to decide.
        let _turn = self.lock_remote();
        self.fetch(Depth::Full)?;
        self.is_ancestor(&earlier, &tip)
    }
}

/// Whether the cause of [`StoreError::Unusable`] is that the remote has refused a push.
pub(crate) fn is_refused_push(cause: &(dyn std::error::Error + 'static)) -> bool {
    matches!(cause.downcast_ref(), Some(GitLedgerError::Refused(_)))
}

fn unusable(place: &str, error: impl std::error::Error + Send + Sync + 'static) -> StoreError {
    StoreError::Unusable { place: place.to_owned(), source: Box::new(error) }
}
