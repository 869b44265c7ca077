//! Escapes untrusted text for Markdown, HTML and JSON.

use std::fmt::Write as _;

use serde_json::Value;

use super::sanitize::{completes_log_command, is_hidden, is_mark};

/// HTML-escapes text that is already sanitized.
pub fn escape_html(line: &str) -> String {
    let mut out = String::with_capacity(line.len());
    for c in line.chars() {
        match c {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '"' => out.push_str("&quot;"),
            '\'' => out.push_str("&#39;"),
            '`' => out.push_str("&#96;"),
            _ => out.push(c),
        }
    }
    out
}

/// Wraps one line in a code span. Per CommonMark 6.1, a span ends at the first backtick run of the
/// same length, and loses one space on each side if both sides have one.
pub fn code_span(line: &str) -> String {
    if line.is_empty() {
        return code_span("\"\"");
    }
    let ticks = "`".repeat(longest_run(line, '`') + 1);
    let edge = |c: Option<char>| c.is_some_and(|c| c == '`' || c == ' ');
    let blank = line.chars().all(|c| c == ' ');
    if !blank && (edge(line.chars().next()) || edge(line.chars().next_back())) {
        return format!("{ticks} {line} {ticks}");
    }
    format!("{ticks}{line}{ticks}")
}

/// The length of the longest run of `wanted`.
pub(super) fn longest_run(text: &str, wanted: char) -> usize {
    text.split(|c| c != wanted).map(str::len).max().unwrap_or_default() / wanted.len_utf8()
}

/// Pretty-prints JSON, escaping invisible characters and CI log commands.
pub fn json(value: &Value) -> String {
    // Sort keys regardless of the features that `serde_json` is built with.
    let mut value = value.clone();
    value.sort_all_objects();
    let text = format!("{value:#}");
    let mut out = String::with_capacity(text.len() + 1);
    let mut rest = text.chars();
    while let Some(c) = rest.next() {
        // A raw line feed can only be formatting, because JSON escapes it within strings.
        let seen = c.is_ascii_graphic() || c == '\n' || !(is_hidden(c) || is_mark(c));
        if seen && !(c == '#' && completes_log_command(rest.as_str())) {
            out.push(c);
        } else {
            for unit in c.encode_utf16(&mut [0; 2]) {
                // Writing to a string cannot fail.
                let _ = write!(out, "\\u{unit:04x}");
            }
        }
    }
    out + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_shows_what_is_invisible_and_commands_nothing() {
        let value = serde_json::json!({"a": "\u{202e}\u{7f}\u{e0041}é\n", "b": "##[group]x"});
        let text = json(&value);
        let shown =
            "{\n  \"a\": \"\\u202e\\u007f\\udb40\\udc41é\\n\",\n  \"b\": \"\\u0023#[group]x\"\n}\n";
        assert_eq!(text, shown);
        assert_eq!(serde_json::from_str::<Value>(&text).unwrap(), value);
    }

    #[test]
    fn a_code_span_is_longer_than_any_run_inside() {
        for (text, span) in [
            ("a", "`a`"),
            ("", "`\"\"`"),
            ("`", "`` ` ``"),
            ("a``b", "```a``b```"),
            ("<!-- @root [x](y)", "`<!-- @root [x](y)`"),
        ] {
            assert_eq!(code_span(&crate::sanitize::sanitize_prose(text)), span, "{text:?}");
        }
        assert_eq!(code_span(" a "), "`  a  `");
        assert_eq!(code_span(" "), "` `");
        assert_eq!(escape_html("<a href='x'>"), "&lt;a href=&#39;x&#39;&gt;");
    }
}
