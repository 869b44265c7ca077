//! Words the edits of files whose data stays the same.

use std::collections::HashSet;

use countersign_plan::diff::Side;

use super::ChangeContext;
use super::comments::comment_in;
use super::edits::Edit;
use crate::source_diffs;
use crate::text_diff::{DiffLine, texts_on};

/// A longer diff is reduced to its comments.
const MAX_LINES: usize = 60;

pub(super) fn shorten(edits: &mut [Edit], context: ChangeContext<'_>) {
    let hidden = source_diffs::note(source_diffs::HIDES_A_CHANGE);
    for edit in edits.iter_mut().filter(|edit| context.is_layout_edit(&edit.path)) {
        let lines = &mut edit.diff.lines;
        // A hidden line looks changed even if it only gets another line ending or indentation.
        for line in lines.iter_mut().filter(|line| **line == hidden) {
            *line = source_diffs::note("No value changes. What looks like a secret is hidden.");
        }
        // Who signs gets the whole source.
        if lines.len() > context.detail.limit(MAX_LINES) && !context.shows_sources {
            *lines = edited_comments(lines);
            lines.push(source_diffs::note("No value changes (--full shows the new layout)."));
            edit.diff.cut = true;
        }
    }
}

fn edited_comments(lines: &[DiffLine]) -> Vec<DiffLine> {
    let [old, new] = [Side::Before, Side::After]
        .map(|side| HashSet::<&str>::from_iter(texts_on(side, lines).filter_map(comment_in)));
    let edited = lines.iter().filter(|line| match line {
        DiffLine::Text(Side::Before | Side::After, _, text) => {
            comment_in(text).is_some_and(|comment| old.contains(comment) != new.contains(comment))
        }
        DiffLine::Text(Side::Both, ..) | DiffLine::Meta(_) => false,
    });
    edited.cloned().collect()
}
