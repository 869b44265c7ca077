//! Finds rules that a merge commit leaves behind. With a first parent from before the project was set up,
//! any rules would look like its first ones, which need no approval.

use std::collections::HashSet;

use countersign_change::request::{RecordedMerges, RequestError, WorkTree, config_at};
use countersign_project::git::{Commit, ObjectId};

use super::starting_rules::has_one_person;

/// The first commits, off the first parents of `tip`, in which a team has used rules that do not descend
/// from rules on the first parents. The pull request that sets a project up has such rules too, but no
/// signatures and no entry.
pub(crate) fn first_uses(tree: &WorkTree, tip: &ObjectId) -> Result<Vec<ObjectId>, RequestError> {
    let commits = commits_with_own_rules(tree, tip)?;
    if commits.is_empty() {
        return Ok(Vec::new());
    }
    let recorded = RecordedMerges::read(tree)?;
    let decisions = [format!("{}plans/*/approvals/*", tree.prefix())];
    let signatures = tree.repository().changes_of(&Vec::from_iter(&commits), &decisions)?;
    let mut in_use = HashSet::new();
    let mut first = Vec::new();
    for (commit, signatures) in commits.iter().zip(signatures) {
        if commit.parents.iter().any(|parent| in_use.contains(parent)) {
            in_use.insert(&commit.id);
        } else if !signatures.is_empty() || recorded.ending_at(&commit.id).is_some() {
            in_use.insert(&commit.id);
            first.push(commit.id.clone());
        }
    }
    Ok(first)
}

/// The commits whose rules need approval to change, and that descend from no such commit among the first
/// parents. Parents come before their children.
fn commits_with_own_rules(tree: &WorkTree, tip: &ObjectId) -> Result<Vec<Commit>, RequestError> {
    let all = tree.repository().commits(tip)?;
    let first_parents: HashSet<&ObjectId> =
        Commit::first_parents(&all, tip).into_iter().map(|commit| &commit.id).collect();
    if first_parents.len() == all.len() {
        return Ok(Vec::new());
    }
    let commits = Commit::children_first(&all, tip);
    let rules =
        ["countersign.toml", "trust.json"].map(|file| format!(":(literal){}{file}", tree.prefix()));
    let changes = tree.repository().changes_of(&commits, &rules)?;
    let mut guarded = HashSet::new();
    let mut descendants = HashSet::new();
    let mut own = Vec::new();
    for (commit, changes) in commits.into_iter().zip(changes).rev() {
        let Commit { id, parents, .. } = commit;
        let is_first_parent = first_parents.contains(id);
        if !is_first_parent && parents.iter().any(|parent| descendants.contains(parent)) {
            descendants.insert(id);
            continue;
        }
        let is_guarded = if changes.is_empty() {
            parents.first().is_some_and(|parent| guarded.contains(parent))
        } else {
            config_at(tree, id)?.is_some_and(|config| config.approve_rule_changes)
                && !has_one_person(tree, id)
        };
        if is_guarded {
            guarded.insert(id);
            if is_first_parent {
                descendants.insert(id);
            } else {
                own.push(commit.clone());
            }
        }
    }
    Ok(own)
}
