//! Finds the comments that an author has added beside an edit.

use std::collections::BTreeSet;

use countersign_plan::diff::Side;

use super::group_by;
use super::object::Part;
use super::row_values::RowValues;
use crate::excerpt::comparable_part;
use crate::span::{Span, comma_list};
use crate::text_diff::{DiffLine, texts_on};
use crate::{Detail, labels};

/// More lines of comments than this are counted.
const MAX_COMMENTS: usize = 40;

/// How the comments begin that are for tools. In a new file, they say nothing about the change.
const DIRECTIVES: [&str; 5] =
    ["yaml-language-server:", "yamllint ", "renovate:", "Source: ", "{\"$"];

/// The comments on added lines that no removed line had, and no row has.
pub(super) fn added_comments(lines: &[DiffLine], rows: &RowValues) -> Vec<String> {
    let is_new_file = !lines.iter().any(DiffLine::is_header);
    let mut removed: BTreeSet<&str> =
        texts_on(Side::Before, lines).filter_map(comment_in).map(comparable_part).collect();
    // A line that is commented out is no remark.
    removed.extend(texts_on(Side::Before, lines).map(str::trim).map(comparable_part));
    let is_remark = |comment: &&str| {
        let is_directive = DIRECTIVES.iter().any(|start| comment.starts_with(start));
        let is_known = removed.contains(comparable_part(comment)) || rows.have_comment(comment);
        comment.contains(char::is_alphanumeric) && !(is_known || (is_new_file && is_directive))
    };
    let mut comments = Vec::new();
    let mut is_continued = true;
    for line in lines {
        let comment = match line {
            DiffLine::Text(Side::Before, ..) => continue,
            // Beside a hidden value, a comment may well have its predecessor.
            DiffLine::Text(Side::After, _, text) if !text.contains("(secret ") => comment_in(text),
            DiffLine::Text(..) | DiffLine::Meta(_) => None,
        };
        match comment.filter(is_remark) {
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
