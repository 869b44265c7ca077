//! Shortens very long lines to the parts that change, with some context, plus the length and
//! SHA-256 of the full text.

use std::ops::Range;

use countersign_core::document::ids::Digest;
use countersign_manifest::{Limits, read};
use serde_json::Value;
use similar::{Algorithm, DiffOp, capture_diff_slices};
use unicode_width::UnicodeWidthChar as _;

use super::sanitize::{TextKind, sanitize};

/// Lines up to this width (five terminal rows) are shown in full.
const MAX_COLUMNS: usize = 400;
/// A changed text up to this length is shown in full, unless it is encoded data.
const MAX_READABLE_CHARS: usize = 2_000;
/// Characters shown before and after a changed part.
const CONTEXT_CHARS: usize = 40;
/// Characters shown from the start of any other changed part.
const MAX_PART_CHARS: usize = 160;
/// Maximum number of changed parts to show.
const MAX_PARTS: usize = 4;
/// A line with more tokens to compare is treated as one changed part.
const MAX_TOKENS: usize = 20_000;

/// Possibly shortened text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Excerpt {
    /// The sanitized text.
    pub(super) text: String,
    /// Describes the full text (`2400 characters, sha256 …`) if it was shortened.
    pub(super) whole: Option<String>,
}

/// Whether a text is too long to be read as one line.
pub(super) fn is_long(text: &str) -> bool {
    let mut columns = 0;
    text.len() > MAX_COLUMNS
        && text.chars().any(|c| {
            columns += c.width().unwrap_or(1);
            columns > MAX_COLUMNS
        })
}

/// Whether a reader can judge all of a changed text, such as a list of names or a query.
pub(super) fn is_readable(text: &str) -> bool {
    let mut base64_runs = text.split(|c: char| !c.is_ascii_alphanumeric() && !"+/=".contains(c));
    text.chars().count() <= MAX_READABLE_CHARS && base64_runs.all(|run| run.len() <= MAX_PART_CHARS)
}

/// Excerpts an unchanged line: only its start, if it is long.
pub(super) fn prefix(text: &str) -> Excerpt {
    let most = if is_long(text) { MAX_COLUMNS / 4 } else { usize::MAX };
    Excerpt { text: sanitize(text, TextKind::Source, most), whole: None }
}

/// Excerpts an added or removed line. One that nobody can read is cut, and gets its length and digest.
pub(super) fn unpaired(text: &str) -> Excerpt {
    if is_readable(text) {
        return Excerpt { text: sanitize(text, TextKind::Source, usize::MAX), whole: None };
    }
    Excerpt { whole: is_long(text).then(|| describe_line(text)), ..prefix(text) }
}

/// `key: (encrypted 01234567)`, if a line has a value of a SealedSecret. The digits change with it.
pub(super) fn sealed(line: &str) -> Option<Excerpt> {
    // The value begins with the size of an RSA block in two bytes: 256 or 512.
    const STARTS: [&str; 8] = ["AQA", "AQB", "AQC", "AQD", "AgA", "AgB", "AgC", "AgD"];
    let (key, value) = line.split_once(": ")?;
    let is_ciphertext = STARTS.iter().any(|start| value.starts_with(start))
        && value.bytes().all(|c| c.is_ascii_alphanumeric() || b"+/=".contains(&c));
    (is_ciphertext && is_long(value) && !is_long(key)).then(|| {
        let digest = Digest::of(value.as_bytes()).to_string();
        let short = format!("{key}: (encrypted {digest:.8})");
        Excerpt { text: sanitize(&short, TextKind::Source, usize::MAX), whole: None }
    })
}

/// Excerpts both sides of a change, reducing long ones to the parts that differ.
pub(super) fn pair(old: &str, new: &str) -> [Excerpt; 2] {
    let (before, after): (Vec<_>, Vec<_>) = changed_ranges(old, new).into_iter().unzip();
    [(old, before), (new, after)].map(|(text, parts)| match is_long(text) {
        true => Excerpt { text: render_parts(text, &parts), whole: Some(describe_line(text)) },
        false => unpaired(text),
    })
}

/// Length and digest of a text.
fn describe(text: &str) -> String {
    format!("{} characters, sha256 {}", text.chars().count(), Digest::of(text.as_bytes()))
}

/// Length and digest of a line, or of just the value in a `field: value` line.
fn describe_line(line: &str) -> String {
    let line = line.trim();
    let read = read::documents(line, &Limits::default()).ok();
    let value = read.as_ref().and_then(|documents| match documents.as_slice() {
        [document] => single_string(&document.value),
        _ => None,
    });
    match value.filter(|value| value.len() > line.len() / 2 && *value != line) {
        Some(value) => format!("value of {}", describe(value)),
        None => describe(line),
    }
}

