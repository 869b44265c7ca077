//! Finds the values that an edit replaces, if it does nothing else. This reads no YAML: a value is a
//! word between separators, and the separators of every line must stay as they are.

use std::ops::Range;

use countersign_core::document::ids::Digest;

use crate::hunks;

/// What stands between the words of a line. Each is one byte.
const SEPARATORS: [char; 11] = [' ', '\t', '\r', '\n', ',', '[', ']', '{', '}', '=', '#'];
const QUOTES: [char; 2] = ['"', '\''];

/// A word that takes the place of another.
#[derive(Debug, PartialEq, Eq)]
pub struct Replacement<'t> {
    /// The line, from 1.
    pub line: usize,
    /// The nearest key before the word in its line, as in `key: word` or `key=word`; else empty.
    pub key: &'t str,
    /// The word before the edit.
    pub old: &'t str,
    /// The word after it.
    pub new: &'t str,
    /// Where the new word is in the new text.
    pub position: Range<usize>,
}

/// The words that differ between two texts; `None` if anything else does.
pub fn replacements<'t>(before: &'t str, after: &'t str) -> Option<Vec<Replacement<'t>>> {
    let old_lines = hunks::lines(before);
    let new_lines = hunks::lines(after);
    if old_lines.len() != new_lines.len() {
        return None;
    }
    let mut found = Vec::new();
    let mut line_start = 0;
    for (line, (old_line, new_line)) in (1..).zip(old_lines.into_iter().zip(new_lines)) {
        if !old_line.matches(SEPARATORS).eq(new_line.matches(SEPARATORS)) {
            return None;
        }
        let mut key = "";
        let mut start = line_start;
        for (old, new) in old_line.split(SEPARATORS).zip(new_line.split(SEPARATORS)) {
            let end = start + new.len();
            if old == new {
                let is_assigned = after.as_bytes().get(end) == Some(&b'=');
                key = new.strip_suffix(':').or(is_assigned.then_some(new)).map_or(key, unquoted);
            } else if is_value(old) && is_value(new) {
                found.push(Replacement { line, key, old, new, position: start..end });
            } else {
                return None;
            }
            start = end + 1;
        }
        line_start += new_line.len();
    }
    Some(found)
}

/// An empty word would add or remove a value, and one with a final colon is a key.
fn is_value(word: &str) -> bool {
    !unquoted(word).is_empty() && !word.ends_with(':')
}

/// A word without the quotes around it.
pub fn unquoted(word: &str) -> &str {
    word.trim_matches(QUOTES)
}

/// The quote at the start of a word, what follows, and the quote at its end.
fn split_quotes(word: &str) -> (Option<char>, &str, Option<char>) {
    let opening = word.chars().next().filter(|first| QUOTES.contains(first));
    let rest = word.strip_prefix(QUOTES).unwrap_or(word);
    let closing = rest.chars().next_back().filter(|last| QUOTES.contains(last));
    (opening, rest.strip_suffix(QUOTES).unwrap_or(rest), closing)
}

fn is_plain(value: &str) -> bool {
    value.contains(|c: char| c.is_ascii_alphanumeric())
        && value.chars().all(|c| c.is_ascii_alphanumeric() || "_.+-/:@%".contains(c))
}

impl Replacement<'_> {
    /// Whether both words are plain values. One lone quote would swallow the lines up to the next, and
    /// YAML has syntax without spaces: anchors, tags, and line breaks outside of ASCII.
    pub fn keeps_structure(&self) -> bool {
        let (old_opening, old, old_closing) = split_quotes(self.old);
        let (new_opening, new, new_closing) = split_quotes(self.new);
        // The word may be the first or last one of a longer string.
        let has_same_quotes = old_opening == new_opening && old_closing == new_closing;
        // A tag that looks like a number gets quotes of its own.
        let are_balanced = old_opening == old_closing && new_opening == new_closing;
        (has_same_quotes || are_balanced) && is_plain(old) && is_plain(new)
    }

    /// Whether a version takes the place of another, alone or at the end of the same image.
    pub fn is_of_version(&self) -> bool {
        let old = unquoted(self.old);
        let new = unquoted(self.new);
        let (old_name, old_version) = split_image(old);
        let (new_name, new_version) = split_image(new);
        (is_version(old) && is_version(new))
            || (old_name == new_name && is_version(old_version) && is_version(new_version))
    }
}

/// The name of an image, and what follows its `:` or `@`. A colon before the last slash is a port.
pub fn split_image(image: &str) -> (&str, &str) {
    let last_segment = image.rsplit('/').next().unwrap_or(image);
    let Some((_, version)) = last_segment.split_once([':', '@']) else { return (image, "") };
    (image.get(..image.len() - version.len() - 1).unwrap_or(image), version)
}

/// `TAG`, `DIGEST` or `TAG@DIGEST`.
pub fn is_version(text: &str) -> bool {
    match text.split_once('@') {
        Some((tag, digest)) => is_tag(tag) && is_digest(digest),
        None => is_tag(text) || is_digest(text),
    }
}

/// A tag as in the OCI distribution specification, and the `+` of semantic versions.
pub fn is_tag(text: &str) -> bool {
    text.len() <= 128
        && text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "_.+-".contains(c))
}

/// The digest of an image.
pub fn is_digest(text: &str) -> bool {
    text.strip_prefix("sha256:").is_some_and(|digits| digits.parse::<Digest>().is_ok())
}
