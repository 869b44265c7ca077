//! Writes a change as one commit on top of the snapshot and one conditional push. A write either
//! has a definite result or reports that its outcome is unknown.

use std::thread::sleep;
use std::time::{Duration, Instant};

use countersign_core::error_chain;
use countersign_project::clock::Deadline;
use countersign_project::files::failpoints::step;
use countersign_project::git::{
    CreatedCommit, Edit, NewCommit, ObjectId, PushError, RefName, RefPushStatus, RefUpdate,
};

use super::{GitLedgerError, GitStore, snapshot};
use crate::store::{BranchUpdate, Change, Put, StoreError, Version};

/// Maximum number of consecutive failed pushes while the branch does not move.
const MAX_STALLED_PUSHES: u32 = 8;
/// Maximum number of times an unanswered push is sent.
const MAX_SENDS: u32 = 2;
/// Maximum delay before a retry, unless a try itself takes longer.
const MAX_BACKOFF: Duration = Duration::from_secs(3);

/// The outcome of a push.
enum PushOutcome {
    /// The commit landed on top of the snapshot.
    Landed,
    /// The commit was found in the history of the refreshed snapshot.
    FoundInHistory,
    /// The branch moved without this commit, which can no longer land.
    Superseded,
    /// Concurrent pushes made it fail. Holds the remote's message.
    Contended(String),
    /// The remote rejected it. Holds the error to return if the branch has not moved.
    Refused(StoreError),
}

impl GitStore {
    /// Implements [`super::Store::write`]. The caller must hold `remote_lock`.
    pub(super) fn write_change(&self, change: &Change) -> Result<Vec<Version>, StoreError> {
        self.check_versions(change)?;
        let deadline = Deadline::after(self.repository.environment().timeout);
        let mut stuck = 0;
        for number in 1.. {
            let began = Instant::now();
            let before = self.snapshot().tip().cloned();
            let CreatedCommit { commit, blobs } = self.commit(change)?;
            let versions = blobs.iter().map(|id| Version(id.to_string())).collect();
            let end = self.push(&commit, change.branch_update.as_ref())?;
            let (said, refused) = match end {
                PushOutcome::Landed => {
                    self.snapshot().apply_commit(commit, change.puts().zip(blobs));
                    return Ok(versions);
                }
                PushOutcome::FoundInHistory => return Ok(versions),
                PushOutcome::Superseded => (None, None),
                PushOutcome::Contended(said) => (Some(said), None),
                PushOutcome::Refused(error) => (None, Some(error)),
            };
            if refused.is_none() {
                sleep(backoff(number, began.elapsed()));
            }
            let answered = said.is_some() || refused.is_some();
            if let Err(error) = self.advance() {
                let said = refused.as_ref().map(|refused| error_chain::to_line(refused)).or(said);
                return Err(match said {
                    Some(said) => self.unconfirmed_rejection_error(said, error),
                    // The push definitely did not land.
                    None => error,
                });
            }
            let tip = self.snapshot().tip().cloned();
            let moved = tip != before;
            // The transport may send a push twice and return only the second response.
            if let Some(tip) = tip.filter(|_| moved && answered)
                && self.is_ancestor(&commit, &tip)?
            {
                return Ok(versions);
            }
            match refused {
                Some(error @ StoreError::Branch { .. }) => return Err(error),
                // Servers word "the branch has moved" differently, so go by the tip.
                Some(error) if !moved => return Err(error),
                Some(_) | None => {}
            }
            self.check_versions(change)?;
            stuck = if moved { 0 } else { stuck + 1 };
            if stuck >= MAX_STALLED_PUSHES {
                let said = said.unwrap_or_default();
                return Err(GitLedgerError::Busy { tries: stuck, said }.into_error(&self.location));
            }
            if deadline.remaining().is_none() {
                break;
            }
        }
        // Timed out on a busy branch, although these records are unchanged. Report a conflict so
        // that the caller can decide whether to retry.
        match change.puts().next() {
            Some(put) => Err(StoreError::Conflict(put.name.clone())),
            None => Ok(Vec::new()),
        }
    }

