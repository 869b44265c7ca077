//! Finds the commits that the protected branch has pointed at, with the verifier's own search.

use std::collections::HashMap;

use countersign_change::request::{
    RecordedMerge, RecordedMerges, RequestError, WorkTree, config_at,
};
use countersign_core::trust::root::{MAX_BYTES, TrustRoot};
use countersign_project::git::{Commit, ObjectId};
use countersign_verify::beside::MergeEntry;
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
    let entries = Vec::from_iter(recorded.all().iter().map(|merge| &merge.entry));
    let is_signed_at = |position: usize, commit: &str| {
        recorded
            .all()
            .get(position)
            .and_then(|merge| entry_verified_at(commit, merge, tree))
            .is_some()
    };
    let mut commits: Vec<Commit> = Vec::new();
    for id in line::find_line(&graph, tip.as_str(), &entries, is_signed_at) {
        let Some(mut commit) = all.get(&id.parse()?).cloned() else { continue };
        if let Some(previous) = commits.last() {
            commit.parents.sort_by_key(|parent| *parent != previous.id);
        }
        commits.push(commit);
    }
    Ok(commits)
}

/// The part of that line after `base`; `None` if it does not lead through `base`.
pub(crate) fn line_after(
    tree: &WorkTree,
    base: Option<&ObjectId>,
    tip: &ObjectId,
) -> Result<Option<Vec<Commit>>, RequestError> {
    if base == Some(tip) {
        return Ok(Some(Vec::new()));
    }
    let mut line = find_line(tree, &tree.repository().commits(tip)?, tip)?;
    let Some(base) = base else { return Ok(Some(line)) };
    Ok(line.iter().position(|commit| commit.id == *base).map(|at| line.split_off(at + 1)))
}

fn entry_verified_at(commit: &str, merge: &RecordedMerge, tree: &WorkTree) -> Option<MergeEntry> {
    let commit = commit.parse().ok()?;
    let config = config_at(tree, &commit).ok()??;
    let path = format!("{}trust.json", tree.prefix());
    let root = tree.repository().file(&commit, &path, MAX_BYTES as u64).ok()??;
    MergeEntry::verified(&merge.envelope, &config.name, &TrustRoot::parse(&root).ok()?)
}
