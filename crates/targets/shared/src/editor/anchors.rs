//! Tracks anchor values during an edit. An anchor precedes its aliases and edits are made in source
//! order, so the final value of an alias is known by the time the editor reaches it.

use std::collections::HashMap;

use countersign_manifest::span::{Node, NodeKind};
use serde_json::{Map, Value};

/// The original and current value of each anchor in a document.
#[derive(Default)]
pub(super) struct Anchors<'v> {
    before: HashMap<usize, &'v Value>,
    /// The new values of changed anchors, with `None` for removed ones.
    changes: Vec<(usize, Option<Value>)>,
}

impl<'v> Anchors<'v> {
    /// The anchors of a document before any edit.
    pub(super) fn new(node: &Node, value: &'v Value) -> Self {
        let mut before = HashMap::new();
        collect(node, value, &mut before);
        Self { before, changes: Vec::new() }
    }

    /// The current value of an anchor, or `None` if it was removed.
    pub(super) fn value(&self, anchor: usize) -> Option<&Value> {
        match self.changes.iter().rev().find(|(changed, _)| *changed == anchor) {
            Some((_, now)) => now.as_ref(),
            None => self.before.get(&anchor).copied(),
        }
    }

    /// Records the new value of a node that keeps its anchor.
    pub(super) fn set(&mut self, anchor: usize, value: &Value) {
        if anchor > 0 {
            self.changes.push((anchor, Some(value.clone())));
        }
    }

    /// Marks all anchors in a deleted or rewritten node as removed.
    pub(super) fn remove_within(&mut self, node: &Node) {
        if !self.before.is_empty() {
            walk(node, &mut |node| {
                if node.anchor > 0 {
                    self.changes.push((node.anchor, None));
                }
            });
        }
    }

    /// Whether the node contains an alias whose value has changed.
    pub(super) fn has_changed_alias(&self, node: &Node) -> bool {
        let mut found = false;
        if !self.changes.is_empty() {
            walk(node, &mut |node| {
                let NodeKind::Alias(anchor) = node.kind else { return };
                found |= self.value(anchor) != self.before.get(&anchor).copied();
            });
        }
        found
    }

    /// The members that merge keys add to a map, or `None` if they cannot be resolved.
    pub(super) fn merged_members(&self, sources: &[&Node]) -> Option<Map<String, Value>> {
        let mut merged = Map::new();
        for source in sources {
            let members = match &source.kind {
                NodeKind::Alias(anchor) => self.value(*anchor)?.as_object()?.clone(),
                NodeKind::List { items, .. } => {
                    self.merged_members(&items.iter().collect::<Vec<_>>())?
                }
                NodeKind::Scalar(_) | NodeKind::Map { .. } => return None,
            };
            // The first source that has a key wins.
            for (name, value) in members {
                merged.entry(name).or_insert(value);
            }
        }
        Some(merged)
    }

    /// Returns a checkpoint for [`Self::roll_back`].
    pub(super) fn checkpoint(&self) -> usize {
        self.changes.len()
    }

    /// Discards the changes made since a checkpoint.
    pub(super) fn roll_back(&mut self, mark: usize) {
        self.changes.truncate(mark);
    }
}

fn collect<'v>(node: &Node, value: &'v Value, found: &mut HashMap<usize, &'v Value>) {
    if node.anchor > 0 {
        found.insert(node.anchor, value);
    }
    match (&node.kind, value) {
        (NodeKind::List { items, .. }, Value::Array(values)) => {
            items.iter().zip(values).for_each(|(item, value)| collect(item, value, found));
        }
        (NodeKind::Map { members, .. }, Value::Object(values)) => {
            for (name, _, member) in members {
                if let Some(value) = values.get(name) {
                    collect(member, value, found);
                }
            }
        }
        _ => {}
    }
}

/// Calls `visit` on a node and all its descendants.
fn walk(node: &Node, visit: &mut impl FnMut(&Node)) {
    visit(node);
    match &node.kind {
        NodeKind::Scalar(_) | NodeKind::Alias(_) => {}
        NodeKind::List { items, .. } => items.iter().for_each(|item| walk(item, visit)),
        NodeKind::Map { members, merges, .. } => {
            merges.iter().for_each(|(_, source)| walk(source, visit));
            members.iter().for_each(|(_, _, member)| walk(member, visit));
        }
    }
}

/// Counts the aliases of `anchor` in `node` that start after offset `at`.
pub(super) fn count_later_aliases(node: &Node, anchor: usize, at: usize) -> usize {
    let mut count = 0;
    walk(node, &mut |node| {
        count += usize::from(
            matches!(node.kind, NodeKind::Alias(id) if id == anchor) && node.span.start > at,
        );
    });
    count
}
