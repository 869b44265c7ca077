//! Fetches the ledger branch, one process per clone at a time.

use std::thread::sleep;
use std::time::Duration;

use super::super::store::StoreError;
use super::{Git, Problem, unusable};
use crate::clock::Deadline;
use crate::files::Hold;
use crate::files::failpoints::step;
use crate::git::{Depth, GitError, ObjectId, RefName, Refspec};

/// Lock file held while the tracking ref is updated and read.
const HOLD: &str = "fetch.hold";
/// How often to poll the lock file.
const ASK: Duration = Duration::from_millis(5);
/// Retry delays in milliseconds while git has the ref locked. An orphaned fetch finishes soon.
const LOCKED: [u64; 5] = [20, 50, 100, 300, 600];

impl Git {
    /// Fetches the branch and returns its tip, or `None` if the remote has no such branch.
    pub(super) fn fetch(&self, depth: Depth) -> Result<Option<ObjectId>, StoreError> {
        let _hold = self.hold()?;
        step("git fetch");
        let mut fetched = self.fetch_to(&self.tracking, depth);
        for pause in LOCKED {
            if !matches!(&fetched, Err(error) if error.is_locked()) {
                break;
            }
            sleep(Duration::from_millis(pause));
            fetched = self.fetch_to(&self.tracking, depth);
        }
        if matches!(&fetched, Err(error) if error.is_locked()) {
            // The ref lock may be a leftover of a killed git. We cannot tell, so use another ref.
            fetched = self.fetch_aside(depth);
        }
        step("git fetch: done");
        fetched.map_err(|error| self.failed(error))
    }

    fn fetch_to(&self, to: &RefName, depth: Depth) -> Result<Option<ObjectId>, GitError> {
        let refs = [Refspec { from: self.branch.clone(), to: to.clone() }];
        match self.repository.fetch(&self.remote, &refs, depth) {
            Ok(()) => self.repository.resolve(to),
            Err(error) if error.is_missing_ref() => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn fetch_aside(&self, depth: Depth) -> Result<Option<ObjectId>, GitError> {
        let number = std::process::id();
        let aside: RefName = format!("refs/countersign/aside-{number}").parse()?;
        let fetched = self.fetch_to(&aside, depth);
        // If removal fails, the next process with this pid reuses the ref.
        let _stays = self.repository.remove_ref(&aside);
        fetched
    }

    fn hold(&self) -> Result<Hold, StoreError> {
        let patience = self.repository.surroundings().patience;
        let deadline = Deadline::after(patience);
        loop {
            let hold = self.folder.try_hold(HOLD).map_err(|error| unusable(&self.place, error))?;
            match hold {
                Some(hold) => return Ok(hold),
                None if deadline.left().is_some() => sleep(ASK),
                None => return Err(Problem::Turn(patience.as_secs()).into_error(&self.place)),
            }
        }
    }
}