    /// The error for a rejected push that may have been a duplicate, when reading back failed.
    fn unconfirmed_rejection_error(&self, said: String, error: StoreError) -> StoreError {
        match error {
            StoreError::Unusable { .. } => {
                let after = error_chain::to_line(&error);
                GitLedgerError::RejectionUnconfirmed { said, after }.into_error(&self.location)
            }
            StoreError::Conflict(_)
            | StoreError::Missing(_)
            | StoreError::Damaged(_)
            | StoreError::Rewound { .. }
            | StoreError::Branch { .. }
            | StoreError::Unknown { .. } => error,
        }
    }

    /// Checks that every record has its expected version.
    fn check_versions(&self, change: &Change) -> Result<(), StoreError> {
        let snapshot = self.snapshot();
        match change.puts().find(|put| snapshot.version(&put.name) != put.expected) {
            Some(put) => Err(StoreError::Conflict(put.name.clone())),
            None => Ok(()),
        }
    }

    fn commit(&self, change: &Change) -> Result<CreatedCommit, StoreError> {
        let edit = |put: &Put| Edit::Put {
            path: snapshot::path(&put.name),
            bytes: put.bytes.clone(),
            executable: false,
        };
        let mut number = [0; 8];
        let random = getrandom::fill(&mut number);
        random.map_err(|_| GitLedgerError::Random.into_error(&self.location))?;
        let number = u64::from_be_bytes(number);
        let why = change.message.trim_end();
        let gap = if why.contains("\n\n") { "\n" } else { "\n\n" };
        let parent = self.snapshot().tip().cloned();
        step("git commit");
        let made = self.repository.commit(&NewCommit {
            parent: parent.as_ref(),
            edits: change.puts().map(edit).collect(),
            author: self.author.clone(),
            // Keeps identical changes made in the same second from getting the same commit id.
            // GitLab can take a pipeline from another repository, and would run that here too.
            message: format!("{why}{gap}Change: {number:016x}\nCI: [skip ci]"),
        });
        step("git commit: done");
        made.map_err(|error| self.store_error(error))
    }

    fn push(
        &self,
        commit: &ObjectId,
        along: Option<&BranchUpdate>,
    ) -> Result<PushOutcome, StoreError> {
        let parent = self.snapshot().tip().cloned();
        let own =
            RefUpdate { name: self.branch.clone(), expected: parent.clone(), new: commit.clone() };
        let mut updates = vec![own];
        if let Some(along) = along {
            updates.push(to_ref_update(along)?);
        }
        let mut lost = None;
        for _ in 0..MAX_SENDS {
            step("git push");
            let pushed = self.repository.push(&self.remote, &updates, along.is_some());
            step("git push: done");
            let error = match (pushed, lost) {
                (Ok(ends), None) => return Ok(self.push_outcome(&ends, along)),
                // The earlier push may have landed before this one was rejected.
                (Ok(ends), Some(error)) => match self.push_outcome(&ends, along) {
                    PushOutcome::Landed => return Ok(PushOutcome::Landed),
                    PushOutcome::FoundInHistory
                    | PushOutcome::Superseded
                    | PushOutcome::Contended(_)
                    | PushOutcome::Refused(_) => error,
                },
                (Err(PushError::NotSent(error)), None) => {
                    return Err(match along {
                        Some(along) if error.is_atomic_unsupported() => branch_error(along, error),
                        Some(_) | None => self.store_error(error),
                    });
                }
                (Err(PushError::NotSent(_)), Some(error)) => error,
                (Err(PushError::Unanswered(error)), _) => error,
            };
            match self.find_in_history(commit, parent.as_ref()) {
                Ok(Some(end)) => return Ok(end),
                Ok(None) => lost = Some(error),
                Err(after) => {
                    return Err(self.lost_response_error(
                        error_chain::to_line(&error),
                        error_chain::to_line(&after),
                    ));
                }
            }
        }
        let after = "the branch is still where it was, and may yet be written".to_owned();
        match lost {
            Some(error) => Err(self.lost_response_error(error_chain::to_line(&error), after)),
            None => Ok(PushOutcome::Superseded),
        }
    }

