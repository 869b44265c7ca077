//! Makes the hunks of a source edit, and finds the text that they give.
//!
//! A hunk has no position. It fits where its old lines are, and only if they are in exactly one
//! place. There is no fuzz: every line that an approver has read must be there.

use std::collections::HashMap;
use std::ops::Range;

use countersign_core::document::ids::Digest;
use countersign_core::document::source_edit::SourceLine;
use similar::{Algorithm, DiffOp, capture_diff_slices};

/// One side of an edit.
#[derive(Clone, Copy, Debug, Default)]
pub struct SourceText<'t> {
    /// The whole text; empty for a file that does not exist.
    pub text: &'t str,
    /// The byte ranges that must stay out of the plan, sorted and disjoint.
    pub secrets: &'t [Range<usize>],
}

/// Lines that differ.
struct Replacement {
    old: Range<usize>,
    new: Range<usize>,
}

/// The old lines of a hunk, and the replacements among them.
struct Window {
    lines: Range<usize>,
    replacements: Vec<Replacement>,
}

/// The lines of a text, each with its line ending.
pub fn lines(text: &str) -> Vec<&str> {
    text.split_inclusive('\n').collect()
}

/// The hunks that turn `before` into `after`. Each has `context` unchanged lines on both sides, and
/// more where that is needed to tell its place.
pub fn hunks(
    before: SourceText<'_>,
    after: SourceText<'_>,
    context: usize,
) -> Vec<Vec<SourceLine>> {
    let (old, new) = (Side::new(before), Side::new(after));
    let mut hunks = Vec::new();
    for window in windows(&old.lines, &new.lines, context) {
        let mut hunk = Vec::new();
        let mut next = window.lines.start;
        for replacement in window.replacements {
            hunk.extend(old.signed(' ', next..replacement.old.start));
            next = replacement.old.end;
            hunk.extend(old.signed('-', replacement.old));
            hunk.extend(new.signed('+', replacement.new));
        }
        hunk.extend(old.signed(' ', next..window.lines.end));
        hunks.push(hunk);
    }
    hunks
}

fn windows(old: &[&str], new: &[&str], context: usize) -> Vec<Window> {
    let index = LineIndex::new(old);
    let mut windows: Vec<Window> = Vec::new();
    for operation in capture_diff_slices(Algorithm::Myers, old, new) {
        if matches!(operation, DiffOp::Equal { .. }) {
            continue;
        }
        let replacement = Replacement { old: operation.old_range(), new: operation.new_range() };
        let with_context = |context: usize| {
            replacement.old.start.saturating_sub(context)
                ..(replacement.old.end + context).min(old.len())
        };
        let joins_previous = |lines: &Range<usize>| {
            windows.last().is_some_and(|previous| lines.start < previous.lines.end)
        };
        // Whatever contains a unique window is unique too, and so is the whole text.
        let mut width = context.max(1);
        let mut lines = with_context(width);
        while !joins_previous(&lines)
            && lines.len() < old.len()
            && index.only_place(old.get(lines.clone()).unwrap_or_default()).is_none()
        {
            width *= 2;
            lines = with_context(width);
        }
        let mut window = Window { lines, replacements: vec![replacement] };
        while let Some(mut previous) = windows.pop_if(|last| window.lines.start < last.lines.end) {
            previous.lines.start = previous.lines.start.min(window.lines.start);
            previous.lines.end = previous.lines.end.max(window.lines.end);
            previous.replacements.append(&mut window.replacements);
            window = previous;
        }
        windows.push(window);
    }
    windows
}

/// The lines of one side, and where a secret begins in them.
struct Side<'t> {
    lines: Vec<&'t str>,
    secret_from: HashMap<usize, usize>,
}

impl<'t> Side<'t> {
    fn new(SourceText { text, secrets }: SourceText<'t>) -> Self {
        let lines = lines(text);
        let mut secret_from = HashMap::new();
        let mut start = 0;
        for (number, line) in lines.iter().enumerate() {
            let next = secrets.get(secrets.partition_point(|secret| secret.end <= start));
            if let Some(secret) = next.filter(|secret| secret.start < start + line.len()) {
                secret_from.insert(number, secret.start.saturating_sub(start));
            }
            start += line.len();
        }
        Self { lines, secret_from }
    }

    fn signed(&self, sign: char, numbers: Range<usize>) -> impl Iterator<Item = SourceLine> {
        numbers.filter_map(move |number| {
            let line = self.lines.get(number)?;
            Some(match self.secret_from.get(&number) {
                None => SourceLine::Shown(format!("{sign}{line}")),
                Some(from) => SourceLine::Hidden {
                    start: format!("{sign}{}", line.get(..*from).unwrap_or_default()),
                    sha256: Digest::of(line.as_bytes()),
                },
            })
        })
    }
}

/// Finds runs of lines without reading the whole text for each.
struct LineIndex<'t> {
    lines: &'t [&'t str],
    positions: HashMap<&'t str, Vec<usize>>,
}

