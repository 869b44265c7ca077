//! Finds the comments beside an edit: those that its author has added, and those that were there.

use std::collections::BTreeSet;

use countersign_plan::diff::Side;

use super::edits::Edit;
use super::object::Part;
use super::row_values::RowValues;
use super::{ChangeContext, group_by};
use crate::excerpt;
use crate::span::{Span, comma_list};
use crate::text_diff::{DiffLine, texts_on};
use crate::{Detail, Untrusted, labels};

/// More lines of comments than this are counted.
const MAX_COMMENTS: usize = 40;

/// If diffs have more changed lines than this, the message of their commit is shown too.
const MAX_LINES_WITHOUT_MESSAGE: usize = 12;

/// How the comments begin that are for tools. In a new document, they say nothing about the change.
const DIRECTIVES: [&str; 5] =
    ["yaml-language-server:", "yamllint ", "renovate:", "Source: ", "{\"$"];

/// A longer line of code is named by its key alone.
const MAX_PLACE_BYTES: usize = 50;

/// If more edited values of a file have a comment, those are documentation rather than warnings.
const MAX_EXISTING_COMMENTS: usize = 2;

/// Among more changed lines than this, a line with the same key may be another item's.
const MAX_LINES_TO_REPLACEMENT: usize = 12;

/// Lines of comments that follow each other.
#[derive(Default, PartialEq, Eq, Hash)]
pub(super) struct Comment {
    lines: Vec<String>,
    /// The code beside or below them, if the diff has it.
    place: Option<String>,
    /// Whether they were there before the edit.
    is_existing: bool,
}

/// The comments of the files that a change deletes. In a new file, they have only moved.
pub(super) struct DeletedComments<'e>(BTreeSet<&'e str>);

impl<'e> DeletedComments<'e> {
    pub(super) fn of(edits: impl Iterator<Item = &'e Edit>) -> Self {
        let deleted = edits.filter(|edit| edit.deletes_file());
        let lines = deleted.flat_map(|edit| texts_on(Side::Before, edit.whole_lines()));
        Self(lines.filter_map(comment_in).collect())
    }

    pub(super) fn contain(&self, comment: &Comment) -> bool {
        comment.lines.iter().all(|line| self.0.contains(line.as_str()))
    }
}

/// Whether `#` begins a comment in a file. In Markdown it begins a heading, and in CSS a selector.
pub(super) fn has_hash_comments(path: &str) -> bool {
    const OTHERS: [&str; 9] = ["md", "markdown", "txt", "rst", "html", "css", "js", "json", "xml"];
    let extension = path.rsplit_once('.').map_or("", |(_, extension)| extension);
    !OTHERS.iter().any(|other| other.eq_ignore_ascii_case(extension))
}

/// Whether a hunk takes away a comment that makes Renovate or Flux update a value, and is no mere deletion.
pub(super) fn removes_directive(lines: &[DiffLine]) -> bool {
    let count = |side| {
        let comments = texts_on(side, lines).filter_map(comment_in);
        comments.filter(|text| text.starts_with("renovate:") || text.starts_with("{\"$")).count()
    };
    let adds_code =
        texts_on(Side::After, lines).any(|line| !without_comment(line).trim().is_empty());
    adds_code && count(Side::Before) > count(Side::After)
}

/// The unchanged comments above or beside a value that is replaced, such as `# Do not upgrade`.
pub(super) fn existing_comments(lines: &[DiffLine]) -> Vec<Comment> {
    let mut comments = Vec::new();
    let mut above = Vec::new();
    for (position, line) in lines.iter().enumerate() {
        match line {
            DiffLine::Text(Side::Both, _, text) if without_comment(text).trim().is_empty() => {
                match comment_in(text) {
                    Some(comment) => above.push(comment),
                    None => above.clear(),
                }
                continue;
            }
            DiffLine::Text(Side::Before, _, old) => {
                if !above.is_empty() || comment_in(old).is_some() {
                    let new = replacement_of(old, lines.get(position..).unwrap_or_default());
                    comments.extend(new.and_then(|new| comment_of_value(&above, old, new)));
                }
            }
            DiffLine::Text(..) | DiffLine::Meta(_) => {}
        }
        above.clear();
    }
    if comments.len() > MAX_EXISTING_COMMENTS {
        comments.clear();
    }
    comments
}

