//! Finds lines, columns and comments in YAML source. Offsets must be between values or on a value
//! boundary, where `#` starts a comment.

/// The byte order mark.
pub(super) const BYTE_ORDER_MARK: char = '\u{feff}';

/// The start of the line that contains `at`, after any byte order mark.
pub(super) fn line_start(text: &str, at: usize) -> usize {
    let start =
        text.get(..at).and_then(|before| before.rfind(['\n', '\r'])).map_or(0, |end| end + 1);
    let marked = text.get(start..at).is_some_and(|before| before.starts_with(BYTE_ORDER_MARK));
    if marked { start + BYTE_ORDER_MARK.len_utf8() } else { start }
}

/// The start of the next line after `at`, or the end of the text.
pub(super) fn next_line(text: &str, at: usize) -> usize {
    let rest = text.get(at..).unwrap_or_default();
    let Some(end) = rest.find(['\n', '\r']) else { return text.len() };
    let is_pair = rest.get(end..).is_some_and(|end| end.starts_with("\r\n"));
    at + end + if is_pair { 2 } else { 1 }
}

/// The 0-based column of `at`, in characters.
pub(super) fn column(text: &str, at: usize) -> usize {
    text.get(line_start(text, at)..at).map_or(0, |before| before.chars().count())
}

/// Whether only spaces precede `at` on its line.
pub(super) fn only_spaces_before(text: &str, at: usize) -> bool {
    let before = text.get(line_start(text, at)..at).unwrap_or_default();
    before.bytes().all(|c| c == b' ')
}

/// Whether only spaces and tabs precede `at` on its line.
pub(super) fn only_whitespace_before(text: &str, at: usize) -> bool {
    let before = text.get(line_start(text, at)..at).unwrap_or_default();
    before.bytes().all(|c| matches!(c, b' ' | b'\t'))
}

/// The line ending in use at `at`.
pub(super) fn line_ending(text: &str, at: usize) -> &'static str {
    let next = text.get(at..).and_then(|rest| rest.find('\n')).map(|end| at + end);
    let end = next.or_else(|| text.get(..at).and_then(|before| before.rfind('\n')));
    let before = end.and_then(|end| text.get(..end));
    if before.is_some_and(|before| before.ends_with('\r')) { "\r\n" } else { "\n" }
}

/// Skips whitespace and comments from `at` and returns the next offset.
pub(super) fn skip_trivia(text: &str, mut at: usize) -> usize {
    loop {
        let rest = text.get(at..).unwrap_or_default();
        let blank = rest.len() - rest.trim_start_matches([' ', '\t', '\r', '\n']).len();
        at += blank;
        if !rest.get(blank..).is_some_and(|rest| rest.starts_with('#')) {
            return at;
        }
        at = next_line(text, at);
    }
}

/// The offset after the colon of a key that ends at `at`, if the colon is on the same line.
pub(super) fn after_colon(text: &str, at: usize) -> Option<usize> {
    let rest = text.get(at..)?;
    let bare = rest.trim_start_matches([' ', '\t']);
    bare.starts_with(':').then(|| at + rest.len() - bare.len() + 1)
}

/// The offset of the dash that precedes `at` on its line, with only whitespace in between.
pub(super) fn dash_before(text: &str, at: usize) -> Option<usize> {
    let line = line_start(text, at);
    let bare = text.get(line..at)?.trim_end_matches([' ', '\t']);
    bare.ends_with('-').then(|| line + bare.len() - 1)
}

/// Skips a value's anchor and tag, starting `after` its colon or dash. Returns the end of the
/// anchor and tag, and the start of the value.
pub(super) fn value_start(text: &str, after: usize) -> (usize, usize) {
    let (mut end, mut at) = (after, skip_trivia(text, after));
    while text.get(at..).is_some_and(|rest| rest.starts_with(['&', '!'])) {
        let rest = text.get(at..).unwrap_or_default();
        end = at + rest.find([' ', '\t', '\r', '\n', ',', ']', '}']).unwrap_or(rest.len());
        at = skip_trivia(text, end);
    }
    (end, at)
}

/// The column of the comment on a comment-only line.
fn comment_column(line: &str) -> Option<usize> {
    let bare = line.trim_start_matches([' ', '\t']);
    bare.starts_with('#').then(|| line.len() - bare.len())
}

/// The start of the comments that belong to the line at offset `line`: those directly above it in
/// the same `column`. The search stops at offset `floor`.
pub(super) fn comments_above(text: &str, mut line: usize, column: usize, floor: usize) -> usize {
    while line > floor {
        let above = line_start(text, line - 1);
        let comment = text.get(above..line).and_then(comment_column);
        if above < floor || comment != Some(column) {
            break;
        }
        line = above;
    }
    line
}

/// The end of the comments from offset `line` that are indented past `column`. They belong to the
/// preceding entry.
pub(super) fn comments_below(text: &str, line: usize, column: usize) -> usize {
    let (mut at, mut end) = (line, line);
    while at < text.len() {
        let next = next_line(text, at);
        let Some(line) = text.get(at..next) else { break };
        match comment_column(line) {
            Some(found) if found > column => end = next,
            None if line.trim().is_empty() => {}
            Some(_) | None => break,
        }
        at = next;
    }
    end
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_belong_to_the_line_below_in_their_column_and_to_the_one_above_if_deeper() {
        let text = "a: 1\n  # of a\n\n# far\n\n# of b\n# too\nb: 2\n# of c\nc: 3\n";
        let at = |word: &str| text.find(word).unwrap();
        assert_eq!(comments_above(text, at("b: 2"), 0, 0), at("# of b"));
        assert_eq!(comments_above(text, at("b: 2"), 0, at("# too")), at("# too"));
        assert_eq!(comments_above(text, at("c: 3"), 2, 0), at("c: 3"));
        assert_eq!(comments_below(text, at("  # of a"), 0), at("\n# far"));
        assert_eq!(comments_below(text, at("# of c"), 0), at("# of c"));
        assert_eq!(skip_trivia(text, 4), at("b: 2"));
    }
}
