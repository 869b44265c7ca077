//! Keeps a review from showing only one end of a line that moves within its file.

use std::collections::{HashMap, HashSet};

use countersign_plan::diff::Side;

use super::comments::without_comment;
use crate::text_diff::{DiffLine, texts_on};

/// Alone, a hunk that takes a moved line away reads as a removal, and one that brings it as an addition. So
/// the hunks with the other end of that line count as not explained either.
pub(super) fn show_both_ends(hunks: &[&[DiffLine]], are_explained: &mut [bool]) {
    let mut positions: HashMap<(bool, &str), Vec<usize>> = HashMap::new();
    for (position, hunk) in hunks.iter().enumerate() {
        for end in open_ends(hunk) {
            positions.entry(end).or_default().push(position);
        }
    }
    let shown = hunks.iter().zip(&*are_explained).filter(|(_, is_explained)| !**is_explained);
    let mut ends = Vec::from_iter(shown.flat_map(|(hunk, _)| open_ends(hunk)));
    while let Some((is_new, line)) = ends.pop() {
        for position in positions.remove(&(!is_new, line)).unwrap_or_default() {
            if let Some(is_explained @ true) = are_explained.get_mut(position) {
                *is_explained = false;
                ends.extend(hunks.get(position).into_iter().flat_map(|hunk| open_ends(hunk)));
            }
        }
    }
}

/// The lines that a hunk only adds or only removes, and whether each is new.
fn open_ends(hunk: &[DiffLine]) -> Vec<(bool, &str)> {
    // A block may also come back as an alias, such as `envFrom: *secrets`.
    let [old, new] = [Side::Before, Side::After].map(|side| {
        let lines = code_on(side, hunk).map(|line| key_of_alias(line).unwrap_or(line));
        HashSet::<&str>::from_iter(lines)
    });
    old.symmetric_difference(&new).map(|line| (new.contains(line), *line)).collect()
}

/// The line up to its colon, if its value is an alias.
fn key_of_alias(line: &str) -> Option<&str> {
    line.get(..=line.find(": *")?)
}

fn code_on(side: Side, hunk: &[DiffLine]) -> impl Iterator<Item = &str> {
    let lines = texts_on(side, hunk).map(|line| without_comment(line).trim_end());
    lines.filter(|line| !line.is_empty())
}

/// The header of a hunk has its place in the old file. If another hunk removes a line of that place, the
/// first alone would seem to edit something else.
pub(super) fn show_lost_places(hunks: &[&[DiffLine]], are_explained: &mut [bool]) {
    let mut steps = HashSet::new();
    for (hunk, is_explained) in hunks.iter().zip(are_explained).rev() {
        let mut removed = texts_on(Side::Before, hunk).map(str::trim);
        *is_explained &= !removed.any(|line| steps.contains(line.trim_end_matches(':')));
        if let (false, Some(DiffLine::Meta(header))) = (*is_explained, hunk.first()) {
            steps.extend(header.trim_start_matches("@@ ").split(" > "));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_that_comes_back_as_an_alias_shows_both_ends() {
        let line = |side, text: &str| DiffLine::Text(side, 0, text.to_owned());
        let removed = [line(Side::Before, "  envFrom:"), line(Side::Before, "  - secretRef: a")];
        for (added, stays_explained) in [("  envFrom: *all", false), ("  env: *all", true)] {
            let mut are_explained = [false, true];
            show_both_ends(&[&removed, &[line(Side::After, added)]], &mut are_explained);
            assert_eq!(are_explained, [false, stays_explained]);
        }
    }

    #[test]
    fn reordered_keys_show_all_their_ends_also_beside_other_edits() {
        let hunk = |old: &str, new: &str| {
            [(Side::Before, old), (Side::After, new)]
                .map(|(side, text)| DiffLine::Text(side, 0, text.to_owned()))
        };
        let hunks = [
            hunk("a: 1", "b: 1"),
            hunk("c: 1", "d: 1"),
            hunk("b: 1", "c: 1"),
            hunk("e: 1", "e: 2"),
        ];
        let mut are_explained = [false, true, true, true];
        show_both_ends(&hunks.each_ref().map(|hunk| hunk.as_slice()), &mut are_explained);
        assert_eq!(are_explained, [false, false, false, true]);
    }

    #[test]
    fn a_hunk_that_removes_the_place_of_a_shown_one_is_shown_too() {
        let hunk = |header: &str, removed: &str| {
            [DiffLine::Meta(header.to_owned()), DiffLine::Text(Side::Before, 0, removed.to_owned())]
        };
        let shown = hunk("@@ env > - name: TOKEN > valueFrom", "    key: token");
        for (removed, stays_explained) in [("- name: TOKEN", false), ("- name: OTHER", true)] {
            let mut are_explained = [true, false];
            show_lost_places(&[&hunk("@@ env", removed), &shown], &mut are_explained);
            assert_eq!(are_explained, [stays_explained, false]);
        }
    }
}
