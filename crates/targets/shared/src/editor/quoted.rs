//! Edits a double-quoted string, preserving the escapes in its unchanged prefix and suffix.

use countersign_manifest::emit;

/// Edits `source`, given without its quotes, from the value `old` to `new`.
pub(super) fn edit(source: &str, old: &str, new: &str) -> String {
    edit_with(source, old, new, escape)
}

/// Like [`edit`], but escapes new text with `write`.
pub(super) fn edit_with(
    source: &str,
    old: &str,
    new: &str,
    write: impl Fn(&str) -> String,
) -> String {
    let head = old.bytes().zip(new.bytes()).take_while(|(o, n)| o == n).count();
    let rest = old.len().min(new.len()) - head;
    let tail = old.bytes().rev().zip(new.bytes().rev()).take(rest).take_while(|(o, n)| o == n);
    let tail = tail.count();
    // Find the source prefix and suffix to keep, without splitting a character or an escape.
    let (mut at, mut text) = (0, 0);
    let (mut keep_head, mut keep_tail) = ((0, 0), None);
    while at < source.len() {
        if text <= head {
            keep_head = (at, text);
        }
        if text >= old.len() - tail && keep_tail.is_none() {
            keep_tail = Some((at, text));
        }
        let Some((size, letter)) = source.get(at..).and_then(decode_char) else {
            return write(new);
        };
        (at, text) = (at + size, text + letter.len_utf8());
    }
    if text != old.len() {
        return write(new);
    }
    if head == old.len() {
        keep_head = (source.len(), old.len());
    }
    let keep_tail = keep_tail.unwrap_or((source.len(), old.len()));
    let middle = new.get(keep_head.1..new.len() - (old.len() - keep_tail.1));
    match (source.get(..keep_head.0), middle, source.get(keep_tail.0..)) {
        (Some(head), Some(middle), Some(tail)) => format!("{head}{}{tail}", write(middle)),
        _ => write(new),
    }
}

/// Escapes a string for use between double quotes.
pub(super) fn escape(text: &str) -> String {
    let quoted = emit::double_quoted(text);
    quoted.get(1..quoted.len() - 1).unwrap_or_default().to_owned()
}

/// Unescapes one line of a double-quoted scalar.
pub(super) fn unescape(source: &str) -> Option<String> {
    let mut text = String::with_capacity(source.len());
    let mut rest = source;
    while !rest.is_empty() {
        let (size, letter) = decode_char(rest)?;
        text.push(letter);
        rest = rest.get(size..)?;
    }
    Some(text)
}

/// Decodes the first character or escape. Returns its length in `source` and its value.
fn decode_char(source: &str) -> Option<(usize, char)> {
    let mut letters = source.chars();
    let first = letters.next()?;
    if first != '\\' {
        return Some((first.len_utf8(), first));
    }
    let hex = |from: usize, digits: usize| {
        let digits = source.get(from..from + digits)?;
        u32::from_str_radix(digits, 16).ok()
    };
    let kind = letters.next()?;
    let letter = match kind {
        '0' => '\0',
        'a' => '\u{7}',
        'b' => '\u{8}',
        't' | '\t' => '\t',
        'n' => '\n',
        'v' => '\u{b}',
        'f' => '\u{c}',
        'r' => '\r',
        'e' => '\u{1b}',
        ' ' | '"' | '/' | '\\' => kind,
        'N' => '\u{85}',
        '_' => '\u{a0}',
        'L' => '\u{2028}',
        'P' => '\u{2029}',
        'x' => return Some((4, char::from_u32(hex(2, 2)?)?)),
        'U' => return Some((10, char::from_u32(hex(2, 8)?)?)),
        'u' => {
            let high = hex(2, 4)?;
            if let Some(letter) = char::from_u32(high) {
                return Some((6, letter));
            }
            // JSON encodes characters above U+FFFF as a surrogate pair.
            let low = source.get(6..8).filter(|next| *next == "\\u").and_then(|_| hex(8, 4))?;
            let code = 0x10000 + ((high & 0x3ff) << 10) + (low & 0x3ff);
            return Some((12, char::from_u32(code)?));
        }
        _ => return None,
    };
    Some((1 + kind.len_utf8(), letter))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_beside_a_change_stay() {
        let source = r#"caf\u00e9 \/ \uD83D\uDE00 end"#;
        let old = unescape(source).unwrap();
        assert_eq!(old, "caf\u{e9} / \u{1f600} end");
        for (new, written) in [
            ("caf\u{e9} / \u{1f600} END", r#"caf\u00e9 \/ \uD83D\uDE00 END"#),
            ("caf\u{e9} / \u{1f600} end\n", r#"caf\u00e9 \/ \uD83D\uDE00 end\n"#),
            ("x caf\u{e9} / \u{1f600} end", r#"x caf\u00e9 \/ \uD83D\uDE00 end"#),
            ("caf\u{ea} / \u{1f600} end", "caf\u{ea} \\/ \\uD83D\\uDE00 end"),
            ("", ""),
        ] {
            assert_eq!(edit(source, &old, new), written);
            assert_eq!(unescape(&edit(source, &old, new)).as_deref(), Some(new));
        }
    }
}