/// What a line of YAML or HCL sets, with its indentation.
fn key_of(line: &str) -> Option<&str> {
    without_comment(line).split_once([':', '=']).map(|(key, _)| key)
}

/// The added line with the key of `old`, among the changed lines that `following` begins with.
fn replacement_of<'l>(old: &str, following: &'l [DiffLine]) -> Option<&'l str> {
    let key = key_of(old)?;
    let changed = following.iter().map_while(|line| match line {
        DiffLine::Text(side, _, text) if *side != Side::Both => Some((*side, text.as_str())),
        DiffLine::Text(..) | DiffLine::Meta(_) => None,
    });
    let added = changed
        .take(MAX_LINES_TO_REPLACEMENT)
        .find(|(side, text)| *side == Side::After && key_of(text) == Some(key));
    added.map(|(_, text)| text)
}

/// `None` unless a person has commented on the value that the `new` line replaces.
fn comment_of_value(above: &[&str], old: &str, new: &str) -> Option<Comment> {
    let key = key_of(old)?;
    // Beside a hidden value, a comment may well have its predecessor.
    if new.contains("(secret ") || new.contains("(hidden") {
        return None;
    }
    let beside = comment_in(new).filter(|comment| comment_in(old) == Some(comment));
    let texts = above.iter().copied().chain(beside).filter(|text| is_prose(text));
    let mut lines = Vec::from_iter(texts.map(str::to_owned));
    // A diff has few unchanged lines, so it may have only the end of a sentence.
    if let Some(first) = lines.first_mut().filter(|_| !above.is_empty())
        && first.starts_with(char::is_lowercase)
        && first.ends_with('.')
    {
        first.insert_str(0, "... ");
    }
    // A single word may end a sentence, but says nothing alone.
    let has_words = lines.iter().any(|line| line.contains(' '));
    has_words.then(|| Comment { lines, place: place_of(key.trim()), is_existing: true })
}

/// Whether a comment has words, and is neither for a tool nor code that is commented out.
fn is_prose(comment: &str) -> bool {
    let words = Vec::from_iter(comment.split_whitespace());
    let is_code = match words.as_slice() {
        [] | ["-" | "--", ..] | [_, "=", ..] => true,
        [key] | [key, _] => key.ends_with(':'),
        [..] => false,
    };
    !is_code
        && comment.contains(char::is_alphanumeric)
        && excerpt::is_readable(comment)
        && !is_directive(comment)
}

fn is_directive(comment: &str) -> bool {
    DIRECTIVES.iter().any(|start| comment.starts_with(start))
}

