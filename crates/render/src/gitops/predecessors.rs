//! Finds the old version of an application.

use std::collections::BTreeMap;

use super::discover::Node;
use super::inputs::Inputs;

/// The applications before a change, by name.
pub(super) struct Predecessors<'n>(BTreeMap<String, Vec<&'n Node>>);

impl<'n> Predecessors<'n> {
    pub(super) fn among(old: &[&'n Node]) -> Self {
        let mut by_name: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for node in old {
            by_name.entry(node.application.id()).or_default().push(*node);
        }
        Self(by_name)
    }

    /// The most similar application of the same name, in any cluster.
    pub(super) fn of(&self, new: &Node) -> Option<&'n Node> {
        self.most_similar(new, |_| true)
    }

    /// The same, among those that deploy to its cluster.
    pub(super) fn in_same_cluster(&self, new: &Node) -> Option<&'n Node> {
        self.most_similar(new, |old| old.application.destination == new.application.destination)
    }

    fn most_similar(&self, new: &Node, is_candidate: impl Fn(&Node) -> bool) -> Option<&'n Node> {
        let namesakes = self.0.get(&new.application.id())?.iter().copied();
        namesakes
            .filter(|old| is_candidate(old))
            .max_by_key(|old| likeness(&old.inputs, &new.inputs))
    }
}

/// How many releases, and then how many files, two builds have in common.
fn likeness(old: &Inputs, new: &Inputs) -> (usize, usize) {
    let same_releases = new.releases.iter().filter(|(name, release)| {
        old.releases.get(*name).is_some_and(|earlier| earlier.is_same(release))
    });
    (same_releases.count(), new.paths.intersection(&old.paths).count())
}
