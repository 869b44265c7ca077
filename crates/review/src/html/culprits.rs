//! Picks the lines of a new object that make it dangerous, so that its other lines can be folded.

use std::collections::BTreeMap;

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::effect::{Change, Class, Flag};
use countersign_manifest::span::Node;
use countersign_manifest::{Limits, emit, read};
use countersign_plan::diff::Side;
use countersign_risk::objects::class::dangerous_parts;

use super::super::change::ChangeItem;
use super::super::sanitize::{TextKind, sanitize};
use super::super::text_diff::{DiffLine, FileDiff};

/// A part with more lines than this does not point at anything.
const MAX_PART_LINES: usize = 40;
/// The width of a line.
const MAX_COLUMNS: usize = 400;

/// The lines that make a new object dangerous, below the lines that lead to them. `None` unless all
/// such lines are known, because a selection would hide the others.
pub(super) fn lines(item: &ChangeItem, change: &Change) -> Option<FileDiff> {
    let paths = dangerous_paths(item, change);
    if paths.is_empty() {
        return None;
    }
    // The diff of its file can have other objects too, so the object is written out by itself.
    let text = emit::document(&change.after);
    let document = read::documents(&text, &Limits::default()).ok()?.pop()?;
    let row_at = |offset: usize| text.get(..offset).unwrap_or_default().matches('\n').count();

    let mut sides = BTreeMap::new();
    for path in &paths {
        let (starts, end) = locate(&document.node, path)?;
        let (start, ancestors) = starts.split_last()?;
        // The span of a block ends after its last line break.
        let end = text.get(..end).map_or(end, |before| before.trim_end().len());
        let own = row_at(*start)..=row_at(end);
        if own.clone().count() > MAX_PART_LINES {
            return None;
        }
        for ancestor in ancestors {
            sides.entry(row_at(*ancestor)).or_insert(Side::Both);
        }
        sides.extend(own.map(|row| (row, Side::After)));
    }
    let lines = text.lines().enumerate().filter_map(|(row, line)| {
        Some(DiffLine::Text(*sides.get(&row)?, 0, sanitize(line, TextKind::Source, MAX_COLUMNS)))
    });
    Some(FileDiff { title: Vec::new(), of: Some(item.index), lines: lines.collect(), cut: false })
}

/// What gives a new object its flags or its class. A policy does not say which lines it denies.
fn dangerous_paths(item: &ChangeItem, change: &Change) -> Vec<Pointer> {
    let mut paths = Vec::new();
    if !change.before.is_null() {
        return paths;
    }
    let gives_access =
        |flag: &Flag| matches!(flag, Flag::Host | Flag::Escalation | Flag::Privilege);
    if item.flags.iter().any(gives_access) {
        paths.extend(dangerous_parts(&change.id, &change.after));
    }
    if item.class >= Class::Outage {
        paths.extend(item.causes.iter().filter(|path| !path.as_str().is_empty()).cloned());
    }
    paths
}

/// The offset of each step of `path`, and the end of its value.
fn locate(root: &Node, path: &Pointer) -> Option<(Vec<usize>, usize)> {
    let (mut node, mut starts) = (root, Vec::new());
    for segment in path.segments() {
        let (child, offset) = node.child(&segment)?;
        starts.push(offset);
        node = child;
    }
    Some((starts, node.span.end))
}
