//! Fetches the ledger branch, one process per clone at a time.

use std::thread::sleep;
use std::time::Duration;

use countersign_project::clock::Deadline;
use countersign_project::files::FileLock;
use countersign_project::files::failpoints::step;
use countersign_project::git::{Depth, GitError, ObjectId, RefName, Refspec};

use super::{Access, GitLedgerError, GitStore, unusable};
use crate::store::StoreError;

/// Lock file held while the tracking ref is updated and read.
const FETCH_LOCK_FILE: &str = "fetch.hold";
/// How often to poll the lock file.
const LOCK_POLL_INTERVAL: Duration = Duration::from_millis(5);
/// Retry delays in milliseconds while git has the ref locked. An orphaned fetch finishes soon.
const REF_LOCK_DELAYS_MS: [u64; 5] = [20, 50, 100, 300, 600];

impl GitStore {
    /// Fetches the branch and returns its tip, or `None` if the remote has no such branch.
    pub(super) fn fetch(&self, depth: Depth) -> Result<Option<ObjectId>, StoreError> {
        if self.access == Access::Fetched {
            return self.last_fetched().map_err(|error| self.store_error(error));
        }
        let _hold = self.acquire_fetch_lock()?;
        step("git fetch");
        let mut fetched = self.fetch_to(&self.tracking, depth);
        for pause in REF_LOCK_DELAYS_MS {
            if !matches!(&fetched, Err(error) if error.is_locked()) {
                break;
            }
            sleep(Duration::from_millis(pause));
            fetched = self.fetch_to(&self.tracking, depth);
        }
        if matches!(&fetched, Err(error) if error.is_locked()) {
            // The ref lock may be a leftover of a killed git. We cannot tell, so use another ref.
            fetched = self.fetch_to_temporary_ref(depth);
        }
        step("git fetch: done");
        fetched.map_err(|error| self.store_error(error))
    }

    /// The newer of what `git fetch` and this program have fetched.
    fn last_fetched(&self) -> Result<Option<ObjectId>, GitError> {
        let of_git = format!("refs/remotes/{}/{}", self.remote, self.branch.short()).parse().ok();
        let of_git = of_git.map(|name| self.repository.resolve(&name)).transpose()?.flatten();
        Ok(match (self.repository.resolve(&self.tracking)?, of_git) {
            (Some(own), Some(other)) if self.repository.is_ancestor(&own, &other)? => Some(other),
            (own, other) => own.or(other),
        })
    }

    fn fetch_to(&self, to: &RefName, depth: Depth) -> Result<Option<ObjectId>, GitError> {
        let refs = [Refspec { from: self.branch.clone(), to: to.clone() }];
        match self.repository.fetch(&self.remote, &refs, depth) {
            Ok(()) => self.repository.resolve(to),
            Err(error) if error.is_missing_ref() => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn fetch_to_temporary_ref(&self, depth: Depth) -> Result<Option<ObjectId>, GitError> {
        let number = std::process::id();
        let aside: RefName = format!("refs/countersign/aside-{number}").parse()?;
        let fetched = self.fetch_to(&aside, depth);
        // If removal fails, the next process with this pid reuses the ref.
        let _stays = self.repository.remove_ref(&aside);
        fetched
    }

    fn acquire_fetch_lock(&self) -> Result<FileLock, StoreError> {
        let patience = self.repository.environment().timeout;
        let deadline = Deadline::after(patience);
        loop {
            let hold = self
                .folder
                .try_lock(FETCH_LOCK_FILE)
                .map_err(|error| unusable(&self.location, error))?;
            match hold {
                Some(hold) => return Ok(hold),
                None if deadline.remaining().is_some() => sleep(LOCK_POLL_INTERVAL),
                None => {
                    return Err(GitLedgerError::FetchLockTimeout(patience.as_secs())
                        .into_error(&self.location));
                }
            }
        }
    }
}
