//! Finds the comments that an author has added beside an edit.

use std::collections::BTreeSet;

use countersign_plan::diff::Side;

use super::group_by;
use super::object::Part;
use super::row_values::RowValues;
use crate::excerpt;
use crate::span::{Span, comma_list};
use crate::text_diff::{DiffLine, texts_on};
use crate::{Detail, Untrusted, labels};

/// More lines of comments than this are counted.
const MAX_COMMENTS: usize = 40;

/// How the comments begin that are for tools. In a new file, they say nothing about the change.
const DIRECTIVES: [&str; 5] =
    ["yaml-language-server:", "yamllint ", "renovate:", "Source: ", "{\"$"];

/// A longer line of code is named by its key alone.
const MAX_PLACE_BYTES: usize = 50;

/// Lines of comments that follow each other.
#[derive(Default, PartialEq, Eq, Hash)]
pub(super) struct Comment {
    lines: Vec<String>,
    /// The code beside or below them, if the diff has it.
    place: Option<String>,
}

/// The comments on added lines that no removed line had, and no row has.
pub(super) fn added_comments(lines: &[DiffLine], rows: &RowValues) -> Vec<Comment> {
    let is_new_file = !lines.iter().any(DiffLine::is_header);
    let mut removed: BTreeSet<&str> =
        texts_on(Side::Before, lines).filter_map(comment_in).collect();
    // A line that is commented out is no remark.
    removed.extend(texts_on(Side::Before, lines).map(str::trim));
    let is_remark = |comment: &&str| {
        let is_directive = DIRECTIVES.iter().any(|start| comment.starts_with(start));
        let is_known = removed.contains(comment) || rows.have_comment(comment);
        comment.contains(char::is_alphanumeric) && !(is_known || (is_new_file && is_directive))
    };
    let mut comments = Vec::new();
    let mut current = Comment::default();
    for line in lines {
        let (side, text) = match line {
            DiffLine::Text(Side::Before, ..) => continue,
            DiffLine::Text(side, _, text) => (*side, text.as_str()),
            DiffLine::Meta(_) => (Side::Both, ""),
        };
        // Beside a hidden value, a comment may well have its predecessor.
        let is_new = side == Side::After && !text.contains("(secret ");
        let remark = comment_in(text).filter(is_remark).filter(|_| is_new);
        current.lines.extend(remark.map(|remark| match excerpt::is_readable(remark) {
            true => remark.to_owned(),
            false => excerpt::prefix(remark).text,
        }));
        let code = without_comment(text).trim();
        let goes_on = code.is_empty() && (remark.is_some() || text.trim() == "#");
        if !goes_on && !current.lines.is_empty() {
            current.place = place_of(code);
            comments.push(std::mem::take(&mut current));
        }
    }
    if !current.lines.is_empty() {
        comments.push(current);
    }
    comments
}

/// `None` for a line that tells no place, such as the first of a document.
fn place_of(code: &str) -> Option<String> {
    let code = code.trim_start_matches("- ").trim_end_matches(':');
    let key = code.split(": ").next().filter(|key| !matches!(*key, "" | "---" | "apiVersion"))?;
    [code, key].into_iter().find(|place| place.len() <= MAX_PLACE_BYTES).map(str::to_owned)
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

/// One note for each comment. The first of a file names that file, and others with the same comments.
pub(super) fn comment_notes(comments: Vec<(Vec<Comment>, &String)>, detail: Detail) -> Vec<Part> {
    let mut room = detail.limit(MAX_COMMENTS);
    let mut more = 0;
    let mut notes = Vec::new();
    for (of_file, paths) in group_by(comments) {
        let has_several = of_file.len() > 1;
        for (position, Comment { mut lines, place }) in of_file.into_iter().enumerate() {
            more += lines.len().saturating_sub(room);
            lines.truncate(room);
            room -= lines.len();
            if lines.is_empty() {
                continue;
            }
            let mut line = vec![Span::text("Comment")];
            if position == 0 {
                line.push(Span::text(" in "));
                line.extend(comma_list(&paths, detail, |path| Span::name(*path)));
            }
            if let Some(place) = place.filter(|_| has_several) {
                line.extend([
                    Span::text(" (at "),
                    Span::Untrusted(Untrusted::value(place)),
                    Span::text(")"),
                ]);
            }
            // The diff has escaped the selector that makes a symbol an emoji.
            let text = lines.join(" ").replace("\\u{fe0f}", "");
            line.extend([Span::text(": "), Span::prose(unescape(&text))]);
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

/// Undoes the escapes of a diff. A note escapes its text itself, and would escape those again.
fn unescape(text: &str) -> String {
    let mut parts = text.split("\\u{");
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let decoded = part.split_once('}').and_then(|(digits, rest)| {
            let character = char::from_u32(u32::from_str_radix(digits, 16).ok()?)?;
            Some(format!("{character}{rest}"))
        });
        plain.push_str(&decoded.unwrap_or_else(|| format!("\\u{{{part}")));
    }
    plain
}
