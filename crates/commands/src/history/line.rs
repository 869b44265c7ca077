//! Finds the commits that the protected branch has pointed at, with the verifier's own search.

use std::collections::HashMap;

use countersign_change::request::{RecordedMerges, RequestError, WorkTree, config_at};
use countersign_core::document::ids::Label;
use countersign_core::trust::root::{MAX_BYTES, TrustRoot};
use countersign_project::git::{Commit, ObjectId};
use countersign_verify::history::line::{self, Graph};

/// The line among `all` that ends with `tip`, oldest first. Each commit has its predecessor as first parent.
pub(crate) fn find_line(
    tree: &WorkTree,
    all: &HashMap<ObjectId, Commit>,
    tip: &ObjectId,
) -> Result<Vec<Commit>, RequestError> {
    let graph: Graph<'_> = all
        .iter()
        .map(|(id, commit)| (id.as_str(), commit.parents.iter().map(ObjectId::as_str).collect()))
        .collect();
    let has_merges = graph.values().any(|parents| parents.len() > 1);
    let recorded = if has_merges { RecordedMerges::read(tree)? } else { RecordedMerges::default() };
    let entries = recorded.all().iter().map(|merge| (&merge.entry, merge.envelope.as_slice()));
    let entries = Vec::from_iter(entries);
    let mut commits: Vec<Commit> = Vec::new();
    for id in line::find_line(&graph, tip.as_str(), &entries, |commit| trust_at(tree, commit)) {
        let Some(mut commit) = all.get(&id.parse()?).cloned() else { continue };
        if let Some(previous) = commits.last() {
            commit.parents.sort_by_key(|parent| *parent != previous.id);
        }
        commits.push(commit);
    }
    Ok(commits)
}

/// The part of that line after `base`; without a base, all of it. Where no entry leads the line through
/// `base`, these are the first parents that descend from `base`.
///
/// # Errors
/// The commits or the records branch cannot be read.
pub fn line_after(
    tree: &WorkTree,
    base: Option<&ObjectId>,
    tip: &ObjectId,
) -> Result<Vec<Commit>, RequestError> {
    if base == Some(tip) {
        return Ok(Vec::new());
    }
    let mut all = tree.repository().commits(tip)?;
    let mut line = find_line(tree, &all, tip)?;
    let Some(base) = base else { return Ok(line) };
    if let Some(position) = line.iter().position(|commit| commit.id == *base) {
        return Ok(line.split_off(position + 1));
    }
    let descendants = tree.repository().first_parents_after(base, tip)?;
    Ok(descendants.iter().filter_map(|id| all.remove(id)).collect())
}

/// The project's name and its trust.json in a commit.
fn trust_at(tree: &WorkTree, commit: &str) -> Option<(Label, TrustRoot)> {
    let commit = commit.parse().ok()?;
    let config = config_at(tree, &commit).ok()??;
    let path = format!("{}trust.json", tree.prefix());
    let root = tree.repository().file(&commit, &path, MAX_BYTES as u64).ok()??;
    Some((config.name, TrustRoot::parse(&root).ok()?))
}
