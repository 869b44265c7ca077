//! Matches old list items with new ones, so that adding or removing an item preserves the
//! formatting of the others.

use std::collections::HashMap;
use std::ops::Range;

use serde_json::{Map, Value};

/// The maximum number of item pairs to compare. Above this, items are matched by position.
const MAX_PAIRS: usize = 1 << 12;

/// The score of two equal items. Similar items score less.
const EQUAL_SCORE: u32 = 1_000;

/// For each new item, the index of the matching old item. Matches are one-to-one and in order.
pub(super) fn align(old: &[Value], new: &[Value]) -> Vec<Option<usize>> {
    let head = old.iter().zip(new).take_while(|(o, n)| o == n).count();
    let rest = old.len().min(new.len()) - head;
    let tail = old.iter().rev().zip(new.iter().rev()).take(rest).take_while(|(o, n)| o == n);
    let tail = tail.count();
    let (old_end, new_end) = (old.len() - tail, new.len() - tail);
    let mut found: Vec<Option<usize>> = vec![None; new.len()];
    let mut pair = |i: usize, j: usize| {
        if let Some(slot) = found.get_mut(j) {
            *slot = Some(i);
        }
    };
    (0..head).for_each(|at| pair(at, at));
    (0..tail).for_each(|at| pair(old_end + at, new_end + at));
    let (mut i, mut j) = (head, head);
    for (next_i, next_j) in unique_matches(old, head..old_end, new, head..new_end) {
        match_by_similarity(old, i..next_i, new, j..next_j, &mut pair);
        pair(next_i, next_j);
        (i, j) = (next_i + 1, next_j + 1);
    }
    match_by_similarity(old, i..old_end, new, j..new_end, &mut pair);
    found
}

/// Matches items whose key is unique in both lists, as long as their order is preserved.
fn unique_matches(
    old: &[Value],
    old_range: Range<usize>,
    new: &[Value],
    new_range: Range<usize>,
) -> Vec<(usize, usize)> {
    if old_range.is_empty() || new_range.is_empty() {
        return Vec::new();
    }
    let mut places: HashMap<String, [Vec<usize>; 2]> = HashMap::new();
    for (side, items, range) in [(0, old, old_range), (1, new, new_range)] {
        for at in range {
            let Some(label) = items.get(at).map(item_key) else { continue };
            if let Some(places) = places.entry(label).or_default().get_mut(side) {
                places.push(at);
            }
        }
    }
    let mut pairs: Vec<(usize, usize)> = places
        .into_values()
        .filter_map(|sides| match sides.each_ref().map(Vec::as_slice) {
            [[i], [j]] => Some((*i, *j)),
            _ => None,
        })
        .collect();
    pairs.sort_unstable_by_key(|(_, j)| *j);
    longest_increasing(&pairs)
}

/// The longest subsequence of `pairs` whose first elements increase.
fn longest_increasing(pairs: &[(usize, usize)]) -> Vec<(usize, usize)> {
    // `ends` has the smallest last pair for each length, `before` the predecessor of each pair.
    let mut ends: Vec<usize> = Vec::new();
    let mut before: Vec<Option<usize>> = Vec::with_capacity(pairs.len());
    let first = |at: usize| pairs.get(at).map_or(usize::MAX, |(i, _)| *i);
    for (at, (i, _)) in pairs.iter().enumerate() {
        let length = ends.partition_point(|end| first(*end) < *i);
        before.push(length.checked_sub(1).and_then(|last| ends.get(last).copied()));
        match ends.get_mut(length) {
            Some(end) => *end = at,
            None => ends.push(at),
        }
    }
    let back = std::iter::successors(ends.last().copied(), |at| *before.get(*at)?);
    let mut found: Vec<_> = back.filter_map(|at| pairs.get(at).copied()).collect();
    found.reverse();
    found
}

/// The key that identifies an item: kind, namespace and name for a Kubernetes object, `name` for
/// other maps, and otherwise the whole value.
fn item_key(item: &Value) -> String {
    let text = |pointer| item.pointer(pointer).and_then(Value::as_str);
    match (text("/kind"), text("/metadata/name"), text("/name")) {
        (Some(kind), Some(name), _) => {
            let namespace = text("/metadata/namespace").unwrap_or_default();
            format!("object {kind}/{namespace}/{name}")
        }
        (_, _, Some(name)) => format!("name {name}"),
        (_, _, None) => item.to_string(),
    }
}

