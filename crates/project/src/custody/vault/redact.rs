//! Redacts known secret values from external text. The result never contains eight consecutive
//! bytes of a value in any of the supported encodings.

use std::collections::HashMap;
use std::ops::Range;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD_NO_PAD, URL_SAFE_NO_PAD};
use zeroize::Zeroizing;

use crate::secrets::text::{merge, replace};

/// Replaces a fragment of a secret value.
pub const HIDDEN: &str = "(secret)";
/// Replaces the whole text if a known value is too short to search for.
pub const WITHHELD: &str = "(withheld: it may repeat a secret value)";

/// Length of the fragments to search for. A server may quote a request starting in the middle of a
/// value.
const FRAGMENT_LEN: usize = 8;
/// Shorter values cannot be distinguished from ordinary text.
const MIN_SECRET_LEN: usize = 4;

type EncodedValue = Zeroizing<Vec<u8>>;

/// Removes the values, and the ranges that were `detected`, from a text.
pub(super) fn redact_values<'v>(
    text: &str,
    values: impl Iterator<Item = &'v [u8]>,
    detected: Vec<Range<usize>>,
) -> String {
    if text.is_empty() {
        return String::new();
    }
    let mut search = RedactionRanges::new(text.as_bytes());
    search.short.extend(detected);
    for value in values {
        // A message may omit whitespace around a value, and whitespace alone is not secret.
        let trimmed = value.trim_ascii();
        if trimmed.is_empty() {
            continue;
        }
        if trimmed.len() < MIN_SECRET_LEN {
            return WITHHELD.to_owned();
        }
        for spelling in encodings(trimmed) {
            search.mark_matches(&spelling);
        }
    }
    search.replace_matches(text)
}

/// Whether the text contains the whole value in any encoding. Short values are matched only in
/// base64.
pub(super) fn contains_value(text: &str, value: &[u8]) -> bool {
    let trimmed = value.trim_ascii();
    if trimmed.is_empty() {
        return false;
    }
    let found = |spelling: &[u8]| {
        spelling.len() >= MIN_SECRET_LEN
            && text.as_bytes().windows(spelling.len()).any(|window| window == spelling)
    };
    let padded = Zeroizing::new(base64::engine::general_purpose::STANDARD.encode(value));
    found(padded.as_bytes()) || encodings(trimmed).iter().any(|spelling| found(spelling))
}

/// The encodings in which a value may appear in a message.
pub(in crate::custody) fn encodings(value: &[u8]) -> Vec<EncodedValue> {
    let mut found: Vec<EncodedValue> = vec![Zeroizing::new(value.to_vec())];
    let mut add = |spelling: Vec<u8>| {
        let spelling = Zeroizing::new(spelling);
        if !found.contains(&spelling) {
            found.push(spelling);
        }
    };
    if let Ok(text) = std::str::from_utf8(value) {
        let once = Zeroizing::new(json_escape(text));
        add(json_escape(&once).into_bytes());
        // Go's HTML-safe JSON escaping.
        let mut page = Zeroizing::new(once.replace('<', "\\u003c").replace('>', "\\u003e"));
        page = Zeroizing::new(page.replace('&', "\\u0026"));
        add(json_escape(&page).into_bytes());
        add(page.as_bytes().to_vec());
        add(once.as_bytes().to_vec());
    }
    add(value.iter().flat_map(|byte| percent_encode(*byte).into_bytes()).collect());
    // Go's byte quoting.
    add(value.escape_ascii().to_string().into_bytes());
    for offset in 0..3 {
        add(base64_at_offset(value, offset, &STANDARD_NO_PAD));
        add(base64_at_offset(value, offset, &URL_SAFE_NO_PAD));
    }
    found
}

/// A byte as it is written in a URL.
fn percent_encode(byte: u8) -> String {
    match byte.is_ascii_alphanumeric() || b"-_.~".contains(&byte) {
        true => char::from(byte).to_string(),
        false => format!("%{byte:02X}"),
    }
}

/// The base64 characters that depend only on the value, when it starts `offset` bytes into a
/// three-byte group.
fn base64_at_offset(value: &[u8], offset: usize, alphabet: &impl base64::Engine) -> Vec<u8> {
    let mut bytes = Zeroizing::new(vec![0; offset]);
    bytes.extend_from_slice(value);
    let text = Zeroizing::new(alphabet.encode(&bytes));
    let (first, end) = ((offset * 8).div_ceil(6), bytes.len() * 8 / 6);
    text.as_bytes().get(first..end).unwrap_or_default().to_vec()
}

/// Escapes text as a JSON string, without the surrounding quotes.
fn json_escape(text: &str) -> String {
    let mut quoted = Zeroizing::new(serde_json::Value::String(text.to_owned()).to_string());
    quoted.pop();
    if !quoted.is_empty() {
        quoted.remove(0);
    }
    std::mem::take(&mut quoted)
}

/// Tracks the parts of a text to redact.
struct RedactionRanges<'t> {
    text: &'t [u8],
    /// Each window of [`FRAGMENT_LEN`] bytes in the text, and whether it occurs in a secret.
    pieces: HashMap<&'t [u8], bool>,
    /// Byte ranges of all other matches.
    short: Vec<Range<usize>>,
}

impl<'t> RedactionRanges<'t> {
    fn new(text: &'t [u8]) -> Self {
        let pieces = text.windows(FRAGMENT_LEN).map(|piece| (piece, false)).collect();
        Self { text, pieces, short: Vec::new() }
    }

    fn mark_matches(&mut self, spelling: &[u8]) {
        if spelling.len() >= FRAGMENT_LEN {
            for piece in spelling.windows(FRAGMENT_LEN) {
                if let Some(found) = self.pieces.get_mut(piece) {
                    *found = true;
                }
            }
        } else if !spelling.is_empty() {
            let windows = self.text.windows(spelling.len()).enumerate();
            let found = windows.filter(|(_, window)| *window == spelling);
            self.short.extend(found.map(|(start, _)| start..start + spelling.len()));
        }
    }

    /// Replaces every marked range. `text` must be the text that was passed to `new`.
    fn replace_matches(self, text: &str) -> String {
        let Self { text: bytes, pieces, mut short } = self;
        let long = bytes.windows(FRAGMENT_LEN).enumerate();
        let long = long.filter(|(_, piece)| pieces.get(piece) == Some(&true));
        short.extend(long.map(|(start, _)| start..start + FRAGMENT_LEN));
        replace(text, merge(text, short), |_| HIDDEN.to_owned())
    }
}