/// The comments on added lines that no removed line had, and no row has.
pub(super) fn added_comments(lines: &[DiffLine], rows: &RowValues) -> Vec<Comment> {
    let is_new_document = !lines.iter().any(DiffLine::is_header)
        || texts_on(Side::After, lines).any(|line| line == "---");
    let mut removed: BTreeSet<&str> =
        texts_on(Side::Before, lines).filter_map(comment_in).collect();
    // A line that is commented out is no remark.
    removed.extend(texts_on(Side::Before, lines).map(str::trim));
    let is_remark = |comment: &&str| {
        let is_known = removed.contains(comment) || rows.have_comment(comment);
        comment.contains(char::is_alphanumeric)
            && !(is_known || (is_new_document && is_directive(comment)))
    };
    let mut comments = Vec::new();
    let mut current = Comment::default();
    let mut follows_old_comment = false;
    for line in lines {
        let (side, text) = match line {
            DiffLine::Text(Side::Before, ..) => continue,
            DiffLine::Text(side, _, text) => (*side, text.as_str()),
            DiffLine::Meta(_) => (Side::Both, ""),
        };
        // Beside a hidden value, a comment may well have its predecessor.
        let is_new = side == Side::After
            && !text.contains("(secret ")
            && !comment_in(text).is_some_and(|comment| comment.contains("(hidden"));
        let remark = comment_in(text).filter(is_remark).filter(|_| is_new);
        let is_hidden_part = side == Side::After && !is_new && text.trim_start().starts_with('#');
        if is_hidden_part && !current.lines.is_empty() {
            current.lines.push("(a line is hidden)".to_owned());
            continue;
        }
        if follows_old_comment && remark.is_some_and(|text| text.starts_with(char::is_lowercase)) {
            current.lines.push("...".to_owned());
        }
        current.lines.extend(remark.map(|remark| match excerpt::is_readable(remark) {
            true => remark.to_owned(),
            false => excerpt::prefix(remark).text,
        }));
        let code = without_comment(text).trim();
        follows_old_comment =
            side == Side::Both && code.is_empty() && comment_in(text).is_some_and(is_prose);
        let goes_on = code.is_empty() && (remark.is_some() || text.trim() == "#");
        if !goes_on && !current.lines.is_empty() {
            current.place = place_of(code);
            comments.push(std::mem::take(&mut current));
        }
    }
    if !current.lines.is_empty() {
        comments.push(current);
    }
    comments.dedup();
    comments
}

/// `None` for a line that tells no place, such as the first of a document.
fn place_of(code: &str) -> Option<String> {
    let code = code.trim_start_matches("- ").trim_end_matches(':');
    let key = code.split(": ").next().filter(|key| !matches!(*key, "" | "---" | "apiVersion"))?;
    let is_readable = |place: &&str| place.len() <= MAX_PLACE_BYTES && !place.contains("(hidden");
    let place = [code, key].into_iter().find(is_readable)?;
    Some(Vec::from_iter(place.split_whitespace()).join(" "))
}

pub(super) fn comment_in(line: &str) -> Option<&str> {
    let comment = line
        .strip_prefix(without_comment(line))
        .filter(|_| !line.trim_start().starts_with("#!/"))?;
    // A diff has the carriage return of CRLF escaped.
    Some(comment.trim_start_matches('#').trim_end_matches("\\u{d}").trim())
        .filter(|text| !text.is_empty())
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
        for (position, Comment { mut lines, place, is_existing }) in of_file.into_iter().enumerate()
        {
            more += lines.len().saturating_sub(room);
            lines.truncate(room);
            room -= lines.len();
            if lines.is_empty() {
                continue;
            }
            let lead = if is_existing { "Existing comment" } else { "Comment" };
            let mut line = vec![Span::text(lead)];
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
            line.extend([Span::text(": "), Span::prose(unescape(&lines.join(" ")))]);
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

/// What the author of a commit says about it, without trailers such as `Signed-off-by: NAME`.
/// Rows and short diffs speak for themselves, unless the author warns of a breaking change.
pub(super) fn message_note(edits: &[Edit], context: ChangeContext<'_>) -> Option<Part> {
    let all_lines = edits.iter().flat_map(|edit| &edit.diff.lines);
    let is_short = all_lines.filter(|line| line.is_change()).count() <= MAX_LINES_WITHOUT_MESSAGE;
    // The footer of Conventional Commits.
    let warns = context.commit_message.lines().any(|line| line.starts_with("BREAKING CHANGE:"));
    if is_short && !warns {
        return None;
    }
    let is_trailer = |line: &&str| {
        let key = line.split_once(": ").map_or("", |(key, _)| key);
        key.contains('-') && key.chars().all(|c| c.is_ascii_alphabetic() || c == '-')
    };
    let mut lines = Vec::from_iter(context.commit_message.trim_end().lines());
    while lines.last().is_some_and(is_trailer) {
        lines.pop();
    }
    let words = Vec::from_iter(lines.iter().flat_map(|line| line.split_whitespace()));
    let line = vec![Span::text("Commit message: "), Span::prose(words.join(" "))];
    (!words.is_empty()).then_some(Part::Note(line))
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
