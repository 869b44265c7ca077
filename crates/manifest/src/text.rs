//! Decodes all user-supplied files: UTF-8, or UTF-16 with a byte order mark, which PowerShell
//! writes.

use std::borrow::Cow;

use crate::diagnostic::Problem;

/// Starts a file that git-crypt has encrypted.
pub const GIT_CRYPT_HEADER: &[u8] = b"\0GITCRYPT\0";

/// The mark that some editors, mainly on Windows, write at the start of a file.
pub const BYTE_ORDER_MARK: char = '\u{feff}';

/// The character encoding of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoding {
    /// UTF-8.
    Utf8,
    /// Little-endian UTF-16.
    Utf16Le,
    /// Big-endian UTF-16.
    Utf16Be,
}

/// A decoded file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DecodedText<'b> {
    /// The text including any byte order mark, so [`Encoding::encode`] reproduces the file.
    pub whole: Cow<'b, str>,
    /// The file's encoding.
    pub encoding: Encoding,
}

impl DecodedText<'_> {
    /// The text without a byte order mark.
    pub fn content(&self) -> &str {
        self.whole.strip_prefix(BYTE_ORDER_MARK).unwrap_or(&self.whole)
    }
}

impl Encoding {
    /// Encodes a string.
    pub fn encode(self, text: &str) -> Vec<u8> {
        match self {
            Self::Utf8 => text.as_bytes().to_vec(),
            Self::Utf16Le => text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            Self::Utf16Be => text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        }
    }

    /// Detects the encoding from the byte order mark.
    fn detect(bytes: &[u8]) -> Self {
        match bytes {
            [0xff, 0xfe, ..] => Self::Utf16Le,
            [0xfe, 0xff, ..] => Self::Utf16Be,
            _ => Self::Utf8,
        }
    }
}

/// Decodes a file.
///
/// # Errors
/// A [`Problem`] with the position of the invalid byte.
pub fn decode(bytes: &[u8]) -> Result<DecodedText<'_>, Problem> {
    let encoding = Encoding::detect(bytes);
    let whole = match encoding {
        Encoding::Utf8 => Cow::Borrowed(utf8(bytes)?),
        Encoding::Utf16Le => Cow::Owned(utf16(bytes, u16::from_le_bytes)?),
        Encoding::Utf16Be => Cow::Owned(utf16(bytes, u16::from_be_bytes)?),
    };
    Ok(DecodedText { whole, encoding })
}

/// Decodes a file that must be UTF-8, keeping any byte order mark.
///
/// # Errors
/// A [`Problem`] with the position of the invalid byte.
pub fn utf8(bytes: &[u8]) -> Result<&str, Problem> {
    let hint = "save it as UTF-8";
    if Encoding::detect(bytes) != Encoding::Utf8 {
        return Err(Problem::new("UTF-16, not UTF-8").at(1, 1).hint(hint));
    }
    let text = std::str::from_utf8(bytes).map_err(|error| {
        let good = bytes.get(..error.valid_up_to()).unwrap_or_default();
        let (line, column) = position(&String::from_utf8_lossy(good), good.len());
        Problem::new("not UTF-8").at(line, column).hint(hint)
    })?;
    reject_nul(text)?;
    Ok(text)
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, Problem> {
    let (pairs, rest) = bytes.as_chunks::<2>();
    let mut text = String::with_capacity(pairs.len());
    let whole = char::decode_utf16(pairs.iter().copied().map(unit)).try_for_each(|c| {
        text.push(c.map_err(|_| ())?);
        Ok::<_, ()>(())
    });
    if whole.is_err() || !rest.is_empty() {
        let (line, column) = position(&text, text.len());
        return Err(Problem::new("not UTF-16, as its byte order mark says")
            .at(line, column)
            .hint("save it as UTF-8"));
    }
    reject_nul(&text)?;
    Ok(text)
}

fn reject_nul(text: &str) -> Result<(), Problem> {
    let Some(at) = text.find('\0') else { return Ok(()) };
    let (line, column) = position(text, at);
    let problem = Problem::new("a NUL byte").at(line, column);
    // In UTF-16, every other byte of Latin text is NUL.
    Err(match at {
        0 | 1 => problem.hint("save it as UTF-8; it looks like UTF-16 without a byte order mark"),
        _ => problem.hint("take it out"),
    })
}

/// The 1-based line and column of a byte offset. Columns count characters.
pub fn position(text: &str, at: usize) -> (u32, u32) {
    let before = text.get(..at).unwrap_or(text);
    let line = before.bytes().filter(|c| *c == b'\n').count() + 1;
    let start = before.rsplit('\n').next().unwrap_or_default();
    let column = start.trim_start_matches(BYTE_ORDER_MARK).chars().count() + 1;
    (saturating_u32(line), saturating_u32(column))
}

/// Converts a line or column number for a [`Problem`].
pub(super) fn saturating_u32(value: usize) -> u32 {
    u32::try_from(value).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_encoding_gives_back_its_bytes() {
        let text = "\u{feff}a: größer\r\nb: \u{1f602}\n";
        for encoding in [Encoding::Utf8, Encoding::Utf16Le, Encoding::Utf16Be] {
            let bytes = encoding.encode(text);
            let read = decode(&bytes).unwrap();
            assert_eq!((read.whole.as_ref(), read.encoding), (text, encoding));
            assert_eq!(read.content(), text.trim_start_matches('\u{feff}'));
        }
        assert_eq!(decode(b"a: 1\n").unwrap().content(), "a: 1\n");
        assert_eq!(decode(b"").unwrap().content(), "");
    }

    #[test]
    fn what_is_no_text_says_where_and_what_to_do() {
        for (bytes, place, message, hint) in [
            (&b"a: 1\n# gr\xf6\xdfer\n"[..], (2, 5), "not UTF-8", "save it as UTF-8"),
            (b"a: 1\nb: \0\n", (2, 4), "a NUL byte", "take it out"),
            (b"a\0:\0 \0", (1, 2), "a NUL byte", "without a byte order mark"),
            (b"\xff\xfea\0\n\0\x00\xd8", (2, 1), "not UTF-16", "save it as UTF-8"),
            (b"\xff\xfea\0b", (1, 2), "not UTF-16", "save it as UTF-8"),
        ] {
            let problem = decode(bytes).unwrap_err();
            assert_eq!((problem.line, problem.column), place, "{problem}");
            assert!(problem.message.contains(message), "{problem}");
            assert!(problem.hint.contains(hint), "{problem}");
        }
    }
}
