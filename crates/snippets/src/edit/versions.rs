//! Compares a snippet with earlier ones that show the file as it is. Those may be its old version,
//! and what it lacks of them may then be meant to go, whatever marks either has.

use std::collections::BTreeSet;

use super::compare::Fork;
use super::node::Node;

/// How much goes of something that an earlier snippet shows only in part.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Extent {
    Whole,
    ShownPart,
}

/// What a snippet lacks at a fork, of the nodes whose paths are `shown`.
pub(super) fn lacking<'n>(
    fork: &Fork<'n>,
    shown: &BTreeSet<String>,
    extent: Extent,
) -> Vec<&'n Node> {
    let mut found = Vec::new();
    for node in fork.omitted.iter().copied().filter(|node| shown.contains(&node.path)) {
        // The snippet has this key with a mark for its value, so something of the value stays.
        let has_key = node.is(fork.parent);
        if extent == Extent::Whole && !has_key {
            found.push(node);
        } else {
            let parts = shown_parts(node, shown).into_iter();
            found.extend(parts.filter(|part| !part.is(fork.parent)));
        }
    }
    found
}

/// The outermost nodes at or below this one that are shown in full.
fn shown_parts<'n>(node: &'n Node, shown: &BTreeSet<String>) -> Vec<&'n Node> {
    if node.descendants().iter().all(|one| shown.contains(&one.path)) {
        return vec![node];
    }
    let members = node.children.iter().filter(|member| !member.is_identity);
    members.flat_map(|member| shown_parts(member, shown)).collect()
}