impl<'t> LineIndex<'t> {
    fn new(lines: &'t [&'t str]) -> Self {
        let mut positions: HashMap<&str, Vec<usize>> = HashMap::new();
        for (position, line) in lines.iter().enumerate() {
            positions.entry(line).or_default().push(position);
        }
        Self { lines, positions }
    }

    /// Where `run` begins; `None` unless it occurs exactly once.
    fn only_place(&self, run: &[&str]) -> Option<usize> {
        if run.is_empty() {
            return self.lines.is_empty().then_some(0);
        }
        let positions_of = |line: &str| self.positions.get(line).map_or(&[][..], Vec::as_slice);
        let (offset, rarest) = run
            .iter()
            .map(|line| positions_of(line))
            .enumerate()
            .min_by_key(|(_, positions)| positions.len())?;
        let starts = rarest.iter().filter_map(|position| position.checked_sub(offset));
        let mut places =
            starts.filter(|start| self.lines.get(*start..start + run.len()) == Some(run));
        places.next().filter(|_| places.next().is_none())
    }
}

/// The real lines that hidden ones may stand for, by their digests.
#[derive(Debug, Default)]
pub struct KnownLines<'t>(HashMap<Digest, &'t str>);

impl<'t> KnownLines<'t> {
    /// The lines of these texts.
    pub fn of(texts: [&'t str; 2]) -> Self {
        let lines = texts.into_iter().flat_map(lines);
        Self(lines.map(|line| (Digest::of(line.as_bytes()), line)).collect())
    }

    fn resolve(&self, line: &'t SourceLine) -> Option<&'t str> {
        let visible = line.visible()?;
        match line {
            SourceLine::Shown(_) => Some(visible),
            SourceLine::Hidden { sha256, .. } => {
                self.0.get(sha256).copied().filter(|real| real.starts_with(visible))
            }
        }
    }
}

/// The lines that the hunks turn `text` into; `None` unless each of them fits exactly one place.
///
/// Compare the result by lines, not as joined text: a hunk's line that lacks its line ending would
/// otherwise join the next one.
pub fn apply<'t>(
    hunks: &'t [Vec<SourceLine>],
    text: &[&'t str],
    known: &KnownLines<'t>,
) -> Option<Vec<&'t str>> {
    let index = LineIndex::new(text);
    let (mut result, mut done) = (Vec::new(), 0);
    for hunk in hunks {
        let side = |has: fn(&SourceLine) -> bool| -> Option<Vec<&'t str>> {
            hunk.iter().filter(|line| has(line)).map(|line| known.resolve(line)).collect()
        };
        let old = side(SourceLine::is_old)?;
        let start = index.only_place(&old)?;
        // Hunks that overlap or are out of order give no range here.
        result.extend(text.get(done..start)?);
        result.extend(side(SourceLine::is_new)?);
        done = start + old.len();
    }
    result.extend(text.get(done..)?);
    Some(result)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn diff(before: &str, after: &str) -> Vec<Vec<SourceLine>> {
        let side = |text| SourceText { text, secrets: &[] };
        hunks(side(before), side(after), 1)
    }

    fn applied(hunks: &[Vec<SourceLine>], text: &str) -> Option<String> {
        apply(hunks, &lines(text), &KnownLines::default()).map(|lines| lines.concat())
    }

    #[test]
    fn hunks_give_the_new_text_for_all_short_texts() {
        let mut texts = vec![String::new()];
        for at in 0..63 {
            let longer = ["a\n", "b\n"].map(|line| format!("{}{line}", texts[at]));
            texts.extend(longer);
        }
        texts.extend(["a", "a\nb", "a\r\n"].map(str::to_owned));
        for before in &texts {
            for after in &texts {
                let result = applied(&diff(before, after), before);
                assert_eq!(result.as_ref(), Some(after), "from {before:?}");
            }
        }
    }

    #[test]
    fn an_edit_two_lines_away_leaves_a_hunk_as_it_is() {
        let images = |api, web| format!("- name: api\n  tag: {api}\n- name: web\n  tag: {web}\n");
        let signed = diff(&images(1, 1), &images(1, 2));
        assert_eq!(applied(&signed, &images(7, 1)), Some(images(7, 2)));
        assert_eq!(diff(&images(7, 1), &images(7, 2)), signed);
    }

    #[test]
    fn a_hunk_that_fits_twice_or_nearly_fits_nowhere() {
        let signed = diff("a\nx\nb\n", "a\ny\nb\n");
        assert_eq!(applied(&signed, "a\nx\nb\na\nx\nb\n"), None);
        assert_eq!(applied(&signed, "a \nx\nb\n"), None);
        assert_eq!(applied(&diff("", "new\n"), "old\n"), None);
    }

    #[test]
    fn a_hidden_line_stands_for_one_line_that_begins_as_shown() {
        let (before, after) = ("a\npassword: one\n", "a\npassword: two\n");
        let secrets = std::slice::from_ref(&(12..15));
        let mut signed =
            hunks(SourceText { text: before, secrets }, SourceText { text: after, secrets }, 1);
        let written = serde_json::to_string(&signed).unwrap();
        assert!(written.contains("+password: ") && !written.contains("two"), "{written}");
        let known = KnownLines::of([before, after]);
        assert_eq!(apply(&signed, &lines(before), &known), Some(lines(after)));

        let other = KnownLines::of([before, "a\npassword: three\n"]);
        assert_eq!(apply(&signed, &lines(before), &other), None);
        let sha256 = Digest::of(b"password: two\n");
        signed[0][2] = SourceLine::Hidden { start: "+# a comment ".to_owned(), sha256 };
        assert_eq!(apply(&signed, &lines(before), &KnownLines::of([before, after])), None);
    }
}
