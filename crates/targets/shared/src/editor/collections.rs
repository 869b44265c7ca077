//! Edits maps and lists in place. Map members are matched by key, list items by similarity.

use std::ops::Range;

use countersign_core::document::ids::Pointer;
use countersign_manifest::emit;
use countersign_manifest::span::{Node, NodeKind};
use serde_json::{Map, Value};

use super::align::align;
use super::document::{Editor, Slot, SlotKind};
use super::rewrite::ends_in_block;
use super::scan;

/// The location of an existing map member or list item.
pub(super) struct Entry {
    /// The offset of its key or dash or, in a flow list, of the item itself.
    pub(super) start: usize,
    /// The offset after its last character.
    pub(super) end: usize,
    /// Whether the edit removes it.
    pub(super) removed: bool,
}

/// A map member or list item to insert.
pub(super) struct Insertion {
    /// The index of the entry to insert it before.
    pub(super) before: usize,
    /// Its source text. In block style, this has a final newline but no leading indentation.
    pub(super) text: String,
    /// Whether it ends in a block scalar.
    pub(super) block: bool,
}

impl Editor<'_> {
    /// Changes the members of a map.
    pub(super) fn edit_map(
        &mut self,
        at: &Pointer,
        node: &Node,
        old: &Map<String, Value>,
        new: &Map<String, Value>,
    ) -> Option<()> {
        let NodeKind::Map { flow, members, merges } = &node.kind else { return None };
        let flow = *flow;
        let mut parts: Vec<(Option<&str>, &Range<usize>, &Node)> =
            members.iter().map(|(name, span, child)| (Some(name.as_str()), span, child)).collect();
        parts.extend(merges.iter().map(|(span, source)| (None, span, source)));
        parts.sort_by_key(|(_, span, _)| span.start);
        let Some(first) = parts.first().map(|(_, span, _)| span.start) else {
            return (old == new).then_some(());
        };
        let column = scan::column(self.text, first);

        let explicit = |name: &str| members.iter().any(|(known, ..)| known == name);
        let mut entries = Vec::with_capacity(parts.len());
        let mut given = Map::new();
        let mut merge = None;
        for (name, span, child) in &parts {
            let Some(name) = name else {
                // To remove one merged member, drop the merge key and write out the others.
                let inherits = self.inherited_members(child, old, &explicit);
                let stays = inherits
                    .as_ref()
                    .is_some_and(|members| members.keys().all(|name| new.contains_key(name)));
                if stays {
                    given.extend(inherits.unwrap_or_default());
                } else {
                    self.anchors.remove_within(child);
                    merge.get_or_insert(entries.len());
                }
                entries.push((*span, *child, !stays));
                continue;
            };
            let Some(value) = new.get(*name) else {
                self.anchors.remove_within(child);
                entries.push((*span, *child, true));
                continue;
            };
            let before = old.get(*name)?;
            if !self.is_unchanged(child, before, value) {
                let after = self.after_key_colon(span, flow)?;
                let kind = if flow { SlotKind::Flow } else { SlotKind::Key };
                let slot = Slot { kind, start: span.start, after, column };
                self.edit_value(&at.join(name), slot, child, before, value)?;
            }
            entries.push((*span, *child, false));
        }

        let place = merge.map_or(entries.len(), |at| at + 1);
        let mut names: Vec<&String> = new.keys().filter(|name| !explicit(name)).collect();
        names.sort_unstable();
        let mut added = Vec::new();
        for name in names {
            let Some(value) = new.get(name).filter(|value| given.get(name) != Some(*value)) else {
                continue;
            };
            let text = if flow {
                self.render_flow_member(name, value, first)
            } else {
                self.with_line_endings(&emit::member(name, value, column, self.indent()))
            };
            added.push(Insertion { before: place, text, block: !flow && ends_in_block(value) });
        }
        if added.is_empty() && entries.iter().all(|(.., gone)| !gone) {
            return Some(());
        }
        let entries = entries
            .into_iter()
            .map(|(name, child, gone)| Entry {
                start: name.start,
                end: self.member_end(name, child),
                removed: gone,
            })
            .collect::<Vec<_>>();
        self.edit_entries(at, node, flow, &entries, added)
    }

    /// The offset after a member's colon, or `None` if the colon does not follow the key.
    fn after_key_colon(&self, name: &Range<usize>, flow: bool) -> Option<usize> {
        if !flow {
            return scan::after_colon(self.text, name.end);
        }
        let colon = scan::skip_trivia(self.text, name.end);
        self.text.get(colon..)?.starts_with(':').then_some(colon + 1)
    }

    /// The members that a merge key adds, or `None` if they must be written out explicitly.
    fn inherited_members(
        &self,
        source: &Node,
        old: &Map<String, Value>,
        explicit: &impl Fn(&str) -> bool,
    ) -> Option<Map<String, Value>> {
        if let Some(members) = self.anchors.merged_members(&[source]) {
            return Some(members);
        }
        let unchanged = !self.anchors.has_changed_alias(source);
        let members = old.iter().filter(|(name, _)| !explicit(name));
        unchanged.then(|| members.map(|(name, value)| (name.clone(), value.clone())).collect())
    }

    /// Changes the items of a list.
    pub(super) fn edit_list(
        &mut self,
        at: &Pointer,
        slot: Slot,
        node: &Node,
        old: &[Value],
        new: &[Value],
    ) -> Option<()> {
        let NodeKind::List { flow, items } = &node.kind else { return None };
        let flow = *flow;
        if items.is_empty() || items.len() != old.len() {
            return (old == new).then_some(());
        }
        let partners = align(old, new);
        let mut successors: Vec<Option<usize>> = vec![None; old.len()];
        for (to, from) in partners.iter().enumerate() {
            if let Some(successor) = from.and_then(|from| successors.get_mut(from)) {
                *successor = Some(to);
            }
        }
        let mut entries = Vec::with_capacity(items.len());
        let mut behind = slot.after;
        for ((item, before), successor) in items.iter().zip(old).zip(successors) {
            let start = if flow { item.span.start } else { self.next_dash(behind)? };
            let after = if flow { start } else { start + 1 };
            match successor.and_then(|to| Some((to, new.get(to)?))) {
                Some((to, value)) if !self.is_unchanged(item, before, value) => {
                    let kind = if flow { SlotKind::Flow } else { SlotKind::Dash };
                    let column = scan::column(self.text, start);
                    let slot = Slot { kind, start, after, column };
                    self.edit_value(&at.join(&to.to_string()), slot, item, before, value)?;
                }
                Some(_) => {}
                None => self.anchors.remove_within(item),
            }
            behind = self.value_end(item, after);
            entries.push(Entry { start, end: behind, removed: successor.is_none() });
        }

        let first = entries.first()?.start;
        let column = scan::column(self.text, first);
        let mut added = Vec::new();
        let mut before = 0;
        for (value, partner) in new.iter().zip(&partners) {
            if let Some(partner) = partner {
                before = partner + 1;
                continue;
            }
            let text = if flow {
                self.render_flow_item(value, items, first)
            } else {
                let beside = items.get(before.saturating_sub(1));
                self.with_line_endings(&self.render_block_item(value, column, beside))
            };
            added.push(Insertion { before, text, block: !flow && ends_in_block(value) });
        }
        if added.is_empty() && entries.iter().all(|entry| !entry.removed) {
            return Some(());
        }
        self.edit_entries(at, node, flow, &entries, added)
    }

    /// The offset of the next token after `behind`, if it is a dash.
    fn next_dash(&self, behind: usize) -> Option<usize> {
        let (_, dash) = scan::value_start(self.text, behind);
        self.text.get(dash..)?.starts_with('-').then_some(dash)
    }

    fn edit_entries(
        &mut self,
        at: &Pointer,
        node: &Node,
        flow: bool,
        entries: &[Entry],
        added: Vec<Insertion>,
    ) -> Option<()> {
        if entries.iter().all(|entry| entry.removed) {
            return None;
        }
        if flow {
            self.edit_flow_entries(at, node, entries, added)
        } else {
            self.edit_block_entries(at, entries, added)
        }
    }
}