/// Matches the items of two short ranges so that their total similarity is highest.
fn match_by_similarity(
    old: &[Value],
    old_range: Range<usize>,
    new: &[Value],
    new_range: Range<usize>,
    pair: &mut impl FnMut(usize, usize),
) {
    let (rows, columns) = (old_range.len(), new_range.len());
    if rows.saturating_mul(columns) > MAX_PAIRS {
        old_range.zip(new_range).for_each(|(i, j)| pair(i, j));
        return;
    }
    let alike = |i: usize, j: usize| {
        let pair = old.get(old_range.start + i).zip(new.get(new_range.start + j));
        pair.map_or(0, |(old, new)| similarity(old, new))
    };
    let likeness: Vec<Vec<u32>> =
        (0..rows).map(|i| (0..columns).map(|j| alike(i, j)).collect()).collect();
    let at = |table: &[Vec<u32>], i: usize, j: usize| {
        table.get(i).and_then(|row| row.get(j)).copied().unwrap_or_default()
    };
    // The best total score for the items starting at `i` and `j`.
    let mut best = vec![vec![0; columns + 1]; rows + 1];
    for i in (0..rows).rev() {
        for j in (0..columns).rev() {
            let worth = at(&likeness, i, j);
            let taken = if worth > 0 { worth + at(&best, i + 1, j + 1) } else { 0 };
            let most = taken.max(at(&best, i + 1, j)).max(at(&best, i, j + 1));
            if let Some(cell) = best.get_mut(i).and_then(|row| row.get_mut(j)) {
                *cell = most;
            }
        }
    }
    let (mut i, mut j) = (0, 0);
    while i < rows && j < columns {
        let worth = at(&likeness, i, j);
        if worth > 0 && at(&best, i, j) == worth + at(&best, i + 1, j + 1) {
            pair(old_range.start + i, new_range.start + j);
            (i, j) = (i + 1, j + 1);
        } else if at(&best, i, j) == at(&best, i + 1, j) {
            i += 1;
        } else {
            j += 1;
        }
    }
}

/// Scores how similar two items are. Returns 0 if one cannot be edited into the other in place.
fn similarity(old: &Value, new: &Value) -> u32 {
    match (old, new) {
        _ if old == new => EQUAL_SCORE,
        (Value::Object(old), Value::Object(new)) => {
            // A different name suggests a different item, unless the other fields match.
            let renamed = old.get("name") != new.get("name");
            (map_similarity(old, new) / if renamed { 4 } else { 1 }).max(1)
        }
        (Value::String(old), Value::String(new)) => {
            let head = old.bytes().zip(new.bytes()).take_while(|(o, n)| o == n).count();
            let whole = old.len().max(new.len()).max(1);
            10 + u32::try_from(head.saturating_mul(800) / whole).unwrap_or_default()
        }
        (Value::Array(_), Value::Array(_)) => 10,
        (Value::Object(_) | Value::Array(_), _) | (_, Value::Object(_) | Value::Array(_)) => 0,
        _ => 1,
    }
}

/// Scores two maps by the fraction of keys and values that they share.
fn map_similarity(old: &Map<String, Value>, new: &Map<String, Value>) -> u32 {
    let same = old.iter().filter(|(name, value)| new.get(*name) == Some(value)).count();
    let known = old.keys().filter(|name| new.contains_key(*name)).count();
    let all = (old.len() + new.len() - known).max(1);
    u32::try_from((same * 800 + known * 100) / all).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn aligned(old: Value, new: Value) -> Vec<Option<usize>> {
        align(old.as_array().unwrap(), new.as_array().unwrap())
    }

    #[test]
    fn items_keep_their_partners_when_others_come_and_go() {
        let web = json!({"name": "web", "image": "a:1", "ports": [1]});
        let newer = json!({"name": "web", "image": "a:2", "ports": [1]});
        let side = json!({"name": "side", "image": "a:2"});
        assert_eq!(aligned(json!([web]), json!([side, newer])), [None, Some(0)]);
        assert_eq!(aligned(json!([web, side]), json!([side])), [Some(1)]);
        assert_eq!(aligned(json!(["a", "b", "c"]), json!(["a", "c"])), [Some(0), Some(2)]);
        let flags = json!(["--port=1", "--level=2", "--name=x"]);
        let fewer = json!(["--port=2", "--name=y"]);
        assert_eq!(aligned(flags, fewer), [Some(0), Some(2)]);
        // When two items swap, one of them is kept.
        assert_eq!(aligned(json!([1, 2]), json!([2, 1])).iter().flatten().count(), 1);
    }

    #[test]
    fn long_lists_pair_up_quickly() {
        let list = |salt: usize| (0..5_000).map(|n| json!({"n": n * salt})).collect::<Vec<_>>();
        let found = align(&list(1), &list(7));
        assert!(found.iter().flatten().is_sorted());
    }
}
