//! Edits folded scalars (`>` blocks and multi-line plain or quoted scalars), changing only the
//! lines that differ. The result is unfolded again and discarded unless it equals the desired
//! string.

use std::ops::Range;

use similar::{Algorithm, DiffOp, capture_diff_slices};

use super::quoted;

/// The style of a folded scalar.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FoldStyle {
    /// The body of a `>` block scalar.
    Folded,
    /// A plain scalar.
    Plain,
    /// The content of a single-quoted scalar.
    Single,
    /// The content of a double-quoted scalar.
    Double,
}

/// A content line: its range in the source, without indentation, and in the unfolded string.
#[derive(Clone, Debug)]
struct Line {
    source: Range<usize>,
    text: Range<usize>,
}

/// The line ending and indentation for new lines.
#[derive(Clone, Copy, Debug)]
pub(super) struct Margin<'t> {
    /// The line ending.
    pub(super) end: &'t str,
    /// Spaces before each line but the first.
    pub(super) indent: usize,
}

/// Edits `source` from the value `old` to `new`. Returns `None` if the style cannot represent it.
pub(super) fn edit(
    prose: FoldStyle,
    source: &str,
    margin: Margin<'_>,
    old: &str,
    new: &str,
) -> Option<String> {
    let (text, lines) = unfold(prose, source, margin.indent)?;
    if text != old {
        return None;
    }
    let reads =
        |source: &String| unfold(prose, source, margin.indent).is_some_and(|(text, _)| text == new);
    let cuts = preserved_breaks(old, new, &lines);
    let edited = assemble_lines(prose, source, margin, (old, new), &lines, &cuts);
    edited.filter(reads).or_else(|| {
        let whole = assemble_lines(prose, source, margin, (old, new), &lines, &[]);
        whole.filter(reads)
    })
}

/// Builds the new source, breaking lines at `cuts` and copying unchanged segments verbatim.
fn assemble_lines(
    prose: FoldStyle,
    source: &str,
    margin: Margin<'_>,
    (old, new): (&str, &str),
    lines: &[Line],
    cuts: &[(usize, Range<usize>)],
) -> Option<String> {
    let width = lines.iter().filter_map(|line| source.get(line.source.clone()));
    let width = width.map(|line| line.chars().count()).max()?;
    let (first, last) = (lines.first()?, lines.last()?);
    let mut out = source.get(..first.source.start)?.to_owned();
    // Leading newlines are kept, so the new value must have them too.
    let (mut line, mut at) = (0, first.text.start);
    if old.get(..at) != new.get(..at) {
        return None;
    }
    let end = [(lines.len() - 1, new.len()..new.len())];
    for (until, cut) in cuts.iter().chain(&end) {
        let (from, to) = (lines.get(line)?, lines.get(*until)?);
        let written = source.get(from.source.start..to.source.end)?;
        let (before, after) = (old.get(from.text.start..to.text.end)?, new.get(at..cut.start)?);
        if before == after {
            out.push_str(written);
        } else {
            let width = if line == *until { usize::MAX } else { width };
            out.push_str(&render_wrapped(prose, written, before, after, margin, width));
        }
        if let Some(next) = lines.get(until + 1) {
            out.push_str(source.get(to.source.end..next.source.start)?);
        }
        (line, at) = (until + 1, cut.end);
    }
    out.push_str(source.get(last.source.end..)?);
    Some(out)
}

