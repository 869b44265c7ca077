//! Conditional writes with an accurate result: a write took effect, never will, or has an unknown
//! outcome.
//!
//! A request whose response was lost may have taken effect, or still may. Resending it is safe,
//! because its precondition fails if the first request succeeded. The record is then read back: if
//! it holds exactly the new bytes, the write succeeded.

use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::{StreamExt as _, stream};
use tokio::time::{Instant, sleep};

use super::{Conditional, Failure, Fate, Reason, SIDE_BY_SIDE};
use crate::files::failpoints::step;
use crate::ledger::store::{Change, Found, Put, StoreError, Version};

/// Writes the steps in order, and the records of each step concurrently.
pub(in crate::ledger) async fn write<S: Conditional>(
    store: &S,
    change: Change,
) -> Result<Vec<Version>, StoreError> {
    if let Some(along) = change.along {
        let what = S::WHAT;
        let only = format!(
            "{what} takes no commits; only a ledger of kind git is in the same remote as a branch"
        );
        return Err(StoreError::Branch { branch: along.branch, source: only.into() });
    }
    for put in change.steps.iter().flatten() {
        store.check(put).map_err(|error| store.unusable(error))?;
    }
    let mut versions = Vec::new();
    for puts in change.steps {
        // After a failure, start no further writes of this step.
        let failed = AtomicBool::new(false);
        let failed = &failed;
        let write = |put: Put| async move {
            if failed.load(Ordering::Relaxed) {
                return None;
            }
            let written = write_one(store, &put).await;
            failed.fetch_or(written.is_err(), Ordering::Relaxed);
            Some(written)
        };
        let writes = stream::iter(puts).map(write).buffered(SIDE_BY_SIDE);
        let written: Vec<_> = writes.filter_map(std::future::ready).collect().await;
        let mut worst = None;
        for written in written {
            match written {
                Ok(version) => versions.push(version),
                Err(error) => worst = Some(worse(worst, error)),
            }
        }
        if let Some(error) = worst {
            return Err(error);
        }
    }
    Ok(versions)
}

/// Writes one record if it is in the expected state.
async fn write_one<S: Conditional>(store: &S, put: &Put) -> Result<Version, StoreError> {
    let unknown = |source: Reason| StoreError::Unknown { place: store.place().to_owned(), source };
    let conflict = || StoreError::Conflict(put.name.clone());
    let end = Instant::now() + store.patience();
    // The time after `last` is reserved for reading back.
    let last = end - store.attempt();
    let mut pauses = S::PAUSES.iter();
    // Whether an unconfirmed request may have taken effect, and whether it still may.
    let (mut doubted, mut under_way) = (false, false);
    step(&format!("put {}: send", put.name));
    let failure = loop {
        let failure = match store.send(put, last).await {
            Ok(Some(version)) => {
                step(&format!("put {}: answered", put.name));
                return Ok(version);
            }
            // The write succeeded, but its version has to be read back.
            Ok(None) => {
                doubted = true;
                break Failure::new(Fate::Silent, store.unversioned(&put.name));
            }
            Err(failure) => failure,
        };
        match failure.fate {
            Fate::Lapsed | Fate::Absent => match store.look(&put.name, end).await {
                Ok(found) => match settled(put, found) {
                    Settled::Ours(version) => return Ok(version),
                    Settled::Theirs => return Err(conflict()),
                    // Some stores reject both of two simultaneous writes.
                    Settled::AsBefore => {}
                },
                Err(looked) => return Err(unknown(looked.error)),
            },
            Fate::Refused | Fate::Missing => break failure,
            Fate::Unsent => {}
            Fate::Failed => doubted = true,
            Fate::Silent => (doubted, under_way) = (true, true),
        }
        let asked = failure.wait.unwrap_or_default();
        match pauses.next().map(|pause| asked.max(*pause)) {
            Some(pause) if Instant::now() + pause < last => sleep(pause).await,
            Some(_) | None => break failure,
        }
    };
    if !doubted {
        return Err(match failure.fate {
            Fate::Lapsed | Fate::Absent => conflict(),
            Fate::Missing | Fate::Refused | Fate::Unsent | Fate::Failed | Fate::Silent => {
                store.undone(failure)
            }
        });
    }
    match store.look(&put.name, end).await {
        Ok(found) => match settled(put, found) {
            Settled::Ours(version) => Ok(version),
            Settled::Theirs => Err(conflict()),
            Settled::AsBefore if under_way => Err(unknown(failure.error)),
            Settled::AsBefore => Err(store.unusable(failure.error)),
        },
        Err(_) => Err(unknown(failure.error)),
    }
}

/// What reading a record back shows about a write to it.
enum Settled {
    Ours(Version),
    Theirs,
    AsBefore,
}

fn settled(put: &Put, found: Option<Found>) -> Settled {
    match (found, &put.expected) {
        (Some(found), _) if found.bytes == put.bytes => Settled::Ours(found.version),
        (Some(found), Some(expected)) if found.version == *expected => Settled::AsBefore,
        (None, None) => Settled::AsBefore,
        (Some(_), _) | (None, Some(_)) => Settled::Theirs,
    }
}

/// Picks the error that leaves more uncertainty about what was written.
fn worse(one: Option<StoreError>, other: StoreError) -> StoreError {
    let rank = |error: &StoreError| match error {
        StoreError::Unknown { .. } => 2,
        StoreError::Conflict(_) => 0,
        StoreError::Missing(_)
        | StoreError::Damaged(_)
        | StoreError::Rewound { .. }
        | StoreError::Unusable { .. }
        | StoreError::Branch { .. } => 1,
    };
    match one {
        Some(one) if rank(&one) >= rank(&other) => one,
        Some(_) | None => other,
    }
}
