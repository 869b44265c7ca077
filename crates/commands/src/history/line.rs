//! Finds the commits that the protected branch has pointed at, with the verifier's own search.

use std::collections::{BTreeSet, HashMap};

use countersign_change::request::{
    RecordedMerge, RecordedMerges, RequestError, WorkTree, config_at,
};
use countersign_core::trust::root::{MAX_BYTES, TrustRoot};
use countersign_project::git::{Commit, ObjectId};
use countersign_verify::beside::MergeEntry;
use countersign_verify::history::line::{self, Graph, Link};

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
    let mut commits: Vec<Commit> = Vec::new();
    for link in signed_links(tree, &graph, tip.as_str())? {
        let Some(mut commit) = all.get(&link.commit.parse()?).cloned() else { continue };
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

/// Only an entry that an applier has signed may lead away from the first parents.
fn signed_links<'g>(
    tree: &WorkTree,
    graph: &Graph<'g>,
    tip: &'g str,
) -> Result<Vec<Link<'g>>, RequestError> {
    let has_merges = graph.values().any(|parents| parents.len() > 1);
    let recorded = if has_merges { RecordedMerges::read(tree)? } else { RecordedMerges::default() };
    let mut merges = Vec::from_iter(recorded.all());
    loop {
        let links =
            line::find_line(graph, tip, &Vec::from_iter(merges.iter().map(|merge| &merge.entry)));
        let mut unsigned: BTreeSet<usize> = links.iter().filter_map(|link| link.detour).collect();
        unsigned.retain(|at| {
            merges.get(*at).is_some_and(|merge| verified_entry(merge, tree).is_none())
        });
        if unsigned.is_empty() {
            return Ok(links);
        }
        for at in unsigned.into_iter().rev() {
            merges.remove(at);
        }
    }
}

/// The keys are those of the entry's base. That commit is then on the line, so they are judged too.
fn verified_entry(merge: &RecordedMerge, tree: &WorkTree) -> Option<MergeEntry> {
    let base = merge.entry.base.parse().ok()?;
    let config = config_at(tree, &base).ok()??;
    let path = format!("{}trust.json", tree.prefix());
    let root = tree.repository().file(&base, &path, MAX_BYTES as u64).ok()??;
    MergeEntry::verified(&merge.envelope, &config.name, &TrustRoot::parse(&root).ok()?)
}
