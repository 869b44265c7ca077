//! Wraps sanitized text. All wrapping happens here, so that untrusted text never starts a terminal
//! line.

use unicode_width::{UnicodeWidthChar as _, UnicodeWidthStr as _};

use super::Detail;
use super::sanitize::escape_workflow_command;
use super::span::{Span, plain};

/// Narrower terminals are treated as this wide.
const MIN_WIDTH: usize = 40;

/// The longest word that is kept in one piece beyond the end of a line.
const MAX_COPIED_BYTES: usize = 4_096;

/// How a terminal page looks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Style {
    /// Whether to use colour.
    pub colour: bool,
    /// The width in columns.
    pub width: usize,
    /// How much is shown of a large plan.
    pub detail: Detail,
    /// Whether to show the rules behind each class, and every item of a receipt.
    pub reasons: bool,
}

impl Default for Style {
    fn default() -> Self {
        Self { colour: false, width: 80, detail: Detail::Folded, reasons: false }
    }
}

/// The meaning that a colour conveys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tone {
    /// No colour.
    Plain,
    /// Irreversible or refused.
    Critical,
    /// An outage, a failure or removed text.
    Bad,
    /// Needs attention.
    Warning,
    /// An addition or a success.
    Good,
    /// Less important.
    Faint,
}

impl Tone {
    fn code(self) -> Option<&'static str> {
        match self {
            Self::Plain => None,
            Self::Critical => Some("1;31"),
            Self::Bad => Some("31"),
            Self::Warning => Some("33"),
            Self::Good => Some("32"),
            Self::Faint => Some("2"),
        }
    }
}

/// Builds terminal output line by line.
pub(super) struct TerminalWriter {
    out: String,
    style: Style,
    /// Whether the lines of diffs are not wrapped.
    pub(super) keeps_long_lines: bool,
}

impl TerminalWriter {
    pub(super) fn new(style: Style) -> Self {
        let style = Style { width: style.width.max(MIN_WIDTH), ..style };
        Self { out: String::new(), style, keeps_long_lines: false }
    }

    /// The detail level.
    pub(super) fn detail(&self) -> Detail {
        self.style.detail
    }

    /// Whether the rules behind a class are shown.
    pub(super) fn reasons(&self) -> bool {
        self.style.reasons
    }

    /// A line as plain text.
    pub(super) fn plain(&self, line: &[Span]) -> String {
        plain(line, self.style.detail)
    }

    /// The width in columns.
    pub(super) fn width(&self) -> usize {
        self.style.width
    }

    /// Colours the text, if colour is enabled.
    pub(super) fn paint(&self, tone: Tone, text: &str) -> String {
        match tone.code().filter(|_| self.style.colour && !text.is_empty()) {
            Some(code) => format!("\u{1b}[{code}m{text}\u{1b}[0m"),
            None => text.to_owned(),
        }
    }

    /// Writes a line without wrapping. Escapes any CI command that wrapping moved to its start.
    pub(super) fn line(&mut self, text: &str) {
        self.out.push_str(&escape_workflow_command(text.trim_end_matches(' ')));
        self.out.push('\n');
    }

    /// Writes a blank line, but never two in a row.
    pub(super) fn blank_line(&mut self) {
        if !self.out.is_empty() && !self.out.ends_with("\n\n") {
            self.out.push('\n');
        }
    }

    /// Writes `lead` and wrapped `text`, with continuation lines aligned under the text.
    pub(super) fn text(&mut self, indent: usize, tone: Tone, lead: &str, text: &str) {
        self.hanging(indent, tone, lead, text, lead.width().min(12));
    }

    /// Like `text`, but indents continuation lines by `hang` columns relative to `lead`.
    pub(super) fn hanging(
        &mut self,
        indent: usize,
        tone: Tone,
        lead: &str,
        text: &str,
        hang: usize,
    ) {
        let room = |used: usize| self.width().saturating_sub(indent + used).max(MIN_WIDTH / 2);
        let lines = wrap(text, room(lead.width()), room(hang));
        let lead = self.paint(tone, lead);
        for (index, part) in lines.iter().enumerate() {
            let line = match index {
                0 => format!("{:indent$}{lead}{part}", ""),
                _ => format!("{:1$}{part}", "", indent + hang),
            };
            self.line(&line);
        }
    }

    /// Writes a line of spans. Untrusted prose is quoted inline if everything fits. Otherwise it
    /// gets its own marked lines, so that it cannot be mistaken for our own text.
    pub(super) fn sentence(&mut self, indent: usize, line: &[Span], hang: usize) {
        let text = self.plain(line);
        let fits = indent + text.width() <= self.width();
        let (Some(at), false) = (line.iter().position(Span::is_prose), fits) else {
            return self.hanging(indent, Tone::Plain, "", &text, hang);
        };
        let (before, rest) = line.split_at_checked(at).unwrap_or((line, &[]));
        let (prose, after) = rest.split_at_checked(1).unwrap_or((rest, &[]));
        if !before.is_empty() {
            let before = self.plain(before);
            self.hanging(indent, Tone::Plain, "", before.trim_end(), hang);
        }
        for span in prose {
            self.quoted(indent + 2, &span.sanitized(self.style.detail));
        }
        // Drop a lone trailing full stop.
        if self.plain(after).len() > 1 {
            self.sentence(indent, after, hang);
        }
    }

