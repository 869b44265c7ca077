//! Positions the nodes and edges of the graph.

use std::collections::{BTreeMap, BTreeSet};

use super::Node;

/// Width of a node.
pub(super) const WIDTH: usize = 212;
/// Height of a node.
pub(super) const HEIGHT: usize = 56;
/// Space between columns.
const COLUMN_GAP: usize = 64;
/// Space between rows.
const ROW_GAP: usize = 14;
/// Columns in the grid of unconnected nodes.
const COLUMNS: usize = 4;

/// Positions the nodes. Returns the width, the height and the SVG path of each edge.
pub(super) fn arrange(
    nodes: &mut [Node],
    uses: &BTreeSet<(usize, usize)>,
) -> (usize, usize, Vec<String>) {
    let joined: BTreeSet<usize> = uses.iter().flat_map(|(from, to)| [*from, *to]).collect();
    let mut columns: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
    for (at, node) in nodes.iter().enumerate().filter(|(at, _)| joined.contains(at)) {
        columns.entry(node.depth).or_default().push(at);
    }
    let mut columns: Vec<Vec<usize>> = columns.into_values().collect();
    reduce_crossings(&mut columns, uses);
    let tall = columns.iter().map(Vec::len).max().unwrap_or_default();
    for (x, column) in columns.iter().enumerate() {
        // Centre short columns vertically.
        let free = (tall - column.len()) * (HEIGHT + ROW_GAP) / 2;
        for (y, at) in column.iter().enumerate() {
            set_position(nodes, *at, x * (WIDTH + COLUMN_GAP), free + y * (HEIGHT + ROW_GAP));
        }
    }
    let alone: Vec<usize> = (0..nodes.len()).filter(|at| !joined.contains(at)).collect();
    let wide = columns.len().max(alone.len().min(COLUMNS)).max(1);
    let gap = if columns.is_empty() { ROW_GAP } else { COLUMN_GAP };
    let top = tall * (HEIGHT + ROW_GAP);
    for (place, at) in alone.iter().enumerate() {
        set_position(
            nodes,
            *at,
            place % wide * (WIDTH + gap),
            top + place / wide * (HEIGHT + ROW_GAP),
        );
    }
    let height = top + alone.len().div_ceil(wide) * (HEIGHT + ROW_GAP);
    let lines = uses.iter().map(|(from, to)| edge_path(nodes.get(*from), nodes.get(*to))).collect();
    (wide * (WIDTH + gap) - gap, height.saturating_sub(ROW_GAP), lines)
}

fn set_position(nodes: &mut [Node], at: usize, x: usize, y: usize) {
    if let Some(node) = nodes.get_mut(at) {
        (node.x, node.y) = (x, y);
    }
}

/// Sorts each column by the mean row of each node's neighbours, sweeping in both directions.
fn reduce_crossings(columns: &mut [Vec<usize>], uses: &BTreeSet<(usize, usize)>) {
    let mut neighbours: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
    for (from, to) in uses {
        neighbours.entry(*from).or_default().push(*to);
        neighbours.entry(*to).or_default().push(*from);
    }
    let last = columns.len();
    for turn in 0..4 {
        for step in 0..last {
            let at = if turn % 2 == 0 { step } else { last - 1 - step };
            let rows: BTreeMap<usize, usize> = columns
                .iter()
                .enumerate()
                .filter(|(other, _)| *other != at)
                .flat_map(|(_, column)| column.iter().enumerate().map(|(row, node)| (*node, row)))
                .collect();
            let middle = |node: &usize| {
                let rows = neighbours.get(node).into_iter().flatten().filter_map(|n| rows.get(n));
                let (count, sum) = rows.fold((0, 0), |(count, sum), row| (count + 1, sum + row));
                (sum * 100).checked_div(count).unwrap_or(usize::MAX)
            };
            if let Some(column) = columns.get_mut(at) {
                column.sort_by_cached_key(middle);
            }
        }
    }
}

/// The SVG path from a dependency on the left to its dependent.
fn edge_path(from: Option<&Node>, to: Option<&Node>) -> String {
    let (Some(from), Some(to)) = (from, to) else { return String::new() };
    let (x, y) = (to.x + WIDTH, to.y + HEIGHT / 2);
    let (end, at) = (from.x, from.y + HEIGHT / 2);
    if end <= to.x {
        // Mutually dependent objects share a column, so the edge loops around.
        let (side, out) = (from.x + WIDTH, from.x + WIDTH + COLUMN_GAP / 2);
        return format!("M{x} {y}C{out} {y} {out} {at} {side} {at}");
    }
    let bend = COLUMN_GAP / 2 + (end - x) / 8;
    format!("M{x} {y}C{} {y} {} {at} {end} {at}", x + bend, end.saturating_sub(bend))
}
