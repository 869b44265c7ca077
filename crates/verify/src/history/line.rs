//! Finds the commits that a branch has pointed at, for the verifier and for all other judges.
//!
//! Those are its first parents, unless somebody merges the branch into a pull request and that is then
//! fast-forwarded. Only an entry of the applier still tells where the branch was before.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::iter::successors;

use countersign_core::document::ids::Label;
use countersign_core::trust::root::TrustRoot;

use crate::beside::MergeEntry;

/// The parents of each commit, in order.
pub type Graph<'g> = HashMap<&'g str, Vec<&'g str>>;

/// What an entry claims, and the envelope that may show an applier to have said so.
pub type ClaimedEntry<'e> = (&'e MergeEntry, &'e [u8]);

/// A step of the line that does not go to the first parent.
struct Detour<'g> {
    /// The position of the entry that leads there.
    entry: usize,
    first_parent: &'g str,
    taken_parent: &'g str,
}

/// The line that ends with `tip`, oldest first. `claimed` is oldest first too. `trust_at` reads the
/// project's name and its `trust.json` in a commit.
pub fn find_line<'g>(
    graph: &Graph<'g>,
    tip: &'g str,
    claimed: &[ClaimedEntry<'_>],
    mut trust_at: impl FnMut(&str) -> Option<(Label, TrustRoot)>,
) -> Vec<&'g str> {
    let mut entries: BTreeMap<usize, &MergeEntry> =
        claimed.iter().map(|(entry, _)| *entry).enumerate().collect();
    loop {
        let (line, detours) = follow(graph, tip, &entries);
        let on_line: HashSet<&str> = line.iter().copied().collect();
        let refused = detours.into_iter().find(|detour| {
            let side =
                successors(Some(detour.first_parent), |commit| graph.get(commit)?.first().copied());
            let skipped: HashSet<&str> =
                side.take_while(|commit| !on_line.contains(commit)).collect();
            let envelope = claimed.get(detour.entry).map_or(&[][..], |(_, envelope)| envelope);
            // The side that is left must agree. Otherwise an entry could lead to keys that vouch for it, or
            // around the revocation of its own key.
            entries.range(..detour.entry).any(|(_, older)| skipped.contains(older.last.as_str()))
                || !is_valid(envelope, trust_at(detour.first_parent))
                || !is_valid(envelope, trust_at(detour.taken_parent))
        });
        let Some(detour) = refused else { return line };
        entries.remove(&detour.entry);
    }
}

/// Whether an entry is valid under the name and the `trust.json` of a commit.
pub(super) fn is_valid(envelope: &[u8], trust: Option<(Label, TrustRoot)>) -> bool {
    trust.is_some_and(|(project, root)| MergeEntry::verified(envelope, &project, &root).is_some())
}

/// The line that the entries claim, oldest first, and its detours, newest first.
fn follow<'g>(
    graph: &Graph<'g>,
    tip: &'g str,
    entries: &BTreeMap<usize, &MergeEntry>,
) -> (Vec<&'g str>, Vec<Detour<'g>>) {
    // The oldest entry decides, so that a key which is stolen later cannot lead around the past.
    let mut oldest: HashMap<&str, (usize, &MergeEntry)> = HashMap::new();
    for (&position, entry) in entries {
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
    let mut detours = Vec::new();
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
        line.push(*commit);
        if let Some((first_parent, taken_parent)) = first_parent.zip(next)
            && first_parent != taken_parent
        {
            detours.push(Detour { entry: leader, first_parent, taken_parent });
        }
    }
    line.reverse();
    (line, detours)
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
