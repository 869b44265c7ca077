//! Finds the commits that a branch has pointed at, for the verifier and for all other judges.
//!
//! Those are its first parents, unless somebody merges the branch into a pull request and that is then
//! fast-forwarded. An entry of the applier tells where the branch was before, and committed records
//! allow a guess.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::iter::successors;
use std::ops::RangeInclusive;

use countersign_core::document::ids::Label;
use countersign_core::trust::root::TrustRoot;

use super::MAX_COMMITS_PER_MERGE;
use super::fast_forward::Fork;
use crate::beside::MergeEntry;

/// The parents of each commit, in order.
pub type Graph<'g> = HashMap<&'g str, Vec<&'g str>>;

/// What an entry claims, and the envelope that may show an applier to have said so.
pub type ClaimedEntry<'e> = (&'e MergeEntry, &'e [u8]);

/// Reads the commits of a [`Graph`]. Each is compared with its first parent.
pub trait CommitReader {
    /// The project's name and its `trust.json` in a commit.
    fn trust(&mut self, commit: &str) -> Option<(Label, TrustRoot)>;
    /// The files that a commit writes in `plans/`, from the project's directory.
    fn plan_files(&mut self, commit: &str) -> Vec<String>;
    /// Whether a commit changes anything but records, or cannot be read.
    fn has_edits(&mut self, commit: &str) -> bool;
}

/// The commits that a branch has pointed at.
#[derive(Debug, Default)]
pub struct Line<'g> {
    /// Oldest first.
    pub commits: Vec<&'g str>,
    /// Those that follow their second parent without an entry. The commits of the first are not judged,
    /// so people must have signed their result: the merge of such a commit needs a committed document.
    pub guessed: HashSet<&'g str>,
}

/// A step of the line that does not go to the first parent.
struct Detour<'g> {
    /// The position of the entry that leads there.
    entry: usize,
    first_parent: &'g str,
    taken_parent: &'g str,
}

/// The line that ends with `tip`. `claimed` is oldest first. `may_guess` says whether a merge commit may
/// be taken for a fast-forward.
pub fn find_line<'g>(
    graph: &Graph<'g>,
    tip: &'g str,
    claimed: &[ClaimedEntry<'_>],
    may_guess: &dyn Fn(&str) -> bool,
    reader: &mut dyn CommitReader,
) -> Line<'g> {
    let mut entries: BTreeMap<usize, &MergeEntry> =
        claimed.iter().map(|(entry, _)| *entry).enumerate().collect();
    loop {
        let (line, detours) = follow(graph, tip, &entries, may_guess, reader);
        let on_line: HashSet<&str> = line.commits.iter().copied().collect();
        let refused = detours.into_iter().find(|detour| {
            let side = first_parents(graph, detour.first_parent);
            let skipped: HashSet<&str> =
                side.take_while(|commit| !on_line.contains(commit)).collect();
            let envelope = claimed.get(detour.entry).map_or(&[][..], |(_, envelope)| envelope);
            // The side that is left must agree. Otherwise an entry could lead to keys that vouch for it, or
            // around the revocation of its own key.
            entries.range(..detour.entry).any(|(_, older)| skipped.contains(older.last.as_str()))
                || !is_valid(envelope, reader.trust(detour.first_parent))
                || !is_valid(envelope, reader.trust(detour.taken_parent))
        });
        let Some(detour) = refused else { return line };
        entries.remove(&detour.entry);
    }
}

/// The last commits of the recorded merges that the graph has, and that are not among the `judged` ones.
///
/// A merge can have an old commit as its first parent, and so take back all that came after it. Anybody
/// can write commits whose own keys vouch for an entry, so such a merge counts only if its history passes.
pub fn find_bypassed<'e>(
    graph: &Graph<'_>,
    judged: &HashSet<&str>,
    claimed: &[ClaimedEntry<'e>],
    reader: &mut dyn CommitReader,
) -> BTreeSet<&'e str> {
    let left_out = claimed.iter().filter(|(entry, envelope)| {
        graph.contains_key(entry.last.as_str())
            && !judged.contains(entry.last.as_str())
            && is_valid(envelope, reader.trust(&entry.base))
    });
    left_out.map(|&(entry, _)| entry.last.as_str()).collect()
}