/// The string in a value that contains nothing else.
fn single_string(value: &Value) -> Option<&str> {
    match value {
        Value::String(text) => Some(text),
        Value::Array(items) if items.len() == 1 => items.first().and_then(single_string),
        Value::Object(members) if members.len() == 1 => {
            members.values().next().and_then(single_string)
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::Array(_) | Value::Object(_) => {
            None
        }
    }
}

/// The byte ranges that differ, in both texts.
fn changed_ranges(old: &str, new: &str) -> Vec<(Range<usize>, Range<usize>)> {
    let alike = |pair: &(char, char)| pair.0 == pair.1;
    let length = |pair: (char, char)| pair.0.len_utf8();
    let start: usize = old.chars().zip(new.chars()).take_while(alike).map(length).sum();
    let (a, b) = (old.get(start..).unwrap_or_default(), new.get(start..).unwrap_or_default());
    let end: usize = a.chars().rev().zip(b.chars().rev()).take_while(alike).map(length).sum();
    let (a, b) = (tokenize(a, end), tokenize(b, end));
    if a.len().max(b.len()) > MAX_TOKENS {
        return vec![(start..old.len().saturating_sub(end), start..new.len().saturating_sub(end))];
    }
    let (old_at, new_at) = (token_offsets(&a, start), token_offsets(&b, start));
    let bytes = |at: &[usize], range: Range<usize>| {
        let place = |index: usize| at.get(index).copied().unwrap_or(start);
        place(range.start)..place(range.end)
    };
    let mut edits: Vec<(Range<usize>, Range<usize>)> = Vec::new();
    for operation in capture_diff_slices(Algorithm::Myers, &a, &b) {
        if matches!(operation, DiffOp::Equal { .. }) {
            continue;
        }
        let old = bytes(&old_at, operation.old_range());
        let new = bytes(&new_at, operation.new_range());
        match edits.last_mut() {
            // Merge nearby edits.
            Some((before, after)) if old.start.saturating_sub(before.end) < CONTEXT_CHARS => {
                before.end = old.end;
                after.end = new.end;
            }
            _ => edits.push((old, new)),
        }
    }
    edits
}

/// Splits `text`, minus its last `without` bytes, into at most `MAX_TOKENS + 1` word-like tokens.
fn tokenize(text: &str, without: usize) -> Vec<&str> {
    let text = text.get(..text.len().saturating_sub(without)).unwrap_or_default();
    let ends = |c: char| !c.is_alphanumeric() && !"_-./+=".contains(c);
    text.split_inclusive(ends).take(MAX_TOKENS + 1).collect()
}

/// The start offset of each token, followed by the end of the last.
fn token_offsets(pieces: &[&str], start: usize) -> Vec<usize> {
    let ends = pieces.iter().scan(start, |at, piece| {
        *at += piece.len();
        Some(*at)
    });
    std::iter::once(start).chain(ends).collect()
}

/// Renders the given ranges of a long text, with context.
fn render_parts(text: &str, parts: &[Range<usize>]) -> String {
    let mut writer = ExcerptWriter { out: String::new(), raw: String::new() };
    let mut at = 0;
    for part in parts.iter().take(MAX_PARTS) {
        let before = text.get(at..part.start).unwrap_or_default();
        let (skipped, near) = before.split_at(suffix_start(before, CONTEXT_CHARS));
        writer.skip(skipped);
        writer.raw.push_str(near);
        let changed = text.get(part.clone()).unwrap_or_default();
        let shown = if is_readable(changed) { MAX_READABLE_CHARS } else { MAX_PART_CHARS };
        let (start, rest) = changed.split_at(prefix_end(changed, shown));
        let (skipped, end) = rest.split_at(suffix_start(rest, CONTEXT_CHARS));
        writer.raw.push_str(start);
        writer.skip(skipped);
        writer.raw.push_str(end);
        let after = text.get(part.end..).unwrap_or_default();
        let near = prefix_end(after, CONTEXT_CHARS);
        writer.raw.push_str(after.get(..near).unwrap_or_default());
        at = part.end + near;
    }
    writer.skip(text.get(at..).unwrap_or_default());
    let more = parts.len().saturating_sub(MAX_PARTS);
    let mut out = writer.finish();
    if more > 0 {
        out.push_str(&format!(" [{more} more parts change]"));
    }
    out
}

/// The byte offset after the first `characters` characters.
fn prefix_end(text: &str, characters: usize) -> usize {
    text.char_indices().nth(characters).map_or(text.len(), |(at, _)| at)
}

/// The byte offset of the last `characters` characters.
fn suffix_start(text: &str, characters: usize) -> usize {
    text.char_indices().rev().take(characters).last().map_or(text.len(), |(at, _)| at)
}

struct ExcerptWriter {
    out: String,
    /// Pending text, not yet sanitized.
    raw: String,
}

impl ExcerptWriter {
    /// Replaces `text` with a character count, unless it is short.
    fn skip(&mut self, text: &str) {
        let count = text.chars().count();
        if count <= CONTEXT_CHARS {
            self.raw.push_str(text);
            return;
        }
        self.flush();
        self.out.push_str(&format!("…[{count} characters]…"));
    }

    fn flush(&mut self) {
        let raw = std::mem::take(&mut self.raw);
        self.out.push_str(&sanitize(&raw, TextKind::Source, usize::MAX));
    }

    fn finish(mut self) -> String {
        self.flush();
        self.out
    }
}
