//! Tells what a comparison is without its guesses.
//!
//! An application that cannot be built is bound to all files that it may read, so that no edit gets past
//! the gate. A reader who signs nothing wants to hear of it only if it is known to read an edited file.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;

use super::discover::{Deployment, Node};
use super::manifests::{Destinations, notes_of};
use super::reads::Reads;

/// The parts of a comparison that differ if each application is bound only to what it is known to read.
#[derive(Clone, Debug, Default)]
pub struct WithoutGuesses {
    /// The texts of the old records of gaps, by path.
    pub(crate) old_records: BTreeMap<String, String>,
    /// Those of the new records.
    pub(crate) new_records: BTreeMap<String, String>,
    pub(crate) reads: Reads,
    pub(crate) notes: BTreeSet<String>,
    /// Whether an application that changes has a gap.
    pub(crate) has_gaps: bool,
}

impl WithoutGuesses {
    /// `None` if nothing is guessed.
    pub(crate) fn of(
        before: &Deployment,
        after: &Deployment,
        wanted: &Destinations,
    ) -> Option<Self> {
        if before.nodes.iter().chain(&after.nodes).all(|node| node.inputs.guessed_paths.is_empty())
        {
            return None;
        }
        let (old, new) = (before.select(wanted), after.select(wanted));
        let earlier: BTreeSet<String> =
            old.iter().map(|node| node.fingerprint_with(&node.known_bound())).collect();
        let mut changed = new.clone();
        changed.retain(|node| !earlier.contains(&node.fingerprint_with(&node.known_bound())));

        let mut reads = Reads::default();
        for deployment in [before, after] {
            let mut own = Reads::default();
            for node in deployment.readers(wanted) {
                own.add_known(&node.inputs, &deployment.tree);
            }
            reads.extend(own.paths().cloned());
        }
        Some(Self {
            old_records: known_records(&old),
            new_records: known_records(&new),
            reads,
            notes: notes_of(&changed),
            has_gaps: changed.iter().any(|node| !node.inputs.gaps.is_empty()),
        })
    }
}

impl Node {
    fn known_bound(&self) -> BTreeMap<String, String> {
        let mut bound = self.bound.clone();
        for path in &self.inputs.guessed_paths {
            bound.remove(if path.is_empty() { "." } else { path });
        }
        bound
    }
}

fn known_records(nodes: &[&Node]) -> BTreeMap<String, String> {
    let guessing = nodes.iter().filter(|node| !node.inputs.guessed_paths.is_empty());
    let records = guessing.filter_map(|node| node.record_of_gaps(&node.known_bound()));
    records.map(|record| (record.path, record.text)).collect_map()
}
