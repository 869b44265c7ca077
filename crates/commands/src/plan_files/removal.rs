//! Removes applied plans from the work tree, as a part of a later request. Nothing else may write to the
//! protected branch. The history keeps them.

use std::collections::{BTreeMap, BTreeSet};

use countersign_change::request::{
    ChangeSet, Destination, RULES_TARGET, TargetName, WorkTree, claim_removals, target_of_plan,
};
use countersign_core::document::ids::{Digest, Label};
use countersign_core::error_chain;
use countersign_ledger::AttemptState;
use countersign_manifest::document::receipt::Outcome;
use countersign_project::attestations::changes_in;
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_project::{config, files};
use countersign_review::sanitize::sanitize_prose;

use super::applied;
use super::folder;
use crate::Session;
use crate::ledger::selection::LedgerSelection;

/// Deletes the folders of the applied plans that this request may remove, and returns their names.
/// `planned` are the request's own plans: without news of those, there is no commit to remove others with.
///
/// # Errors
/// A folder cannot be deleted. If the plans cannot be claimed, they stay, with a warning.
pub fn remove_applied(
    tree: &WorkTree,
    planned: &[String],
    to: &Destination,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<Vec<String>, WorkflowError> {
    if !trusted.config.sign_sources || !has_unpublished(tree, planned, to)? {
        return Ok(Vec::new());
    }
    let mut applied = applied_plans(trusted, session)?;
    applied.retain(|name| !planned.contains(name));
    if applied.is_empty() {
        return Ok(Vec::new());
    }
    let names = claim_removals(tree, &trusted.config.name, &applied, to).unwrap_or_else(|error| {
        let why = sanitize_prose(&error_chain::to_line(&error));
        session.warn(&format!("warning: applied plans stay in plans/ for now: {why}"));
        Vec::new()
    });
    remove_folders(&names, session)?;
    Ok(names)
}

/// Deletes those of the named plans that were applied, and returns their names. The revert of a request
/// brings back the plans that it removed, and their used approvals would fail its check. The plan of an
/// emergency may be back for its review, so it goes only if `changes` bring its edits back too.
pub(crate) fn remove_brought_back(
    mut names: Vec<String>,
    changes: &ChangeSet,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<Vec<String>, WorkflowError> {
    if names.is_empty() {
        return Ok(names);
    }
    let applied = applied_plans(trusted, session)?;
    names.retain(|name| applied.contains(name) || is_relanded(name, changes, trusted, session));
    let project = files::open_folder(&session.project()?)?;
    for (_, change) in changes_in(&project.folder("plans")?) {
        let mut listed = change.content().plans.keys();
        if !change.has_other_paths() && listed.all(|plan| names.contains(&plan.to_string())) {
            names.push(change.content().name.to_string());
        }
    }
    remove_folders(&names, session)?;
    Ok(names)
}

/// Whether a plan was applied, and `changes` make its edits again.
fn is_relanded(
    name: &str,
    changes: &ChangeSet,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> bool {
    let limit = trusted.config.limits.max_plan_bytes;
    let path = session.project().map(|project| project.join("plans").join(name));
    let Ok(folder) = path.and_then(|path| folder::open(&path, limit, session)) else {
        return false;
    };
    let paths = changes.paths_of_plan(&folder.bytes, &trusted.config);
    let ledger = LedgerSelection::for_plan(&folder.bytes).open_if_available(trusted, session);
    let outcome =
        ledger.ok().flatten().and_then(|ledger| ledger.outcome(Digest::of(&folder.bytes)));
    outcome.is_some() && changes.differences.iter().any(|one| paths.contains(&one.path))
}

fn remove_folders(names: &[String], session: &mut Session<'_>) -> Result<(), WorkflowError> {
    let project = files::open_folder(&session.project()?)?;
    for name in names {
        project.folder("plans")?.remove_folder(name)?;
        session.note(&format!("Removed plans/{name}: it was applied, and the history keeps it."));
    }
    Ok(())
}

fn has_unpublished(
    tree: &WorkTree,
    planned: &[String],
    to: &Destination,
) -> Result<bool, WorkflowError> {
    for name in planned {
        let folder = format!("{}plans/{name}", tree.prefix());
        if !tree.repository().work_tree_changes(&to.parent, Some(&folder))?.is_empty() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The names of the plans that nobody has to act on any more.
fn applied_plans(
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Result<BTreeSet<String>, WorkflowError> {
    let mut by_target: BTreeMap<TargetName, Vec<(String, Digest)>> = BTreeMap::new();
    for path in applied::list_plans(session)? {
        let folder = folder::open(&path, trusted.config.limits.max_plan_bytes, session);
        if let (Ok(folder), Some(name)) = (folder, path.file_name().and_then(|name| name.to_str()))
            && let Some(target) = target_of_plan(&folder.bytes)
            // The plans of rule changes are the proof that today's rules were approved.
            && target.1.as_str() != RULES_TARGET
        {
            by_target.entry(target).or_default().push((name.to_owned(), Digest::of(&folder.bytes)));
        }
    }
    let mut ledgers_read: Vec<&config::Ledger> = Vec::new();
    let (mut done, mut names) = (BTreeSet::new(), BTreeSet::new());
    for ((environment, target), plans) in by_target {
        let selection = LedgerSelection::of(&environment, &target);
        let configured = selection.configured(&trusted.config);
        if !ledgers_read.contains(&configured) {
            ledgers_read.push(configured);
            done.extend(done_in_ledger(&selection, trusted, session).unwrap_or_default());
        }
        names.extend(
            plans.into_iter().filter(|(_, plan)| done.contains(plan)).map(|(name, _)| name),
        );
    }
    settle_changes(&mut names, session)?;
    Ok(names)
}

/// A change has the diffs and the approvals of its plans, so it goes with the last of them.
fn settle_changes(
    applied: &mut BTreeSet<String>,
    session: &Session<'_>,
) -> Result<(), WorkflowError> {
    let Ok(plans) = files::open_folder(&session.project()?)?.folder("plans") else { return Ok(()) };
    for (_, change) in changes_in(&plans) {
        let name = change.content().name.to_string();
        let is_done =
            |plan: &Label| applied.contains(plan.as_str()) || plans.folder(plan.as_str()).is_err();
        let listed = change.content().plans.keys();
        if listed.clone().all(is_done) && (applied.contains(&name) || !change.has_other_paths()) {
            applied.insert(name);
        } else if change.has_other_paths() {
            // Whoever signs it again must be shown all of its plans.
            applied.remove(&name);
            listed.for_each(|plan| _ = applied.remove(plan.as_str()));
        }
    }
    Ok(())
}

/// The plans whose last apply succeeded; `None` if this job cannot read the ledger. Those of emergencies
/// are left out, because their reviews are added to their folders.
fn done_in_ledger(
    selection: &LedgerSelection,
    trusted: &Trusted,
    session: &mut Session<'_>,
) -> Option<Vec<Digest>> {
    let ledger = selection.open_if_available(trusted, session).ok()??;
    let mut attempts = ledger.last_attempts().ok()?;
    for (stored, _) in ledger.emergencies().ok()? {
        attempts.remove(&stored.plan);
    }
    attempts.retain(|_, last| {
        matches!(last.state, AttemptState::Finished { outcome: Outcome::Applied, .. })
    });
    Some(attempts.into_keys().collect())
}
