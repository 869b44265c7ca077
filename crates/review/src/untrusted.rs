//! A wrapper for untrusted names, values, messages and reasons, which can only be printed through
//! [`super::sanitize`].

use std::fmt;

use super::Detail;
use super::sanitize::{TextKind, sanitize};

/// Width of a name on a folded page; Kubernetes allows 253.
const MAX_NAME_COLUMNS: usize = 300;
/// Width of a value on a folded page.
const MAX_VALUE_COLUMNS: usize = 400;
/// Width of prose on a folded page.
const MAX_PROSE_COLUMNS: usize = 1_000;

/// Untrusted text. `Display` prints it as one sanitized line.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Untrusted {
    text: String,
    kind: TextKind,
}

impl Untrusted {
    /// The name of an object, file, rule or field.
    pub fn name(text: impl Into<String>) -> Self {
        Self { text: text.into(), kind: TextKind::Name }
    }

    /// A value shown next to our own text.
    pub fn value(text: impl Into<String>) -> Self {
        Self { text: text.into(), kind: TextKind::Value }
    }

    /// Sentences from a person, a model, a policy or a server.
    pub fn prose(text: impl Into<String>) -> Self {
        Self { text: text.into(), kind: TextKind::Prose }
    }

    /// The raw text, for masking.
    pub(super) fn text_mut(&mut self) -> &mut String {
        &mut self.text
    }

    /// Whether it is prose, which could be mistaken for our own text unless it is marked.
    pub(super) fn is_prose(&self) -> bool {
        self.kind == TextKind::Prose
    }

    /// The sanitized text, truncated on a folded page.
    pub(super) fn sanitized(&self, detail: Detail) -> String {
        let columns = match self.kind {
            TextKind::Name => MAX_NAME_COLUMNS,
            TextKind::Value | TextKind::Source => MAX_VALUE_COLUMNS,
            TextKind::Prose => MAX_PROSE_COLUMNS,
        };
        sanitize(&self.text, self.kind, detail.limit(columns))
    }
}

impl fmt::Display for Untrusted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&sanitize(&self.text, self.kind, usize::MAX))
    }
}

/// Quotes sanitized text, escaping quotes and backslashes as Rust and JSON do.
pub(super) fn quoted(line: &str) -> String {
    let mut out = String::from("\"");
    let mut rest = line;
    while let Some(at) = rest.find(['"', '\\']) {
        let (before, mark) = rest.split_at_checked(at).unwrap_or((rest, ""));
        out.push_str(before);
        // Keep the sanitizer's escapes as they are.
        if !mark.starts_with("\\u{") {
            out.push('\\');
        }
        out.extend(mark.chars().next());
        rest = mark.get(1..).unwrap_or_default();
    }
    out + rest + "\""
}

/// Sanitizes a path or name, and quotes it for a shell if necessary.
pub fn shell_quote(path: &str) -> String {
    let plain = |c: char| c.is_alphanumeric() || "_-./@%+=:,~".contains(c);
    let line = sanitize(path, TextKind::Source, usize::MAX);
    match !path.is_empty() && path.chars().all(plain) {
        true => line,
        false => format!("'{}'", line.replace('\'', "'\\''")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_inside_do_not_end_the_quotation() {
        for (text, shown) in [
            ("plain", r#""plain""#),
            (r#"a" b"#, r#""a\" b""#),
            (r"ends with \", r#""ends with \\""#),
            ("\u{202e}x", r#""\u{202e}x""#),
            ("", r#""""#),
        ] {
            let line = Untrusted::prose(text).to_string();
            assert_eq!(quoted(&line), shown);
        }
    }

    #[test]
    fn a_path_is_typed_as_a_shell_takes_it() {
        for (path, shown) in [
            ("plans/scale-web", "plans/scale-web"),
            ("plans/größe", "plans/größe"),
            ("my plans/a", "'my plans/a'"),
            ("it's", r"'it'\''s'"),
            ("x\n[1] NONE", r"'x\u{a}[1] NONE'"),
            ("$(rm x)", "'$(rm x)'"),
        ] {
            assert_eq!(shell_quote(path), shown);
        }
    }
}
