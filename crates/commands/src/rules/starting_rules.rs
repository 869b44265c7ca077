//! The rules that a project was first pushed with. Nobody could approve the commits that led to them,
//! so the history of the rules is checked from there on.

use std::collections::BTreeSet;

use countersign_change::request::{
    RecordedMerges, RemoteBranches, RequestError, WorkTree, config_at, protected_config,
};
use countersign_core::document::exit_code::Code;
use countersign_core::trust::root::{MAX_BYTES, TrustRoot};
use countersign_ledger::Ledger;
use countersign_project::git::{Commit, ObjectId};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_project::{config, standing};

use crate::ledger::selection::LedgerSelection;
use crate::session::checkout;
use crate::{Session, history};

/// Records the tip of the protected branch as the starting point, unless there is one. Returns the
/// commit that counts.
///
/// # Errors
/// The project is not pushed, or its ledger is local, cannot be written or is not its first shared one.
pub fn record(trusted: &Trusted, session: &mut Session<'_>) -> Result<String, WorkflowError> {
    if matches!(trusted.config.ledger, config::Ledger::Local(_)) {
        return Err(WorkflowError::new(Code::Error, "a local ledger keeps no starting point")
            .hint("`countersign ci setup HOST` creates a shared one"));
    }
    let tree = checkout::open(checkout::LOCAL_TIMEOUT, session)?;
    let branches = RemoteBranches::list(&tree)?;
    let protected = branches.protected()?;
    tree.repository().fetch_commits(&branches.remote, &[&protected.head])?;
    if config_at(&tree, &protected.head)?.is_none() {
        let message = format!("{} does not have the project yet", protected.branch.short());
        return Err(WorkflowError::new(Code::Error, message)
            .hint("commit countersign.toml and trust.json, push them, and run this again"));
    }
    history::fetch_if_used(&tree, &protected.head)?;
    let ledger = LedgerSelection::default().open(trusted, session)?;
    ledger.record_start(protected.head.as_str())?;
    // What is recorded may not be what counts.
    let start = find(&tree, &protected.head, session).ok_or_else(|| {
        WorkflowError::new(Code::Error, "this ledger cannot set the starting point")
            .because("only the first shared ledger in the history of countersign.toml can, and that one has none or cannot be read")
            .hint("name the commit in the job instead: `countersign ci merged --rules-since COMMIT`")
    })?;
    Ok(start.to_string())
}

/// The starting point of the branch that ends at `tip`. `None` if there is none or it cannot be read:
/// every change of the rules then needs its approval. The records beside the branch must be fetched.
pub(crate) fn find(tree: &WorkTree, tip: &ObjectId, session: &mut Session<'_>) -> Option<ObjectId> {
    let repository = tree.repository();
    let recorded: ObjectId =
        first_shared_ledger(tree, tip, session)?.start().ok()??.parse().ok()?;
    // Once a team has merged a plan or a standing approval the gate is in use, whenever the record was
    // written. A folder of that name may be older than the project.
    let folders = ["plans", standing::FOLDER].map(|folder| format!("{}{folder}", tree.prefix()));
    let commits = repository.commits_changing(&recorded, &folders).ok()?;
    let has_project = |commit: &ObjectId| !matches!(config_at(tree, commit), Ok(None));
    let first_use =
        commits.iter().find(|commit| has_project(commit) && !has_one_person(tree, commit));
    let start = match first_use {
        Some(first) => repository.resolve_revision(&format!("{first}^")).ok()??,
        None => recorded,
    };
    let start = before_recorded_plans(tree, start).ok()?;
    repository.is_ancestor(&start, tip).ok()?.then_some(start)
}

/// The base of a team's first merge with plans on the records branch, if that is before `start`. An entry
/// can only make more changes need approval here, so its signature is not asked for.
fn before_recorded_plans(tree: &WorkTree, start: ObjectId) -> Result<ObjectId, RequestError> {
    let recorded = RecordedMerges::read(tree)?;
    let with_plans = recorded.all().iter().filter(|merge| !merge.records.documents().is_empty());
    let bases: BTreeSet<&str> = with_plans.map(|merge| merge.entry.base.as_str()).collect();
    if bases.is_empty() {
        return Ok(start);
    }
    let all = tree.repository().commits(&start)?;
    let mut line = Commit::first_parents(&all, &start).into_iter().map(|commit| &commit.id);
    let first = line.find(|commit| {
        bases.contains(commit.as_str())
            && history::uses_refs(tree, commit)
            && !has_one_person(tree, commit)
    });
    Ok(first.cloned().unwrap_or(start))
}

pub(super) fn has_one_person(tree: &WorkTree, commit: &ObjectId) -> bool {
    let path = format!("{}trust.json", tree.prefix());
    let bytes = tree.repository().file(commit, &path, MAX_BYTES as u64).ok().flatten();
    let root = bytes.and_then(|bytes| TrustRoot::parse(&bytes).ok());
    root.is_some_and(|root| root.principals().filter(|one| !one.is_machine()).count() == 1)
}

/// A push past the check could name a ledger of its own, so only the first one is asked.
fn first_shared_ledger(
    tree: &WorkTree,
    tip: &ObjectId,
    session: &mut Session<'_>,
) -> Option<std::sync::Arc<Ledger>> {
    let path = format!("{}countersign.toml", tree.prefix());
    for commit in tree.repository().commits_changing(tip, &[path]).ok()? {
        let Some(config) = config_at(tree, &commit).ok()? else { continue };
        if matches!(config.ledger, config::Ledger::Local(_)) {
            continue;
        }
        // Outside a job, only programs and addresses that the protected branch still has are used.
        let is_confirmed = session.trusted.is_some()
            || config.external_access().is_subset(&protected_config(tree).ok()??.external_access());
        if !is_confirmed {
            return None;
        }
        let folder = checkout::extract_rules(tree, &commit, session).ok()?;
        let rules = Trusted::load(folder.path()).ok()?;
        return LedgerSelection::default()
            .open(&rules, &mut session.with_rules(folder.path()))
            .ok();
    }
    None
}
