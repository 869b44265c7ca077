//! Finds the dependents of changes to a stack. A deletion affects all transitive dependents. An
//! in-place update affects only direct ones, whose values may change.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::Edge;

use super::blast_radius::{MAX_DEPENDENTS, Walk};

/// Walks the edges backwards from `starts`. A value of `true` marks a deleted resource.
pub fn walk<'e>(
    starts: &BTreeMap<ResourceId, bool>,
    changed: &BTreeSet<&ResourceId>,
    edges: impl IntoIterator<Item = &'e Edge>,
) -> Walk {
    let mut into: BTreeMap<&ResourceId, Vec<&Edge>> = BTreeMap::new();
    for edge in edges {
        into.entry(&edge.to).or_default().push(edge);
    }
    let mut walk = Walk::default();
    let mut dependents = 0usize;
    // Process deletions first, so that nothing is skipped for being seen as a direct dependent.
    let mut front: Vec<(&ResourceId, bool)> = starts.iter().map(|(id, goes)| (id, *goes)).collect();
    front.sort_by_key(|(_, goes)| *goes);
    let mut closed: BTreeSet<&ResourceId> = BTreeSet::new();
    while let Some((to, goes)) = front.pop() {
        if goes && !closed.insert(to) {
            continue;
        }
        for edge in into.get(to).into_iter().flatten() {
            if !walk.reached.contains(&edge.from) && !changed.contains(&edge.from) {
                if dependents >= MAX_DEPENDENTS {
                    walk.truncated = true;
                    continue;
                }
                dependents += 1;
            }
            walk.reached.insert(edge.from.clone());
            walk.edges.insert((*edge).clone());
            if goes {
                front.push((&edge.from, true));
            }
        }
    }
    walk
}
