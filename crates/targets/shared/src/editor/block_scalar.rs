//! Edits a block scalar (`|` or `>`), changing only the lines that differ.

use std::ops::Range;

use countersign_manifest::emit;
use similar::{Algorithm, DiffOp, capture_diff_slices};

use super::folding::{self, FoldStyle, Margin};
use super::scan;

/// The location of a block scalar in the source.
pub(super) struct BlockScalar {
    /// The `|` or `>` with its indentation and chomping indicators.
    pub(super) header: Range<usize>,
    /// The content lines below the header.
    pub(super) body: Range<usize>,
}

impl BlockScalar {
    /// Locates a block scalar from the content range that the parser reported.
    pub(super) fn find(text: &str, content: &Range<usize>) -> Option<Self> {
        let start = match scan::only_spaces_before(text, content.start) {
            // The header is on the nearest line above that is not empty.
            true => text.get(..scan::line_start(text, content.start))?.trim_end().len(),
            // The range of an empty block scalar starts at its header.
            false => content.start,
        };
        let line = scan::line_start(text, start);
        let header = find_header(text.get(line..)?.lines().next()?)?;
        let header = line + header.start..line + header.end;
        let from = scan::next_line(text, header.end);
        let last = scan::line_start(text, content.end);
        let to = match scan::only_spaces_before(text, content.end) && content.end < text.len() {
            true => last.max(from),
            false => content.end.max(from),
        };
        Some(Self { header, body: from..to })
    }

    /// The end of the last non-empty line, or of the very last line if trailing newlines are kept.
    pub(super) fn end(&self, text: &str) -> usize {
        let token = text.get(self.header.clone()).unwrap_or_default();
        let body = text.get(self.body.clone()).unwrap_or_default();
        if token.contains('+') {
            let content = body.strip_suffix('\n').unwrap_or(body);
            return if content.is_empty() {
                self.header.end
            } else {
                self.body.start + content.len()
            };
        }
        // A line of spaces is content if it is longer than the indentation.
        let spaces = |line: &str| line.bytes().take_while(|c| *c == b' ').count();
        let first = body.lines().find(|line| !line.trim_end().is_empty());
        let indent = match token.contains(|c: char| c.is_ascii_digit()) {
            true => 0,
            false => first.map_or(usize::MAX, spaces),
        };
        let (mut end, mut at) = (self.header.end, self.body.start);
        for line in body.split_inclusive('\n') {
            let text = line.trim_end_matches(['\n', '\r']);
            if text.len() > indent || !text.trim_end().is_empty() {
                end = at + text.len();
            }
            at += line.len();
        }
        end
    }

    /// Returns the range to replace and its replacement, or `None` if the block cannot represent
    /// `new`. `column` is the column of its key or dash.
    pub(super) fn edit(
        &self,
        text: &str,
        column: usize,
        old: &str,
        new: &str,
    ) -> Option<(Range<usize>, String)> {
        let (old_text, new_text) = (old.trim_end_matches('\n'), new.trim_end_matches('\n'));
        if old_text.is_empty() || !emit::fits_literal(new) {
            return None;
        }
        let token = text.get(self.header.clone())?;
        let body = text.get(self.body.clone())?;
        let end = scan::line_ending(text, self.body.start);
        let first = body.lines().find(|line| !line.trim().is_empty())?;
        let deep = first.len() - first.trim_start_matches(' ').len();
        let indicator = token.find(|c: char| c.is_ascii_digit()).and_then(|at| token.get(at..=at));
        let indent = indicator.and_then(|n| n.parse().ok()).map_or(deep, |n: usize| column + n);
        let margin = Margin { end, indent };

        let is_empty = |line: &str| {
            let line = line.trim_end_matches(['\r', '\n']);
            line.len() <= indent && line.bytes().all(|c| c == b' ')
        };
        let lines: Vec<&str> = body.split_inclusive('\n').collect();
        let tail = lines.iter().rev().take_while(|line| is_empty(line)).count();
        let (lines, tail) = lines.split_at_checked(lines.len() - tail)?;
        let written = if token.starts_with('|') {
            edit_literal(lines, margin, old_text, new_text)?
        } else {
            let source = lines.concat();
            let bare = source.trim_end_matches('\n').trim_end_matches('\r');
            let changed = folding::edit(FoldStyle::Folded, bare, margin, old_text, new_text)?;
            changed + source.get(bare.len()..)?
        };

        let (old_ends, new_ends) = (old.len() - old_text.len(), new.len() - new_text.len());
        let keeps = token.contains('+');
        let (chomping, tail) = if old_ends == new_ends {
            (token.trim_matches(|c| !matches!(c, '+' | '-')), tail.concat())
        } else if !body.ends_with('\n') {
            return None;
        } else {
            match new_ends {
                0 | 1 => {
                    let tail = if keeps { String::new() } else { tail.concat() };
                    (if new_ends == 0 { "-" } else { "" }, tail)
                }
                _ => ("+", end.repeat(new_ends - 1)),
            }
        };
        let indicator = match indicator {
            None if emit::needs_indicator(new_text) => {
                let deep = indent.checked_sub(column).filter(|n| (1..10).contains(n))?;
                deep.to_string()
            }
            known => known.unwrap_or_default().to_owned(),
        };
        let style = token.get(..1)?;
        let rest = text.get(self.header.end..self.body.start)?;
        let changed = format!("{style}{indicator}{chomping}{rest}{written}{tail}");
        Some((self.header.start..self.body.end, changed))
    }
}