/// Whether a merge may take back an edit that one of its [guessed](Line::guessed) commits brings. That may be
/// a push on the first parents and its revert, around the merge that was the second parent.
///
/// `skips` are the positions of those commits. `edits` gives the paths that a run of commits changes, and
/// none for an empty run.
///
/// # Errors
/// The first error of `edits`.
pub fn undoes_skipped<E>(
    merge: &RangeInclusive<usize>,
    skips: &[usize],
    mut edits: impl FnMut(RangeInclusive<usize>) -> Result<BTreeSet<String>, E>,
) -> Result<bool, E> {
    for &at in skips {
        let brought = edits(at..=at)?;
        let later = edits(at + 1..=*merge.end())?;
        if !brought.is_subset(&edits(merge.clone())?) || !brought.is_disjoint(&later) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Whether an entry is valid under the name and the `trust.json` of a commit.
fn is_valid(envelope: &[u8], trust: Option<(Label, TrustRoot)>) -> bool {
    trust.is_some_and(|(project, root)| MergeEntry::verified(envelope, &project, &root).is_some())
}

fn first_parents<'g>(graph: &Graph<'g>, start: &'g str) -> impl Iterator<Item = &'g str> {
    successors(Some(start), |commit| graph.get(commit)?.first().copied())
}

/// The line that the entries claim, oldest first, and its detours, newest first.
fn follow<'g>(
    graph: &Graph<'g>,
    tip: &'g str,
    entries: &BTreeMap<usize, &MergeEntry>,
    may_guess: &dyn Fn(&str) -> bool,
    reader: &mut dyn CommitReader,
) -> (Line<'g>, Vec<Detour<'g>>) {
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

    let mut line = Line::default();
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
        next = parents.first().copied();
        if let Some(taken_parent) = route.pop() {
            if let Some(first_parent) = next.replace(taken_parent)
                && first_parent != taken_parent
            {
                detours.push(Detour { entry: leader, first_parent, taken_parent });
            }
        } else if may_guess(commit)
            && let [first, second] = *parents.as_slice()
            && let Some(skipped) = own_commits(graph, &ranks, first, second)
            && skipped.iter().all(|commit| !oldest.contains_key(commit))
        {
            let has_one_parent = |id: &&str| graph.get(id).is_some_and(|all| all.len() == 1);
            let later = line.commits.iter().rev().take(MAX_COMMITS_PER_MERGE).copied();
            let later = Vec::from_iter(later.take_while(has_one_parent));
            let skipped = Vec::from_iter(skipped.into_iter().rev().filter(has_one_parent));
            let is_new = |id: &&str| path_between(graph, &ranks, first, id).is_empty();
            let side = first_parents(graph, second).take(MAX_COMMITS_PER_MERGE);
            let brought = Vec::from_iter(side.take_while(|id| *id != first && is_new(id)));
            let fork = Fork { brought: &brought, skipped: &skipped, later: &later };
            if !skipped.is_empty() && fork.is_likely(reader) && fork.may_skip(reader) {
                line.guessed.insert(commit);
                next = Some(second);
            }
        }
        line.commits.push(commit);
    }
    line.commits.reverse();
    (line, detours)
}

/// The commit `head` and its first parents, as far as `branch` lacks them, newest first. `None` if they
/// are too many for a pull request, or have merged anything but commits of that branch.
fn own_commits<'g>(
    graph: &Graph<'g>,
    ranks: &HashMap<&str, usize>,
    head: &'g str,
    branch: &'g str,
) -> Option<Vec<&'g str>> {
    let is_on_branch =
        |commit: &str| commit == branch || !path_between(graph, ranks, branch, commit).is_empty();
    let mut own = Vec::new();
    for commit in first_parents(graph, head).take(MAX_COMMITS_PER_MERGE + 1) {
        if is_on_branch(commit) {
            return Some(own);
        }
        if !graph.get(commit)?.iter().skip(1).all(|merged| is_on_branch(merged)) {
            break;
        }
        own.push(commit);
    }
    None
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