/// The line breaks to keep, each as the index of the preceding line and its range in `new`.
fn preserved_breaks(old: &str, new: &str, lines: &[Line]) -> Vec<(usize, Range<usize>)> {
    let (old_words, new_words) = (word_ranges(old), word_ranges(new));
    let (old_texts, new_texts) = (word_slices(old, &old_words), word_slices(new, &new_words));
    let mut partners: Vec<Option<&Range<usize>>> = vec![None; old_words.len()];
    for operation in capture_diff_slices(Algorithm::Myers, &old_texts, &new_texts) {
        if let DiffOp::Equal { old_index, new_index, len } = operation {
            let slots = partners.iter_mut().skip(old_index).take(len);
            slots.zip(new_words.iter().skip(new_index)).for_each(|(slot, word)| *slot = Some(word));
        }
    }
    // Maps an offset in `old` to one in `new` by following the adjacent word.
    let moved = |at: usize| {
        let next = old_words.partition_point(|word| word.end < at);
        let beside = [Some(next), next.checked_sub(1)].into_iter().flatten();
        beside.into_iter().find_map(|index| {
            let (was, is) = (old_words.get(index)?, partners.get(index).copied().flatten()?);
            let (same, place) = if at < was.start {
                let place = is.start.checked_sub(was.start - at)?;
                (old.get(at..was.start)? == new.get(place..is.start)?, place)
            } else if at <= was.end {
                (true, is.start + (at - was.start))
            } else {
                let place = is.end + (at - was.end);
                (old.get(was.end..at)? == new.get(is.end..place)?, place)
            };
            same.then_some(place)
        })
    };
    let mut found: Vec<(usize, Range<usize>)> = Vec::new();
    let mut from = 0;
    for (index, pair) in lines.windows(2).enumerate() {
        let [before, after] = pair else { continue };
        let fold = before.text.end..after.text.start;
        let by_next = moved(fold.end).and_then(|end| Some(end.checked_sub(fold.len())?..end));
        let by_last = moved(fold.start).map(|start| start..start + fold.len());
        let stays = |cut: &Range<usize>| {
            let within = cut.start > from && cut.end < new.len();
            within && old.get(fold.clone()) == new.get(cut.clone())
        };
        if let Some(cut) = [by_next, by_last].into_iter().flatten().find(stays) {
            from = cut.end;
            found.push((index, cut));
        }
    }
    found
}

/// The ranges of the whitespace-separated words.
fn word_ranges(text: &str) -> Vec<Range<usize>> {
    let (mut found, mut at) = (Vec::new(), 0);
    for word in text.split([' ', '\n', '\t']) {
        if !word.is_empty() {
            found.push(at..at + word.len());
        }
        at += word.len() + 1;
    }
    found
}

fn word_slices<'t>(text: &'t str, words: &[Range<usize>]) -> Vec<&'t str> {
    words.iter().filter_map(|word| text.get(word.clone())).collect()
}

/// Renders `text` as a replacement for `before`, wrapped at `width` where spaces allow.
fn render_wrapped(
    prose: FoldStyle,
    written: &str,
    before: &str,
    text: &str,
    margin: Margin<'_>,
    width: usize,
) -> String {
    let next = format!("{}{}", margin.end, " ".repeat(margin.indent));
    let broken = |line: &str| wrap_line(line, width).join(&next);
    match prose {
        FoldStyle::Double if !written.contains('\n') => quoted::edit(written, before, text),
        FoldStyle::Double => {
            let lines = self::wrap_line(text, width);
            let lines: Vec<_> = lines.iter().map(|line| quoted::escape(line)).collect();
            // Folding would strip an unescaped leading space.
            let lead = if text.starts_with(' ') && written.starts_with('\\') { "\\" } else { "" };
            format!("{lead}{}", lines.join(&next))
        }
        FoldStyle::Single => {
            render_paragraphs(text, false, margin, |line| broken(line).replace('\'', "''"))
        }
        FoldStyle::Plain => render_paragraphs(text, false, margin, broken),
        FoldStyle::Folded => {
            render_paragraphs(text, true, margin, |line| match is_more_indented(line) {
                true => line.to_owned(),
                false => broken(line),
            })
        }
    }
}

/// Whether a line of a `>` scalar is more indented, which preserves the breaks around it.
fn is_more_indented(line: &str) -> bool {
    line.starts_with([' ', '\t'])
}

/// Renders each line of `text`, adding the extra line breaks that folding consumes.
fn render_paragraphs(
    text: &str,
    block: bool,
    margin: Margin<'_>,
    write: impl Fn(&str) -> String,
) -> String {
    let mut out = String::new();
    let (mut breaks, mut deeper) = (0, false);
    for (at, line) in text.split('\n').enumerate() {
        breaks += usize::from(at > 0);
        if line.is_empty() {
            continue;
        }
        let kept = block && (deeper || is_more_indented(line));
        if breaks > 0 {
            let more = usize::from(!kept && !out.is_empty());
            out.extend(std::iter::repeat_n(margin.end, breaks + more));
            out.extend(std::iter::repeat_n(' ', margin.indent));
        }
        out.push_str(&write(line));
        (breaks, deeper) = (0, is_more_indented(line));
    }
    out
}

