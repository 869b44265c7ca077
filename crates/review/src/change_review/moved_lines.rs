//! Keeps a review from showing only one end of a line that moves within its file.

use std::collections::HashSet;

use countersign_plan::diff::Side;

use super::comments::without_comment;
use crate::text_diff::{DiffLine, texts_on};

/// Alone, a hunk that only takes moved lines away reads as a removal, and one that only brings them as an
/// addition. So the hunks with the other end of those lines count as not explained either.
pub(super) fn show_both_ends(hunks: &[&[DiffLine]], are_explained: &mut [bool]) {
    for (side, other_side) in [(Side::Before, Side::After), (Side::After, Side::Before)] {
        let other_ends: HashSet<&str> =
            hunks.iter().flat_map(|hunk| code_on(other_side, hunk)).collect();
        // A block may also come back as an alias, such as `envFrom: *secrets`.
        let other_lines = hunks.iter().flat_map(|hunk| texts_on(other_side, hunk));
        let aliased: HashSet<&str> = other_lines.filter_map(key_of_alias).collect();
        let mut moved = HashSet::new();
        for (hunk, is_explained) in hunks.iter().zip(&*are_explained) {
            if *is_explained || code_on(other_side, hunk).next().is_some() {
                continue;
            }
            if code_on(side, hunk).all(|line| other_ends.contains(line)) {
                moved.extend(code_on(side, hunk));
            } else if let Some(key) = code_on(side, hunk).next().filter(|key| aliased.contains(key))
            {
                moved.insert(key);
            }
        }
        for (hunk, is_explained) in hunks.iter().zip(&mut *are_explained) {
            let mut lines = code_on(other_side, hunk);
            if lines.any(|line| {
                moved.contains(line) || moved.contains(key_of_alias(line).unwrap_or(line))
            }) {
                *is_explained = false;
            }
        }
    }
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
