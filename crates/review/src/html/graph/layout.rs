//! Positions the nodes and edges of the graph.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;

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
        // The arc stays to the left of every box that it passes.
        let passed = corners.iter().filter(|(_, top)| (y.min(at)..=y.max(at)).contains(top));
        let left = passed.map(|(left, _)| *left).min()?;
        let out = left.saturating_sub((12 + y.abs_diff(at) / 10).min(MARGIN + 8));
        let (y, at) = (y + HEIGHT * 2 / 3, at + HEIGHT / 3);
        Some(format!("M{x} {y}H{left}C{out} {y} {out} {at} {left} {at}H{end}"))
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
    let corners: Vec<Point> = corners.into_values().collect();
    let path = |(from, to): &(usize, usize)| {
        Some(edge_path(*corners.get(*from)?, *corners.get(*to)?, &corners))
    };
    // Edges may pass below the last row, and loop around the last column.
    Drawing {
        width: wide * (WIDTH + gap) - gap / 2,
        height,
        paths: uses.iter().map(|one| path(one).unwrap_or_default()).collect(),
        corners,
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
                .collect_map();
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

/// The SVG path between two boxes. It bends only between columns, and crosses those on its way
/// between their boxes.
fn edge_path(one: Point, other: Point, corners: &[Point]) -> String {
    let (left, right) = (one.min(other), one.max(other));
    let (start, end) = (left.1 + HEIGHT / 2, right.1 + HEIGHT / 2);
    let (mut x, mut y) = (left.0 + WIDTH, start);
    let mut path = format!("M{x} {y}");
    if left.0 == right.0 {
        // Mutually dependent objects share a column, so the edge loops around.
        let out = x + COLUMN_GAP / 2;
        return format!("{path}C{out} {y} {out} {end} {x} {end}");
    }
    loop {
        let (bend, column) = (x + COLUMN_GAP / 2, x + COLUMN_GAP);
        if column >= right.0 {
            return format!("{path}C{bend} {y} {bend} {end} {} {end}", right.0);
        }
        let lane = free_lane(column, y.midpoint(end), corners);
        path.push_str(&format!("C{bend} {y} {bend} {lane} {column} {lane}H{}", column + WIDTH));
        (x, y) = (column + WIDTH, lane);
    }
}

/// The height nearest to `wanted` at which a line crosses a column without touching a box.
fn free_lane(column: usize, wanted: usize, corners: &[Point]) -> usize {
    let tops = corners.iter().filter(|(x, _)| *x == column).map(|(_, top)| *top);
    let is_free = |y: &usize| {
        tops.clone().all(|top| y + ROW_GAP / 2 <= top || *y >= top + HEIGHT + ROW_GAP / 2)
    };
    let above = tops.clone().filter_map(|top| top.checked_sub(ROW_GAP / 2));
    let below = tops.clone().map(|top| top + HEIGHT + ROW_GAP / 2);
    let lanes = above.chain(below).chain([wanted]).filter(is_free);
    lanes.min_by_key(|lane| lane.abs_diff(wanted)).unwrap_or(wanted)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn node(depth: usize) -> Node {
        let (class, class_word, action, stateful, kind, name, members, number) = Default::default();
        Node { depth, class, class_word, action, stateful, kind, name, members, number }
    }

    /// Points along a path of the commands `M`, `H` and `C`.
    fn points(path: &str) -> Vec<(f64, f64)> {
        let (mut at, mut points) = ((0.0, 0.0), Vec::new());
        let arguments = path.split(char::is_alphabetic).skip(1);
        for (command, arguments) in path.matches(char::is_alphabetic).zip(arguments) {
            let numbers: Vec<f64> = arguments.split(' ').map(|n| n.parse().unwrap()).collect();
            let controls = match (command, numbers.as_slice()) {
                ("M", &[x, y]) => [(x, y); 4],
                ("H", &[x]) => [at, at, (x, at.1), (x, at.1)],
                ("C", &[a, b, c, d, x, y]) => [at, (a, b), (c, d), (x, y)],
                other => panic!("{other:?}"),
            };
            for t in (0..=20).map(|step| f64::from(step) / 20.0) {
                let s = 1.0 - t;
                let weights = [s * s * s, 3.0 * s * s * t, 3.0 * s * t * t, t * t * t];
                let weighted = controls.iter().zip(weights).map(|((x, y), w)| (x * w, y * w));
                points.push(weighted.fold((0.0, 0.0), |sum, one| (sum.0 + one.0, sum.1 + one.1)));
            }
            at = controls[3];
        }
        points
    }

    proptest! {
        #[test]
        fn no_edge_runs_behind_a_box_or_leaves_the_drawing(
            depths in prop::collection::vec(0..5_usize, 12),
            uses in prop::collection::btree_set((0..12_usize, 0..12_usize), 1..16),
        ) {
            let nodes: Vec<Node> = depths.into_iter().map(node).collect();
            let uses = uses.into_iter().filter(|(from, to)| from != to).collect();
            for drawing in [in_columns(&nodes, &uses), stacked(&nodes, &uses)] {
                prop_assert!(drawing.paths.iter().all(|path| !path.is_empty()));
                for (x, y) in drawing.paths.iter().flat_map(|path| points(path)) {
                    let is_within = |at: f64, start: usize, length: usize| {
                        at > start as f64 + 0.5 && at < (start + length) as f64 - 0.5
                    };
                    let covers = |(left, top): &Point| {
                        is_within(x, *left, WIDTH) && is_within(y, *top, HEIGHT)
                    };
                    prop_assert!(!drawing.corners.iter().any(covers), "{x} {y}");
                    prop_assert!(x <= drawing.width as f64 + 0.5 && y <= drawing.height as f64 + 0.5);
                }
            }
        }
    }
}
