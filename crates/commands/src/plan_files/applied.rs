//! Tells applied plans from open ones by their digests. A project has thousands of the former, so
//! they are neither opened nor checked, and each ledger is read once.

use std::collections::BTreeMap;
use std::path::PathBuf;

use countersign_core::document::ids::Digest;
use countersign_ledger::{ApplyAttempt, AttemptState};
use countersign_manifest::document::receipt::Outcome;
use countersign_project::attestations::read_change;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_project::{config, files};

use super::{folder, receipts};
use crate::Session;
use crate::ledger::selection::LedgerSelection;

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

/// Folders beneath `plans/` that hold a plan, or a change that signs paths outside its plans.
pub fn list_plans(session: &Session<'_>) -> Result<Vec<PathBuf>, WorkflowError> {
    let project = session.project()?;
    let root = files::open_folder(&project)?;
    let mut found = Vec::new();
    let entries = match root.folder("plans") {
        Ok(folder) => folder.entries()?,
        Err(error) if error.is_absent() => Vec::new(),
        Err(error) => return Err(error.into()),
    };
    for entry in entries.iter().filter(|entry| entry.folder) {
        let path = project.join("plans").join(&entry.name);
        let change = || read_change(&root.folder(&format!("plans/{}", entry.name)).ok()?);
        if path.join("plan.json").exists() || change().is_some_and(|one| one.has_other_paths()) {
            let typed = path.strip_prefix(&session.directory).map_or(path.clone(), PathBuf::from);
            found.push(typed);
        }
    }
    Ok(found)
}

/// How an apply ended, if it did.
pub(crate) fn attempt_outcome(round: &ApplyAttempt) -> Option<Outcome> {
    match &round.state {
        AttemptState::Finished { outcome, .. } => Some(*outcome),
        // It stopped before its first write, so nothing changed.
        AttemptState::Stopped { outcome: Outcome::FailedClean, .. } => Some(Outcome::FailedClean),
        AttemptState::Begun | AttemptState::Stopped { .. } | AttemptState::Resumed => None,
    }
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