    /// Searches the branch history for a commit whose push got no response. Returns `None` if the
    /// branch has not moved, because the push can then still land.
    fn find_in_history(
        &self,
        commit: &ObjectId,
        parent: Option<&ObjectId>,
    ) -> Result<Option<PushOutcome>, StoreError> {
        self.advance()?;
        let tip = self.snapshot().tip().cloned();
        match tip {
            tip if tip.as_ref() == parent => Ok(None),
            Some(tip) if self.is_ancestor(commit, &tip)? => Ok(Some(PushOutcome::FoundInHistory)),
            // The branch has moved, so the push can no longer land.
            Some(_) | None => Ok(Some(PushOutcome::Superseded)),
        }
    }

    fn lost_response_error(&self, lost: String, after: String) -> StoreError {
        GitLedgerError::ResponseLost { lost, after }.into_error(&self.location)
    }

    /// Combines the push results for the ledger branch and the project branch.
    fn push_outcome(&self, ends: &[RefPushStatus], along: Option<&BranchUpdate>) -> PushOutcome {
        let own = match ends.first() {
            Some(RefPushStatus::Refused(said)) => {
                return PushOutcome::Refused(
                    GitLedgerError::Refused(said.clone()).into_error(&self.location),
                );
            }
            Some(RefPushStatus::Moved) => return PushOutcome::Superseded,
            Some(RefPushStatus::Contended(said)) => return PushOutcome::Contended(said.clone()),
            Some(RefPushStatus::Accepted) => PushOutcome::Landed,
            Some(RefPushStatus::Aborted) | None => {
                PushOutcome::Contended("it took nothing".to_owned())
            }
        };
        match (ends.get(1), along) {
            (Some(RefPushStatus::Refused(said)), Some(along)) => {
                PushOutcome::Refused(branch_error(along, GitLedgerError::Refused(said.clone())))
            }
            (Some(RefPushStatus::Moved), Some(along)) => PushOutcome::Refused(branch_error(
                along,
                GitLedgerError::BranchMoved(along.from.clone()),
            )),
            (Some(RefPushStatus::Contended(said)), _) => PushOutcome::Contended(said.clone()),
            (Some(_) | None, _) => own,
        }
    }
}

fn to_ref_update(along: &BranchUpdate) -> Result<RefUpdate, StoreError> {
    let BranchUpdate { branch, from, to } = along;
    let wrong = |error| branch_error(along, error);
    Ok(RefUpdate {
        name: RefName::branch(branch).map_err(wrong)?,
        expected: Some(from.parse().map_err(wrong)?),
        new: to.parse().map_err(wrong)?,
    })
}

fn branch_error(
    along: &BranchUpdate,
    error: impl std::error::Error + Send + Sync + 'static,
) -> StoreError {
    StoreError::Branch { branch: along.branch.clone(), source: Box::new(error) }
}

/// Exponential backoff with jitter, scaled by the duration of a try, so that only one or two of
/// many competing writers retry at the same time.
fn backoff(number: u32, took: Duration) -> Duration {
    let most = took.saturating_mul(1 << number.min(4)).min(MAX_BACKOFF.max(took));
    let most = u64::try_from(most.as_millis()).unwrap_or(u64::MAX).saturating_add(1);
    let mut random = [0; 8];
    // Without randomness, skip the delay. That only increases contention.
    let chance = getrandom::fill(&mut random).map_or(0, |()| u64::from_be_bytes(random));
    Duration::from_millis(chance.checked_rem(most).unwrap_or_default())
}
