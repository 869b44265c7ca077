//! Finds the comments that an author has added beside an edit.

use std::collections::BTreeSet;

use countersign_plan::diff::Side;

use super::group_by;
use super::object::Part;
use super::row_values::RowValues;
use crate::span::{Span, comma_list};
use crate::text_diff::{DiffLine, texts_on};
use crate::{Detail, labels};

/// More lines of comments than this are counted.
const MAX_COMMENTS: usize = 40;

/// The comments on added lines that no removed line had, and no row has. Those of a new file are no
/// remarks on an edit.
pub(super) fn added_comments(lines: &[DiffLine], rows: &RowValues) -> Vec<String> {
    if !lines.iter().any(DiffLine::is_header) {
        return Vec::new();
    }
    let mut removed: BTreeSet<&str> =
        texts_on(Side::Before, lines).filter_map(comment_in).collect();
    // A line that is commented out is no remark.
    removed.extend(texts_on(Side::Before, lines).map(str::trim));
    let mut comments = Vec::new();
    let mut is_continued = true;
    for line in lines {
        let comment = match line {
            DiffLine::Text(Side::Before, ..) => continue,
            // Beside a hidden value, a comment may well have its predecessor.
            DiffLine::Text(Side::After, _, text) if !text.contains("(secret ") => comment_in(text),
            DiffLine::Text(..) | DiffLine::Meta(_) => None,
        };
        match comment.filter(|comment| !removed.contains(comment) && !rows.have_comment(comment)) {
            // Lines that do not follow each other must not read as one sentence.
            Some(comment) if !is_continued && !comments.is_empty() => {
                comments.push(format!("… {comment}"))
            }
            Some(comment) => comments.push(comment.to_owned()),
            None => {
                is_continued = false;
                continue;
            }
        }
        is_continued = true;
    }
    comments
}

pub(super) fn comment_in(line: &str) -> Option<&str> {
    let comment = line.strip_prefix(without_comment(line))?;
    Some(comment.trim_start_matches('#').trim()).filter(|text| !text.is_empty())
}

/// In YAML and HCL, a comment begins with a `#` that follows a space and is outside quotes.
pub(super) fn without_comment(line: &str) -> &str {
    let is_start = |at: usize| {
        let code = line.get(..at).unwrap_or_default();
        let is_quoted = ['"', '\''].iter().any(|quote| code.matches(*quote).count() % 2 == 1);
        (code.is_empty() || code.ends_with(' ')) && !is_quoted
    };
    let start = line.match_indices('#').find(|(at, _)| is_start(*at));
    start.and_then(|(at, _)| line.get(..at)).unwrap_or(line)
}

/// One note for the comments of each file, or of the files that have the same.
pub(super) fn comment_notes(comments: Vec<(Vec<String>, &String)>, detail: Detail) -> Vec<Part> {
    let mut room = detail.limit(MAX_COMMENTS);
    let mut more = 0;
    let mut notes = Vec::new();
    for (mut texts, paths) in group_by(comments) {
        more += texts.len().saturating_sub(room);
        texts.truncate(room);
        room -= texts.len();
        if !texts.is_empty() {
            let mut line = vec![Span::text("Comment in ")];
            line.extend(comma_list(&paths, detail, |path| Span::name(*path)));
            // The diff has escaped the selector that makes a symbol an emoji.
            let text = texts.join(" ").replace("\\u{fe0f}", "");
            line.extend([Span::text(": "), Span::prose(text)]);
            notes.push(Part::Note(line));
        }
    }
    if more > 0 {
        let count = labels::count(more as u64, "more line");
        notes.push(Part::Counted(vec![Span::text(format!(
            "Comments: {count} (--full shows them)"
        ))]));
    }
    notes
}
