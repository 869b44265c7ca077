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

/// How far a dependent is indented on a narrow screen, and the margin for edges there.
const INDENT: usize = 14;
const MARGIN: usize = 36;

/// The top left corner of a node.
type Point = (usize, usize);

/// Where everything is drawn.
pub(super) struct Drawing {
    pub(super) width: usize,
    pub(super) height: usize,
    /// For each node.
    pub(super) corners: Vec<Point>,
    /// The SVG path of each edge.
    pub(super) paths: Vec<String>,
}

/// One node per row, each below what it depends on, with the edges as arcs in the margin.
pub(super) fn stacked(nodes: &[Node], uses: &BTreeSet<(usize, usize)>) -> Drawing {
    let mut order: Vec<usize> = Vec::new();
    let mut open: Vec<usize> = (0..nodes.len()).rev().collect();
    while let Some(at) = open.pop() {
        if order.contains(&at) {
            continue;
        }
        order.push(at);
        let is_ready =
            |user: &usize| uses.iter().all(|(from, to)| from != user || order.contains(to));
        open.extend(
            uses.iter().rev().filter(|(_, to)| *to == at).map(|(from, _)| *from).filter(is_ready),
        );
    }
    let corner = |(at, node): (usize, &Node)| {
        let row = order.iter().position(|one| *one == at).unwrap_or_default();
        (MARGIN + node.depth * INDENT, row * (HEIGHT + ROW_GAP))
    };
    let corners: Vec<Point> = nodes.iter().enumerate().map(corner).collect();
    let arc = |(from, to): &(usize, usize)| {
        let ((x, y), (end, at)) = (*corners.get(*to)?, *corners.get(*from)?);
        let out = x.min(end).saturating_sub((12 + y.abs_diff(at) / 10).min(MARGIN + 8));
        let (y, at) = (y + HEIGHT * 2 / 3, at + HEIGHT / 3);
        Some(format!("M{x} {y}C{out} {y} {out} {at} {end} {at}"))
    };
    Drawing {
        width: corners.iter().map(|(x, _)| x + WIDTH).max().unwrap_or_default(),
        height: (nodes.len() * (HEIGHT + ROW_GAP)).saturating_sub(ROW_GAP),
        paths: uses.iter().map(|one| arc(one).unwrap_or_default()).collect(),
        corners,
    }
}

/// Each node in a column to the right of what it depends on.
pub(super) fn in_columns(nodes: &[Node], uses: &BTreeSet<(usize, usize)>) -> Drawing {
    // Each node is either in a column or alone.
    let mut corners = BTreeMap::new();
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
            corners.insert(*at, (x * (WIDTH + COLUMN_GAP), free + y * (HEIGHT + ROW_GAP)));
        }
    }
    let alone: Vec<usize> = (0..nodes.len()).filter(|at| !joined.contains(at)).collect();
    let wide = columns.len().max(alone.len().min(COLUMNS)).max(1);
    let gap = if columns.is_empty() { ROW_GAP } else { COLUMN_GAP };
    let top = tall * (HEIGHT + ROW_GAP);
    for (place, at) in alone.iter().enumerate() {
        let y = top + place / wide * (HEIGHT + ROW_GAP);
        corners.insert(*at, (place % wide * (WIDTH + gap), y));
    }
    let height = top + alone.len().div_ceil(wide) * (HEIGHT + ROW_GAP);
    let paths =
        uses.iter().map(|(from, to)| edge_path(corners.get(from), corners.get(to))).collect();
    Drawing {
        width: wide * (WIDTH + gap) - gap,
        height: height.saturating_sub(ROW_GAP),
        corners: corners.into_values().collect(),
        paths,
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
fn edge_path(from: Option<&Point>, to: Option<&Point>) -> String {
    let (Some(from), Some(to)) = (from, to) else { return String::new() };
    let (x, y) = (to.0 + WIDTH, to.1 + HEIGHT / 2);
    let (end, at) = (from.0, from.1 + HEIGHT / 2);
    if end <= to.0 {
        // Mutually dependent objects share a column, so the edge loops around.
        let (side, out) = (from.0 + WIDTH, from.0 + WIDTH + COLUMN_GAP / 2);
        return format!("M{x} {y}C{out} {y} {out} {at} {side} {at}");
    }
    let bend = COLUMN_GAP / 2 + (end - x) / 8;
    format!("M{x} {y}C{} {y} {} {at} {end} {at}", x + bend, end.saturating_sub(bend))
}