/// Wraps a line at `width`, breaking only at single spaces.
fn wrap_line(line: &str, width: usize) -> Vec<String> {
    let mut pieces: Vec<String> = Vec::new();
    let mut length = 0;
    // Consecutive spaces produce empty words, which stay on the current line.
    for word in line.split(' ') {
        let size = word.chars().count();
        let after_blank =
            pieces.last().is_none_or(|piece| piece.is_empty() || piece.ends_with(' '));
        match pieces.last_mut() {
            Some(piece) if length + 1 + size <= width || word.is_empty() || after_blank => {
                piece.push(' ');
                piece.push_str(word);
                length += 1 + size;
            }
            Some(_) | None => {
                pieces.push(word.to_owned());
                length = size;
            }
        }
    }
    pieces
}

/// Returns the unfolded string, without its final line ending, and the content lines.
fn unfold(prose: FoldStyle, source: &str, indent: usize) -> Option<(String, Vec<Line>)> {
    let mut text = String::new();
    let mut lines: Vec<Line> = Vec::new();
    let (mut blank, mut escaped, mut deeper) = (0, false, false);
    let mut at = 0;
    for whole in source.split_inclusive('\n') {
        let start = at;
        at += whole.len();
        let line = whole.strip_suffix('\n').map_or(whole, |line| line.trim_end_matches('\r'));
        let ends = whole.len() > line.len();
        let (first, last) = (start == 0, at == source.len() && !ends);
        let (lead, content, joined) = split_line(prose, line, indent, (first, last));
        let is_content = !content.is_empty() || (prose != FoldStyle::Folded && (first || last));
        if !is_content {
            blank += 1;
            continue;
        }
        let kept = prose == FoldStyle::Folded && (deeper || is_more_indented(content));
        if lines.is_empty() {
            text.extend(std::iter::repeat_n('\n', blank));
        } else if kept {
            text.extend(std::iter::repeat_n('\n', blank + 1));
        } else if blank > 0 {
            text.extend(std::iter::repeat_n('\n', blank));
        } else if !escaped {
            text.push(' ');
        }
        let begin = text.len();
        match prose {
            FoldStyle::Folded | FoldStyle::Plain => text.push_str(content),
            FoldStyle::Single => text.push_str(&content.replace("''", "'")),
            FoldStyle::Double => text.push_str(&quoted::unescape(content)?),
        }
        let from = start + lead;
        lines.push(Line { source: from..from + content.len(), text: begin..text.len() });
        (blank, escaped, deeper) = (0, joined, is_more_indented(content));
    }
    Some((text, lines))
}

/// Returns a line's indentation in bytes, its content, and whether its line break is escaped.
fn split_line(
    prose: FoldStyle,
    line: &str,
    indent: usize,
    (first, last): (bool, bool),
) -> (usize, &str, bool) {
    const BLANK: [char; 2] = [' ', '\t'];
    if prose == FoldStyle::Folded {
        let lead = line.bytes().take(indent).take_while(|c| *c == b' ').count();
        return (lead, line.get(lead..).unwrap_or_default(), false);
    }
    let bare = if first { line } else { line.trim_start_matches(BLANK) };
    let lead = line.len() - bare.len();
    if last {
        return (lead, bare, false);
    }
    let content = bare.trim_end_matches(BLANK);
    let slashes = content.len() - content.trim_end_matches('\\').len();
    if prose != FoldStyle::Double || slashes % 2 == 0 {
        return (lead, content, false);
    }
    match content.len() == bare.len() {
        // The break itself is escaped.
        true => (lead, content.get(..content.len() - 1).unwrap_or_default(), true),
        // A trailing space or tab is escaped.
        false => (lead, bare.get(..=content.len()).unwrap_or_default(), false),
    }
}
