//! Searches raw manifests for words, so that only files that may be relevant are parsed.
//!
//! A word is found however its value is written. YAML and JSON can only hide it with escapes, and
//! the search decodes those.

use std::collections::BTreeSet;
use std::io::BufRead as _;

use aho_corasick::{AhoCorasick, BuildError, MatchKind};

/// Searches for several words at once.
pub(super) struct WordMatcher<'w> {
    words: Vec<&'w str>,
    automaton: Option<AhoCorasick>,
}

impl<'w> WordMatcher<'w> {
    /// Builds a matcher. An empty word never matches.
    pub(super) fn new(words: impl IntoIterator<Item = &'w str>) -> Self {
        let words: BTreeSet<&str> = words.into_iter().filter(|word| !word.is_empty()).collect();
        let words: Vec<&str> = words.into_iter().collect();
        // Building only fails with far more words than any plan has. Every file then matches.
        let built: Result<AhoCorasick, BuildError> =
            AhoCorasick::builder().match_kind(MatchKind::Standard).build(&words);
        Self { words, automaton: built.ok() }
    }

    /// The words that occur in a text.
    pub(super) fn find_all(&self, text: &[u8]) -> BTreeSet<&'w str> {
        let mut found = BTreeSet::new();
        self.for_each_match(text, &mut |word| {
            found.insert(word);
            found.len() == self.words.len()
        });
        found
    }

    /// Whether any of the words occurs in a text.
    pub(super) fn is_match(&self, text: &[u8]) -> bool {
        let mut any = false;
        self.for_each_match(text, &mut |_| {
            any = true;
            true
        });
        any
    }

    /// Calls `enough` for each match until it returns true.
    fn for_each_match(&self, text: &[u8], enough: &mut dyn FnMut(&'w str) -> bool) {
        if self.words.is_empty() {
            return;
        }
        let Some(automaton) = &self.automaton else {
            _ = self.words.iter().any(|word| enough(word));
            return;
        };
        let mut look = |text: &[u8]| {
            automaton.find_overlapping_iter(text).any(|found| {
                let word = self.words.get(found.pattern().as_usize());
                let word = word.filter(|_| is_whole_word(text, found.start(), found.end()));
                word.is_some_and(|word| enough(word))
            })
        };
        if !look(text)
            && let Some(plain) = unescape(text)
        {
            look(&plain);
        }
    }
}

/// Whether a match is a whole word, with no adjacent letter, digit, `-` or `_`.
fn is_whole_word(text: &[u8], start: usize, end: usize) -> bool {
    let part = |at: usize| text.get(at).is_some_and(|c| is_word_byte(*c));
    let before = start.checked_sub(1);
    let digit = |at: usize| text.get(at).is_some_and(u8::is_ascii_digit);
    // 1.2 does not match inside 1.2.3.
    let number = |dot: usize, beyond: Option<usize>, own: Option<usize>| {
        text.get(dot) == Some(&b'.') && beyond.is_some_and(digit) && own.is_some_and(digit)
    };
    let longer = number(end, Some(end + 1), end.checked_sub(1))
        || before.is_some_and(|at| number(at, at.checked_sub(1), Some(start)));
    // The letter of an escape such as `\n` is not part of the next word.
    let escape = start.checked_sub(2).is_some_and(|at| text.get(at) == Some(&b'\\'));
    (escape || !before.is_some_and(part)) && !part(end) && !longer
}

fn is_word_byte(c: u8) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, b'-' | b'_')
}

/// Decodes the escapes that can hide part of a name: numeric escapes and line continuations.
/// Returns `None` if there are none.
fn unescape(text: &[u8]) -> Option<Vec<u8>> {
    let mut plain: Option<Vec<u8>> = None;
    let (mut done, mut at) = (0, 0);
    while let Some(found) = text.get(at..).and_then(find_backslash) {
        let start = at + found;
        let rest = text.get(start + 1..).unwrap_or_default();
        at = start + 2;
        let Some((letter, length)) = decode_escape(rest) else { continue };
        let plain = plain.get_or_insert_with(|| Vec::with_capacity(text.len()));
        plain.extend_from_slice(text.get(done..start).unwrap_or_default());
        plain.extend(letter);
        done = start + 1 + length;
        at = done;
    }
    let mut plain = plain?;
    plain.extend_from_slice(text.get(done..).unwrap_or_default());
    Some(plain)
}

/// `skip_until` compares many bytes at once, which counts for megabytes of definitions.
fn find_backslash(text: &[u8]) -> Option<usize> {
    let mut rest = text;
    let last = rest.skip_until(b'\\').ok()?.checked_sub(1)?;
    (text.get(last) == Some(&b'\\')).then_some(last)
}

/// Decodes the escape after a backslash. Returns its character, if any, and its length.
fn decode_escape(rest: &[u8]) -> Option<(Option<u8>, usize)> {
    let digits = match rest.first()? {
        b'x' => 2,
        b'u' => 4,
        b'U' => 8,
        b'\r' | b'\n' => {
            let blank = |c: &&u8| matches!(c, b' ' | b'\t' | b'\r' | b'\n');
            return Some((None, rest.iter().take_while(blank).count()));
        }
        _ => return None,
    };
    let number = std::str::from_utf8(rest.get(1..=digits)?).ok()?;
    let letter = u8::try_from(u32::from_str_radix(number, 16).ok()?).ok()?;
    letter.is_ascii_graphic().then_some((Some(letter), digits + 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_word_is_found_however_it_is_written() {
        let words = WordMatcher::new(["web", "web-api", "shop", "1.0"]);
        for (text, found) in [
            ("name: web\n", &["web"][..]),
            ("{\"name\":\"web-api\"}", &["web-api"]),
            ("image: web.shop/x", &["web", "shop"]),
            ("website web-app my_web", &[]),
            ("version: 1.0", &["1.0"]),
            ("version: 2.1.0 1.0.7 v1.0.", &[]),
            ("name: \"w\\x65b\"", &["web"]),
            ("name: \"w\\u0065b\"", &["web"]),
            ("name: \"we\\\n   b\"", &["web"]),
            ("text: \"a\\nweb: b\"", &["web"]),
            ("\\", &[]),
            ("\\x", &[]),
            ("\\u00e9 \\x6", &[]),
            ("", &[]),
        ] {
            let wanted: BTreeSet<&str> = found.iter().copied().collect();
            assert_eq!(words.find_all(text.as_bytes()), wanted, "{text}");
            assert_eq!(words.is_match(text.as_bytes()), !wanted.is_empty(), "{text}");
        }
        assert!(!WordMatcher::new([""]).is_match(b"anything"));
    }
}