    /// Writes untrusted text with `> ` on every line.
    pub(super) fn quoted(&mut self, indent: usize, text: &str) {
        self.prefixed(indent, Tone::Plain, "> ", "> ", text);
    }

    /// Wraps text at spaces, prefixing the first line with `first` and the others with `rest`.
    pub(super) fn prefixed(
        &mut self,
        indent: usize,
        tone: Tone,
        first: &str,
        rest: &str,
        text: &str,
    ) {
        let room =
            |mark: &str| self.width().saturating_sub(indent + mark.width()).max(MIN_WIDTH / 2);
        for (index, part) in wrap(text, room(first), room(rest)).iter().enumerate() {
            let mark = if index == 0 { first } else { rest };
            let painted = self.paint(tone, &format!("{mark}{part}"));
            self.line(&format!("{:indent$}{painted}", ""));
        }
    }

    /// Writes a diff line, wrapped at the exact width and with continuation lines marked.
    pub(super) fn diff(&mut self, mut margin: &str, tone: Tone, sign: char, text: &str) {
        let indent = margin.width();
        let width = if self.keeps_long_lines { usize::MAX } else { self.width() };
        let room = width.saturating_sub(indent + 1).max(MIN_WIDTH / 2);
        let mut rest = text;
        let mut sign = String::from(sign);
        loop {
            let (part, more) = split(rest, room.saturating_sub(sign.len() - 1));
            let painted = self.paint(tone, &format!("{sign}{part}"));
            self.line(&format!("{:indent$}{painted}", std::mem::take(&mut margin)));
            if more.is_empty() {
                return;
            }
            // Only annotations start with a backslash, so this cannot pass for a diff line.
            "\\ ".clone_into(&mut sign);
            rest = more;
        }
    }

    pub(super) fn finish(self) -> String {
        self.out
    }
}

/// Splits off the longest prefix that fits in `room` columns, but at least one character.
fn split(text: &str, room: usize) -> (&str, &str) {
    let mut used = 0;
    for (at, c) in text.char_indices() {
        used += c.width().unwrap_or_default();
        if used > room && at > 0 {
            return text.split_at_checked(at).unwrap_or((text, ""));
        }
    }
    (text, "")
}

/// Whether a word is an id, an address, an option or a setting, which people copy. Without a space or
/// an escape in it, no part of it can pass for a line of ours where the terminal breaks it.
fn is_for_copying(word: &str) -> bool {
    word.len() <= MAX_COPIED_BYTES
        && word.contains(['/', '.', '_'])
        && word.bytes().all(|byte| byte.is_ascii_graphic())
        && !word.contains("\\u{")
}

/// Wraps at spaces. A word that is longer than a line is split, unless it is for copying. Drops
/// nothing but the space at each break.
fn wrap(text: &str, first: usize, rest: usize) -> Vec<String> {
    let mut lines = Vec::new();
    let (mut left, mut room, mut is_word_start) = (text, first, true);
    loop {
        let (part, more) = split(left, room);
        let (part, next) = match (more.strip_prefix(' '), part.rsplit_once(' ')) {
            (Some(more), _) => (part, more),
            (None, Some((words, _))) if !more.is_empty() && !words.is_empty() => {
                (words, left.get(words.len() + 1..).unwrap_or_default())
            }
            (None, _) if is_word_start && !more.is_empty() => {
                let (word, next) = left.split_once(' ').unwrap_or((left, ""));
                if is_for_copying(word) { (word, next) } else { (part, more) }
            }
            (None, _) => (part, more),
        };
        lines.push(part.to_owned());
        is_word_start = part.len() + next.len() < left.len();
        if next.is_empty() {
            return lines;
        }
        (left, room) = (next, rest);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_broken_and_nothing_is_lost() {
        for (text, lines) in [
            ("one two three", vec!["one two", "three"]),
            ("onetwothree", vec!["onetwoth", "ree"]),
            ("one twothree4", vec!["one", "twothree", "4"]),
            ("", vec![""]),
            ("list apps/Deployment/a first", vec!["list", "apps/Deployment/a", "first"]),
            ("apps/Deployment/a", vec!["apps/Deployment/a"]),
            (r"a/b\u{a}[9]", vec![r"a/b\u{a}", "[9]"]),
            ("日本語日本語", vec!["日本語日", "本語"]),
        ] {
            assert_eq!(wrap(text, 8, 8), lines);
        }
    }

    #[test]
    fn a_long_line_of_a_diff_goes_on_behind_a_mark() {
        let mut sheet = TerminalWriter::new(Style { width: 40, ..Style::default() });
        sheet.diff("    ", Tone::Good, '+', &"x".repeat(80));
        for line in sheet.finish().lines() {
            assert!(line.starts_with("    +x") || line.starts_with("    \\ x"), "{line}");
            assert!(line.len() <= 40);
        }
    }
}
