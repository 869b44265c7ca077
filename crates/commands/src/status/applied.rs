//! Tells applied plans from open ones by their digests. A project has thousands of the former, so
//! they are neither opened nor checked, and each ledger is read once.

use std::collections::BTreeMap;
use std::path::PathBuf;

use countersign_core::document::ids::Digest;
use countersign_ledger::ApplyAttempt;
use countersign_manifest::document::receipt::Outcome;
use countersign_project::config;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;

use super::{attempt_outcome, list_plans};
use crate::Session;
use crate::ledger::selection::LedgerSelection;
use crate::plan_files::{folder, receipts};

/// Up to this many applied plans, `status` examines and shows each of them.
pub const MAX_EXAMINED: usize = 10;

/// The plans of the project, by their folders.
#[derive(Default)]
pub(crate) struct Plans {
    pub(crate) applied: Vec<(PathBuf, Digest)>,
    /// Those that were written, and did not become ready.
    pub(crate) not_ready: Vec<PathBuf>,
    /// All others, including those that cannot be read or whose ledger cannot.
    pub(crate) open: Vec<PathBuf>,
}

/// The last apply of each plan in a ledger; `None` if that is unreadable.
type Attempts = Option<BTreeMap<Digest, ApplyAttempt>>;

/// Sorts the project's plans. The ledger decides, and receipts only where it has no apply.
///
/// # Errors
/// The folder of plans cannot be listed.
pub(crate) fn split(trusted: &Trusted, session: &mut Session<'_>) -> Result<Plans, WorkflowError> {
    let mut ledgers: Vec<(&config::Ledger, Attempts)> = Vec::new();
    let mut found = Plans::default();
    for path in list_plans(session)? {
        let Ok(folder) = folder::open(&path, trusted.config.limits.max_plan_bytes, session) else {
            found.open.push(path);
            continue;
        };
        let (digest, selection) =
            (Digest::of(&folder.bytes), LedgerSelection::for_plan(&folder.bytes));
        let configured = selection.configured(&trusted.config);
        if ledgers.iter().all(|(known, _)| *known != configured) {
            ledgers.push((configured, read_attempts(&selection, trusted, session)));
        }
        let attempts = ledgers.iter().find(|(known, _)| *known == configured);
        let outcome =
            attempts.and_then(|(_, all)| all.as_ref()).and_then(|all| match all.get(&digest) {
                Some(attempt) => attempt_outcome(attempt),
                None => receipts::read_receipts(&folder, digest, &trusted.root)
                    .newest
                    .map(|one| one.outcome),
            });
        if outcome == Some(Outcome::Applied) {
            found.applied.push((path, digest));
        } else if outcome == Some(Outcome::NotReady) {
            found.not_ready.push(path);
        } else {
            found.open.push(path);
        }
    }
    Ok(found)
}

fn read_attempts(
    selection: &LedgerSelection,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Attempts {
    match selection.open_if_available(trusted, session).ok()? {
        Some(ledger) => ledger.last_attempts().ok(),
        None => Some(BTreeMap::new()),
    }
}
