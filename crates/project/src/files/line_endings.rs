//! Line endings. With `core.autocrlf`, the default in Git for Windows, a checkout has CRLF where
//! the repository has LF. Both count as the same file.

pub use countersign_verify::records::crlf_to_lf;

/// Whether `found` equals `text`, allowing for CRLF conversion on checkout.
pub fn matches_checkout(found: &[u8], text: &[u8]) -> bool {
    // Git does not convert a text that has a CR already.
    found == text || (!text.contains(&b'\r') && crlf_to_lf(found.to_vec()) == text)
}

/// The maximum size of `text` after CRLF conversion.
pub fn length_with_crlf(text: &str) -> usize {
    text.len() + text.bytes().filter(|byte| *byte == b'\n').count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_line_ends_are_converted() {
        for (found, wanted) in [
            ("a\r\nb\r\n", "a\nb\n"),
            ("a\nb", "a\nb"),
            ("a\rb\r", "a\rb\r"),
            ("\r\r\n", "\r\n"),
            ("", ""),
        ] {
            assert_eq!(crlf_to_lf(found.into()), wanted.as_bytes(), "{found:?}");
        }
    }

    #[test]
    fn only_crlf_conversion_is_ignored() {
        assert!(matches_checkout(b"a\r\nb\r\n", b"a\nb\n"));
        assert!(matches_checkout(b"a\nb\n", b"a\nb\n"));
        assert!(!matches_checkout(b"a\nb\n", b"a\r\nb\r\n"));
        assert!(!matches_checkout(b"a\r\nb\r\n", b"a\nb"));
        assert!(!matches_checkout(b"a\r\nb\r\n", b"a\r\nb\n"));
        assert_eq!(length_with_crlf("a\nb\n"), "a\r\nb\r\n".len());
    }
}
