//! Finds the commits that a branch has pointed at, for the verifier and for all other judges.
//!
//! Those are its first parents, unless somebody merges the branch into a pull request and that is then
//! fast-forwarded. Only an entry of the applier still tells where the branch was before.

use std::collections::{HashMap, HashSet};

use crate::beside::MergeEntry;

/// The parents of each commit, in order.
pub type Graph<'g> = HashMap<&'g str, Vec<&'g str>>;

/// A commit of the line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Link<'g> {
    /// Its id.
    pub commit: &'g str,
    /// If the commit before it is not its first parent, the position of the entry that says so. Nothing
    /// has verified that entry yet.
    pub detour: Option<usize>,
}

/// The line that ends with `tip`, oldest first. `entries` are oldest first too.
pub fn find_line<'g>(graph: &Graph<'g>, tip: &'g str, entries: &[&MergeEntry]) -> Vec<Link<'g>> {
    // The oldest entry decides, so that a key which is stolen later cannot lead around the past.
    let mut oldest: HashMap<&str, (usize, &MergeEntry)> = HashMap::new();
    for (position, entry) in entries.iter().enumerate() {
        if graph.contains_key(entry.last.as_str()) {
            oldest.entry(&entry.last).or_insert((position, entry));
        }
    }
    let ranks = rank_ancestors(graph, tip);
    // The newest merges may have no entry yet. They follow the last one that has.
    let mut leader = 0;
    let mut route = Vec::new();
    if let Some((position, entry)) = oldest.values().max_by_key(|(position, _)| *position) {
        leader = *position;
        route = path_between(graph, &ranks, tip, &entry.last);
    }

    let mut line = Vec::new();
    let mut next = Some(tip);
    while let Some((commit, parents)) = next.and_then(|id| graph.get_key_value(id)) {
        // A later entry, which anybody may have written, must not lead out of a recorded range.
        if let Some((position, entry)) = oldest.get(commit)
            && (route.is_empty() || *position < leader)
        {
            leader = *position;
            route = path_between(graph, &ranks, commit, &entry.base);
        }
        let first_parent = parents.first().copied();
        next = route.pop().or(first_parent);
        line.push(Link { commit, detour: (next != first_parent).then_some(leader) });
    }
    line.reverse();
    line
}

/// Numbers `tip` and its ancestors, each higher than its parents.
fn rank_ancestors<'g>(graph: &Graph<'g>, tip: &'g str) -> HashMap<&'g str, usize> {
    let mut ranks = HashMap::new();
    let mut path = vec![tip];
    while let Some(commit) = path.pop() {
        match graph.get(commit).into_iter().flatten().find(|parent| !ranks.contains_key(*parent)) {
            Some(parent) => path.extend([commit, *parent]),
            None => _ = ranks.insert(commit, ranks.len()),
        }
    }
    ranks
}

/// The ancestors of `start` down to `goal`, oldest first, each the first parent that leads there. Empty
/// if none does.
fn path_between<'g>(
    graph: &Graph<'g>,
    ranks: &HashMap<&str, usize>,
    start: &'g str,
    goal: &str,
) -> Vec<&'g str> {
    // No commit of a lower rank leads to the goal. That spares a search of the whole history.
    let Some(lowest) = ranks.get(goal) else { return Vec::new() };
    let mut visited = HashSet::new();
    let mut path = vec![start];
    while let Some(commit) = path.last().filter(|commit| **commit != goal) {
        let mut parents = graph.get(commit).into_iter().flatten();
        match parents.find(|parent| ranks.get(**parent) >= Some(lowest) && visited.insert(**parent))
        {
            Some(parent) => path.push(parent),
            None => _ = path.pop(),
        }
    }
    path.into_iter().skip(1).rev().collect()
}
