//! Finds the secret parts of a text.

use std::collections::BTreeSet;
use std::ops::Range;

use countersign_manifest::mask;

use super::escapes::Unescaped;
use super::{assignments, shapes};

/// The kind of a text, which decides how doubtful cases are read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Genre {
    /// Configuration or code. Reviewers must read it, so doubtful text stays.
    Data,
    /// A sentence of Countersign that may quote data. `Secret shop/token: is gone` assigns nothing.
    Message,
    /// What programs and people write. Doubtful text is hidden, and so is anything random.
    Log,
}

/// The byte ranges of the secrets in a text, sorted and disjoint. Values of the names in
/// `not_secret` are not found by their name.
pub fn find(text: &str, genre: Genre, not_secret: &BTreeSet<String>) -> Vec<Range<usize>> {
    let search = |text: &str| {
        let mut found = Vec::new();
        shapes::find(text, genre, not_secret, &mut found);
        assignments::find(text, genre, not_secret, &mut found);
        found
    };
    let mut found = search(text);
    if let Some(plain) = Unescaped::of(text) {
        let original =
            |one: Range<usize>| plain.original_offset(one.start)..plain.original_offset(one.end);
        found.extend(search(&plain.text).into_iter().map(original));
    }
    if !found.is_empty() {
        let masks: Vec<_> = mask::find(text).collect();
        found.retain(|one| {
            let next = masks.get(masks.partition_point(|mask| mask.end <= one.start));
            next.is_none_or(|mask| mask.start > one.start)
        });
    }
    merge(text, found)
}

/// Whether configuration or code contains a secret.
pub fn contains_secret(text: &str) -> bool {
    !find(text, Genre::Data, &BTreeSet::new()).is_empty()
}

/// The byte ranges of words that look random and are not known to be public.
pub fn find_random(text: &str) -> Vec<Range<usize>> {
    shapes::random_words(text).collect()
}

/// Sorts ranges, widens them to whole characters, and joins those that overlap or touch.
pub fn merge(text: &str, mut ranges: Vec<Range<usize>>) -> Vec<Range<usize>> {
    ranges.sort_unstable_by_key(|range| range.start);
    let mut merged: Vec<Range<usize>> = Vec::new();
    for range in ranges.into_iter().filter(|range| !range.is_empty()) {
        let range = text.floor_char_boundary(range.start)..text.ceil_char_boundary(range.end);
        match merged.last_mut() {
            Some(last) if range.start <= last.end => last.end = last.end.max(range.end),
            Some(_) | None => merged.push(range),
        }
    }
    merged
}

/// Replaces ranges, which must be sorted and disjoint.
pub fn replace(
    text: &str,
    ranges: impl IntoIterator<Item = Range<usize>>,
    mut with: impl FnMut(&str) -> String,
) -> String {
    let (mut out, mut done) = (String::with_capacity(text.len()), 0);
    for range in ranges {
        out.push_str(text.get(done..range.start).unwrap_or_default());
        done = range.end;
        out.push_str(&with(text.get(range).unwrap_or_default()));
    }
    out + text.get(done..).unwrap_or_default()
}

/// The position of `part`, which is a slice of `text`.
pub(super) fn range_of(text: &str, part: &str) -> Range<usize> {
    let start = part.as_ptr().addr().saturating_sub(text.as_ptr().addr());
    start..start + part.len()
}

/// The start of a text, up to the first character that `ends` it.
pub(super) fn until(text: &str, ends: impl Fn(char) -> bool) -> &str {
    text.split(ends).next().unwrap_or(text)
}

/// At most the first `length` bytes of a text.
pub(super) fn head(text: &str, length: usize) -> &str {
    text.split_at(text.floor_char_boundary(length)).0
}

/// Shortens each mask to `(masked 01234567)`, which is enough to see that a value changes.
pub fn abbreviate_masks(text: &str) -> String {
    replace(text, mask::find(text), |found| {
        let digits = found.trim_start_matches('(').trim_start_matches(mask::PREFIX);
        format!("(masked {})", digits.get(..8).unwrap_or_default())
    })
}
