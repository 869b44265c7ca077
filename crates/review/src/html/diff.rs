//! Renders a diff with line numbers and marked words. CSS lays it out side by side or unified.

use std::collections::BTreeMap;

use askama::Template;
use countersign_plan::diff::Side;
use similar::{Algorithm, DiffOp, capture_diff_slices};

use super::super::text_diff::{DiffLine, FileDiff, Placed, pair_by_field};
use super::text::Html;

/// In longer runs of changed lines, and in longer lines, no words are marked.
const MAX_WORD_DIFF_LINES: usize = 400;
const MAX_WORD_DIFF_BYTES: usize = 4_000;

/// A line with its number; a note has no side.
struct Row {
    side: Option<Side>,
    number: usize,
    text: Html,
}

#[derive(Template)]
#[template(path = "diff.html")]
struct DiffTemplate {
    /// Runs of changed lines, and of others.
    runs: Vec<Vec<Row>>,
}

#[derive(Template)]
#[template(source = "<mark>{{ text }}</mark>", ext = "html")]
struct Mark<'m> {
    text: &'m str,
}

/// Renders the lines of a diff.
pub(super) fn render(diff: &FileDiff) -> Html {
    let is_change =
        |line: &DiffLine| matches!(line, DiffLine::Text(Side::Before | Side::After, ..));
    // The numbers say where the first hunk is.
    let is_header =
        |line: &DiffLine| matches!(line, DiffLine::Meta(text) if text.starts_with("@@"));
    let lines = diff
        .lines
        .split_first()
        .filter(|(first, _)| is_header(first))
        .map_or(diff.lines.as_slice(), |(_, rest)| rest);
    let runs = lines.chunk_by(|a, b| is_change(a) == is_change(b)).map(rows).collect();
    Html::from_template(&DiffTemplate { runs })
}

fn rows(run: &[DiffLine]) -> Vec<Row> {
    let side = |wanted: Side| -> Vec<(usize, &str)> {
        let lines = run.iter().enumerate().filter_map(|(at, line)| match line {
            DiffLine::Text(side, _, text) => (*side == wanted).then_some((at, text.as_str())),
            DiffLine::Meta(_) => None,
        });
        lines.filter(|_| run.len() <= MAX_WORD_DIFF_LINES).collect()
    };
    let mut marked = BTreeMap::new();
    for ((old, before), (new, after)) in pair_lines(&side(Side::Before), &side(Side::After)) {
        marked.extend([old, new].into_iter().zip(mark_words(before, after)));
    }
    let row = |(at, line): (usize, &DiffLine)| match line {
        DiffLine::Meta(text) => Row {
            side: None,
            number: 0,
            text: Html::from_sanitized(text.trim_start_matches(['\\', ' '])),
        },
        DiffLine::Text(side, number, text) => {
            let text = marked.remove(&at).unwrap_or_else(|| Html::from_sanitized(text));
            Row { side: Some(*side), number: *number, text }
        }
    };
    run.iter().enumerate().map(row).collect()
}

/// Pairs removed and added lines by field name, or else by position.
fn pair_lines<'t>(gone: &[Placed<'t>], new: &[Placed<'t>]) -> Vec<(Placed<'t>, Placed<'t>)> {
    match pair_by_field(gone, new) {
        none if none.is_empty() && gone.len() == new.len() => {
            gone.iter().copied().zip(new.iter().copied()).collect()
        }
        pairs => pairs,
    }
}

/// Two sanitized texts with the words marked in which they differ, unless they have little in common.
pub(super) fn mark_words(before: &str, after: &str) -> [Html; 2] {
    let plain = || [before, after].map(Html::from_sanitized);
    if before.len().max(after.len()) > MAX_WORD_DIFF_BYTES {
        return plain();
    }
    let (old, new) = (tokenize(before), tokenize(after));
    let (mut sides, mut same) = ([Vec::new(), Vec::new()], 0);
    for operation in capture_diff_slices(Algorithm::Myers, &old, &new) {
        let texts = [old.get(operation.old_range()), new.get(operation.new_range())];
        for (side, text) in
            sides.iter_mut().zip(texts.map(|words| words.unwrap_or_default().concat()))
        {
            if matches!(operation, DiffOp::Equal { .. }) {
                same += text.trim().len();
                side.push(Html::from_sanitized(&text));
            } else if !text.is_empty() {
                side.push(Html::from_template(&Mark { text: &text }));
            }
        }
    }
    if same * 2 < before.trim().len().max(after.trim().len()) {
        plain()
    } else {
        sides.map(Html::join)
    }
}

/// Splits text into words and single non-word characters.
fn tokenize(text: &str) -> Vec<&str> {
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    let mut found = Vec::new();
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let end = match is_word(first) {
            true => rest.find(|c: char| !is_word(c)).unwrap_or(rest.len()),
            false => first.len_utf8(),
        };
        let (piece, more) = rest.split_at_checked(end).unwrap_or((rest, ""));
        found.push(piece);
        rest = more;
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_that_differ_are_marked_and_lines_that_share_nothing_are_not() {
        let marked = |before, after| mark_words(before, after).map(Html::into_string);
        let found = marked("image: web:1.4", "image: web:1.5");
        assert_eq!(found, ["image: web:1.<mark>4</mark>", "image: web:1.<mark>5</mark>"]);
        assert_eq!(marked("abc", "<xyz"), ["abc", "&lt;xyz"]);
    }

    #[test]
    fn a_line_is_compared_with_the_one_of_the_same_field() {
        let found = pair_lines(&[(0, "a: 1"), (1, "b: 1")], &[(2, "b: 2"), (3, "c: 2")]);
        assert_eq!(found, [((1, "b: 1"), (2, "b: 2"))]);
    }
}
