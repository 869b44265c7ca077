//! Splits Markdown into fenced blocks and the text around them.
//!
//! Follows CommonMark 0.31, 4.5, at any indentation, after list markers and in block quotes, with
//! two differences. A fence indented deeper than its block's first line is content, because YAML
//! values can contain fences. A fence with an info string always opens a block, so that an unclosed
//! block cannot hide the next one.

use super::source_text::SourceText;
use super::typography::is_blank;

/// A text split into fenced blocks and other lines.
pub struct Blocks<'t> {
    /// The blocks, in order.
    pub blocks: Vec<Block<'t>>,
    /// Every line outside of the blocks, with its number.
    pub around: Vec<(u32, &'t str)>,
}

/// A fenced block of a text.
pub struct Block<'t> {
    /// Line of its opening fence, from 1.
    pub line: u32,
    /// Columns by which that line is indented.
    pub margin: usize,
    /// Its opening fence.
    pub fence: Fence<'t>,
    /// Whether a closing fence ends it.
    pub closed: bool,
    /// Column of its first line with content, from 0.
    pub column: usize,
    /// Its lines, with line endings and without block quote markers (`>`).
    pub lines: Vec<Line<'t>>,
    quotes: usize,
    /// Column of its opening fence, after any block quote markers.
    fence_column: usize,
}

/// A line of a block.
#[derive(Clone, Copy)]
pub struct Line<'t> {
    /// The text, with its line ending.
    pub text: &'t str,
    /// The width of the stripped block quote markers.
    quoted: u32,
}

/// An opening or closing fence.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Fence<'t> {
    mark: char,
    length: usize,
    /// The info string of an opening fence.
    pub info: &'t str,
}

impl<'t> Blocks<'t> {
    /// Splits a text at its fences.
    pub fn parse(text: &'t str) -> Self {
        let (mut blocks, mut around) = (Vec::<Block<'t>>::new(), Vec::new());
        let mut open = false;
        for (number, line) in (1_u32..).zip(text.split_inclusive('\n')) {
            if open
                && let Some(goes_on) = blocks.last_mut().and_then(|last| last.consume_line(line))
            {
                open = goes_on;
                continue;
            }
            let opened = Block::from_opening_line(number, line);
            open = opened.is_some();
            match opened {
                Some(block) => blocks.push(block),
                None => around.push((number, line)),
            }
        }
        Self { blocks, around }
    }
}

impl<'t> Block<'t> {
    /// The block that a line opens, if it does.
    fn from_opening_line(line: u32, text: &'t str) -> Option<Self> {
        let (mut rest, mut quotes) = (text, 0);
        let fence = loop {
            rest = rest.trim_start_matches(is_blank);
            if let Some(fence) = Fence::parse(rest) {
                break fence;
            }
            rest = match rest.strip_prefix('>') {
                Some(inner) => {
                    quotes += 1;
                    inner
                }
                None => strip_list_marker(rest)?,
            };
        };
        let margin = text.chars().take_while(|c| is_blank(*c)).count();
        let unquoted = strip_quote_markers(text, quotes).unwrap_or(text);
        let fence_column = unquoted.chars().count().saturating_sub(rest.chars().count());
        let (closed, column, lines) = (false, usize::MAX, Vec::new());
        Some(Self { line, margin, fence, closed, column, lines, quotes, fence_column })
    }

    /// Consumes a line and returns whether the block is still open; `None` if the line is not part
    /// of it.
    fn consume_line(&mut self, line: &'t str) -> Option<bool> {
        let text = strip_quote_markers(line, self.quotes)?;
        let content = text.trim_start_matches(is_blank);
        let before = |rest: &str, all: &str| {
            all.get(..all.len() - rest.len()).unwrap_or_default().chars().count()
        };
        let column = before(content, text);
        if let Some(fence) = Fence::parse(content)
            && column <= self.column
        {
            if !fence.info.is_empty() {
                return None;
            }
            if fence.mark == self.fence.mark && fence.length >= self.fence.length {
                self.closed = true;
                return Some(false);
            }
        }
        if self.column == usize::MAX && !content.is_empty() {
            self.column = column;
        }
        let quoted = u32::try_from(before(text, line)).unwrap_or_default();
        self.lines.push(Line { text, quoted });
        Some(true)
    }

    /// The block's dedented contents, with their position in the file.
    pub(super) fn to_source_text<'s>(&self, file: &'s str) -> SourceText<'s> {
        let mut indents = Vec::with_capacity(self.lines.len());
        let mut text = String::new();
        for line in &self.lines {
            let spaces = line.text.bytes().take_while(|c| *c == b' ').count().min(self.column);
            indents.push(line.quoted.saturating_add(u32::try_from(spaces).unwrap_or_default()));
            text.push_str(line.text.get(spaces..).unwrap_or_default());
        }
        let first_line = self.line.saturating_add(1);
        SourceText { index: 0, file: file.into(), text: text.into(), first_line, indents }
    }

    /// The text that is parsed if the block is a document.
    pub fn document_text(&self) -> String {
        self.to_source_text("").text.into_owned()
    }

    /// The block's contents, without the indentation of its fence.
    pub fn contents(&self) -> String {
        let indent = |line: &Line<'_>| line.text.bytes().take_while(|c| b" \t".contains(c)).count();
        // Lines that are further left than their fence keep their distances from each other.
        let content = self.lines.iter().filter(|line| !line.text.trim().is_empty());
        let margin = content.map(indent).fold(self.fence_column, usize::min);
        let line = |line: &Line<'_>| {
            line.text.get(indent(line).min(margin)..).unwrap_or_default().replace("\r\n", "\n")
        };
        self.lines.iter().map(line).collect()
    }

    /// Its lines with their numbers.
    pub(super) fn numbered_lines(&self) -> impl Iterator<Item = (u32, &'t str)> + '_ {
        (self.line.saturating_add(1)..).zip(self.lines.iter().map(|line| line.text))
    }
}

impl<'t> Fence<'t> {
    /// The fence that a text begins with.
    fn parse(text: &'t str) -> Option<Self> {
        let mark = text.chars().next().filter(|c| matches!(c, '`' | '~'))?;
        let length = text.chars().take_while(|c| *c == mark).count();
        let info = text.get(length..).unwrap_or_default().trim_matches(is_blank);
        (length >= 3 && !(mark == '`' && info.contains('`'))).then_some(Self { mark, length, info })
    }
}

/// What follows the marker of a list item: `- `, `* `, `+ `, `1. `, `1) `.
fn strip_list_marker(text: &str) -> Option<&str> {
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    let rest = match digits {
        0 => text.strip_prefix(['-', '*', '+']),
        _ => text.get(digits..)?.strip_prefix(['.', ')']),
    }?;
    rest.starts_with(is_blank).then_some(rest)
}

/// Strips this many block quote markers; `None` if the line has fewer.
fn strip_quote_markers(line: &str, quotes: usize) -> Option<&str> {
    (0..quotes).try_fold(line, |rest, _| {
        let rest = rest.trim_start_matches(is_blank).strip_prefix('>')?;
        Some(rest.strip_prefix(' ').unwrap_or(rest))
    })
}
