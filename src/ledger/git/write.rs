//! Writes a change as one commit on top of the snapshot and one conditional push. A write either
//! has a definite result or reports that its outcome is unknown.

use std::thread::sleep;
use std::time::{Duration, Instant};

use super::super::store::{Along, Change, Put, StoreError, Version};
use super::{Git, Problem, snapshot};
use crate::clock::Deadline;
use crate::error_chain;
use crate::files::failpoints::step;
use crate::git::{Edit, Made, NewCommit, ObjectId, PushError, Pushed, RefName, RefUpdate};

/// Maximum number of consecutive failed pushes while the branch does not move.
const STUCK: u32 = 8;
/// Maximum number of times an unanswered push is sent.
const SENDS: u32 = 2;
/// Maximum delay before a retry, unless a try itself takes longer.
const LONGEST: Duration = Duration::from_secs(3);

/// The outcome of a push.
enum End {
    /// The commit landed on top of the snapshot.
    Landed,
    /// The commit was found in the history of the refreshed snapshot.
    Found,
    /// The branch moved without this commit, which can no longer land.
    Late,
    /// Concurrent pushes made it fail. Holds the remote's message.
    Contended(String),
    /// The remote rejected it. Holds the error to return if the branch has not moved.
    Refused(StoreError),
}

impl Git {
    /// Implements [`super::Store::write`]. The caller must hold `remote_lock`.
    pub(super) fn written(&self, change: &Change) -> Result<Vec<Version>, StoreError> {
        self.check(change)?;
        let deadline = Deadline::after(self.repository.surroundings().patience);
        let mut stuck = 0;
        for number in 1.. {
            let began = Instant::now();
            let before = self.snapshot().tip().cloned();
            let Made { commit, blobs } = self.commit(change)?;
            let versions = blobs.iter().map(|id| Version(id.to_string())).collect();
            let end = self.push(&commit, change.along.as_ref())?;
            let (said, refused) = match end {
                End::Landed => {
                    self.snapshot().grow(commit, change.puts().zip(blobs));
                    return Ok(versions);
                }
                End::Found => return Ok(versions),
                End::Late => (None, None),
                End::Contended(said) => (Some(said), None),
                End::Refused(error) => (None, Some(error)),
            };
            if refused.is_none() {
                sleep(pause(number, began.elapsed()));
            }
            let answered = said.is_some() || refused.is_some();
            if let Err(error) = self.advance() {
                let said = refused.as_ref().map(|refused| error_chain::line(refused)).or(said);
                return Err(match said {
                    Some(said) => self.unseen(said, error),
                    // The push definitely did not land.
                    None => error,
                });
            }
            let tip = self.snapshot().tip().cloned();
            let moved = tip != before;
            // The transport may send a push twice and return only the second response.
            if let Some(tip) = tip.filter(|_| moved && answered)
                && self.leads_to(&commit, &tip)?
            {
                return Ok(versions);
            }
            match refused {
                Some(error @ StoreError::Branch { .. }) => return Err(error),
                // Servers word "the branch has moved" differently, so go by the tip.
                Some(error) if !moved => return Err(error),
                Some(_) | None => {}
            }
            self.check(change)?;
            stuck = if moved { 0 } else { stuck + 1 };
            if stuck >= STUCK {
                let said = said.unwrap_or_default();
                return Err(Problem::Busy { tries: stuck, said }.into_error(&self.place));
            }
            if deadline.left().is_none() {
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
    fn unseen(&self, said: String, error: StoreError) -> StoreError {
        match error {
            StoreError::Unusable { .. } => {
                let after = error_chain::line(&error);
                Problem::Unseen { said, after }.into_error(&self.place)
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
    fn check(&self, change: &Change) -> Result<(), StoreError> {
        let snapshot = self.snapshot();
        match change.puts().find(|put| snapshot.version(&put.name) != put.expected) {
            Some(put) => Err(StoreError::Conflict(put.name.clone())),
            None => Ok(()),
        }
    }

    fn commit(&self, change: &Change) -> Result<Made, StoreError> {
        let edit = |put: &Put| Edit::Put {
            path: snapshot::path(&put.name),
            bytes: put.bytes.clone(),
            executable: false,
        };
        let mut number = [0; 8];
        let random = getrandom::fill(&mut number);
        random.map_err(|_| Problem::Random.into_error(&self.place))?;
        let number = u64::from_be_bytes(number);
        let why = change.why.trim_end();
        let gap = if why.contains("\n\n") { "\n" } else { "\n\n" };
        let parent = self.snapshot().tip().cloned();
        step("git commit");
        let made = self.repository.commit(&NewCommit {
            parent: parent.as_ref(),
            edits: change.puts().map(edit).collect(),
            author: self.author.clone(),
            // Keeps identical changes made in the same second from getting the same commit id.
            message: format!("{why}{gap}Change: {number:016x}"),
        });
        step("git commit: done");
        made.map_err(|error| self.failed(error))
    }

    fn push(&self, commit: &ObjectId, along: Option<&Along>) -> Result<End, StoreError> {
        let parent = self.snapshot().tip().cloned();
        let own =
            RefUpdate { name: self.branch.clone(), expected: parent.clone(), new: commit.clone() };
        let mut updates = vec![own];
        if let Some(along) = along {
            updates.push(beside(along)?);
        }
        let mut lost = None;
        for _ in 0..SENDS {
            step("git push");
            let pushed = self.repository.push(&self.remote, &updates, along.is_some());
            step("git push: done");
            let error = match (pushed, lost) {
                (Ok(ends), None) => return Ok(self.answered(&ends, along)),
                // The earlier push may have landed before this one was rejected.
                (Ok(ends), Some(error)) => match self.answered(&ends, along) {
                    End::Landed => return Ok(End::Landed),
                    End::Found | End::Late | End::Contended(_) | End::Refused(_) => error,
                },
                (Err(PushError::NotSent(error)), None) => {
                    return Err(match along {
                        Some(along) if error.is_not_atomic() => not_taken(along, error),
                        Some(_) | None => self.failed(error),
                    });
                }
                (Err(PushError::NotSent(_)), Some(error)) => error,
                (Err(PushError::Unanswered(error)), _) => error,
            };
            match self.look_back(commit, parent.as_ref()) {
                Ok(Some(end)) => return Ok(end),
                Ok(None) => lost = Some(error),
                Err(after) => {
                    return Err(self.lost(error_chain::line(&error), error_chain::line(&after)));
                }
            }
        }
        let after = "the branch is still where it was, and may yet be written".to_owned();
        match lost {
            Some(error) => Err(self.lost(error_chain::line(&error), after)),
            None => Ok(End::Late),
        }
    }

    /// Searches the branch history for a commit whose push got no response. Returns `None` if the
    /// branch has not moved, because the push can then still land.
    fn look_back(
        &self,
        commit: &ObjectId,
        parent: Option<&ObjectId>,
    ) -> Result<Option<End>, StoreError> {
        self.advance()?;
        let tip = self.snapshot().tip().cloned();
        match tip {
            tip if tip.as_ref() == parent => Ok(None),
            Some(tip) if self.leads_to(commit, &tip)? => Ok(Some(End::Found)),
            // The branch has moved, so the push can no longer land.
            Some(_) | None => Ok(Some(End::Late)),
        }
    }

    fn lost(&self, lost: String, after: String) -> StoreError {
        Problem::Lost { lost, after }.into_error(&self.place)
    }

    /// Combines the push results for the ledger branch and the project branch.
    fn answered(&self, ends: &[Pushed], along: Option<&Along>) -> End {
        let own = match ends.first() {
            Some(Pushed::Refused(said)) => {
                return End::Refused(Problem::Refused(said.clone()).into_error(&self.place));
            }
            Some(Pushed::Moved) => return End::Late,
            Some(Pushed::Contended(said)) => return End::Contended(said.clone()),
            Some(Pushed::Taken) => End::Landed,
            Some(Pushed::Withheld) | None => End::Contended("it took nothing".to_owned()),
        };
        match (ends.get(1), along) {
            (Some(Pushed::Refused(said)), Some(along)) => {
                End::Refused(not_taken(along, Problem::Refused(said.clone())))
            }
            (Some(Pushed::Moved), Some(along)) => {
                End::Refused(not_taken(along, Problem::Elsewhere(along.from.clone())))
            }
            (Some(Pushed::Contended(said)), _) => End::Contended(said.clone()),
            (Some(_) | None, _) => own,
        }
    }
}

fn beside(along: &Along) -> Result<RefUpdate, StoreError> {
    let Along { branch, from, to } = along;
    let wrong = |error| not_taken(along, error);
    Ok(RefUpdate {
        name: RefName::branch(branch).map_err(wrong)?,
        expected: Some(from.parse().map_err(wrong)?),
        new: to.parse().map_err(wrong)?,
    })
}

fn not_taken(along: &Along, error: impl std::error::Error + Send + Sync + 'static) -> StoreError {
    StoreError::Branch { branch: along.branch.clone(), source: Box::new(error) }
}

/// Exponential backoff with jitter, scaled by the duration of a try, so that only one or two of
/// many competing writers retry at the same time.
fn pause(number: u32, took: Duration) -> Duration {
    let most = took.saturating_mul(1 << number.min(4)).min(LONGEST.max(took));
    let most = u64::try_from(most.as_millis()).unwrap_or(u64::MAX).saturating_add(1);
    let mut random = [0; 8];
    // Without randomness, skip the delay. That only increases contention.
    let chance = getrandom::fill(&mut random).map_or(0, |()| u64::from_be_bytes(random));
    Duration::from_millis(chance.checked_rem(most).unwrap_or_default())
}