/// Edits the lines of a literal block scalar, keeping unchanged lines byte for byte.
fn edit_literal(lines: &[&str], margin: Margin<'_>, old: &str, new: &str) -> Option<String> {
    let content = |line: &&str| {
        let line = line.strip_suffix('\n').map_or(*line, |line| line.trim_end_matches('\r'));
        let lead = line.bytes().take(margin.indent).take_while(|c| *c == b' ').count();
        line.len() - lead
    };
    let old_lines: Vec<&str> = old.split('\n').collect();
    let new_lines: Vec<&str> = new.split('\n').collect();
    let sizes = old_lines.iter().map(|line| line.len());
    if !lines.iter().map(content).eq(sizes) {
        return None;
    }
    let mut out = String::with_capacity(lines.iter().map(|line| line.len()).sum());
    for operation in capture_diff_slices(Algorithm::Myers, &old_lines, &new_lines) {
        if let DiffOp::Equal { .. } = operation {
            out.extend(lines.get(operation.old_range())?.iter().copied());
            // The last line of a file may lack a newline.
            if !out.ends_with('\n') {
                out.push_str(margin.end);
            }
            continue;
        }
        for line in new_lines.get(operation.new_range())? {
            if !line.is_empty() {
                out.extend(std::iter::repeat_n(' ', margin.indent));
            }
            out.push_str(line);
            out.push_str(margin.end);
        }
    }
    if lines.last().is_some_and(|line| !line.ends_with('\n')) {
        out.truncate(out.len() - margin.end.len());
    }
    Some(out)
}

/// Finds the block scalar header at the end of a line.
fn find_header(line: &str) -> Option<Range<usize>> {
    let indicators = line.char_indices().filter(|(_, c)| matches!(c, '|' | '>'));
    indicators.map(|(at, _)| at).find_map(|at| {
        let (before, rest) = line.split_at_checked(at)?;
        let bare =
            rest.get(1..)?.trim_start_matches(|c: char| c.is_ascii_digit() || "+-".contains(c));
        let after = bare.trim_start_matches([' ', '\t']);
        let ends = after.is_empty() || (after.starts_with('#') && after.len() < bare.len());
        let starts = before.is_empty() || before.ends_with([' ', '\t']);
        (starts && ends).then(|| at..line.len() - bare.len())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_header_is_what_ends_its_line() {
        for (line, found) in [
            ("a: |", Some("|")),
            ("a: >2- # x | y", Some(">2-")),
            ("\"a | b\": |+", Some("|+")),
            ("- &x |", Some("|")),
            ("a: b|", None),
            ("a: | b", None),
        ] {
            assert_eq!(find_header(line).map(|at| &line[at]), found, "{line}");
        }
    }
}
