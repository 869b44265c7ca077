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
        let mut moved = HashSet::new();
        for (hunk, is_explained) in hunks.iter().zip(&*are_explained) {
            let is_one_end = code_on(other_side, hunk).next().is_none()
                && code_on(side, hunk).all(|line| other_ends.contains(line));
            if is_one_end && !is_explained {
                moved.extend(code_on(side, hunk));
            }
        }
        for (hunk, is_explained) in hunks.iter().zip(&mut *are_explained) {
            if code_on(other_side, hunk).any(|line| moved.contains(line)) {
                *is_explained = false;
            }
        }
    }
}

fn code_on(side: Side, hunk: &[DiffLine]) -> impl Iterator<Item = &str> {
    let lines = texts_on(side, hunk).map(|line| without_comment(line).trim_end());
    lines.filter(|line| !line.is_empty())
}
