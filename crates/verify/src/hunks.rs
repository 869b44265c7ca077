//! Applies the hunks of a signed diff to a text.
//!
//! A hunk has no line numbers, so that it survives edits elsewhere in the file. It fits where its old
//! lines are, and only if they are there exactly once. There is no fuzz: every line that an approver
//! has read must be there.

use std::collections::HashMap;

use countersign_core::document::ids::Digest;
use countersign_core::document::source_edit::{Hunk, SourceLine};

use crate::place::{PlaceLine, Places};

/// The lines of a text, each with its line ending.
pub fn lines(text: &str) -> Vec<&str> {
    text.split_inclusive('\n').collect()
}

/// The lines that the hunks turn `text` into; `None` unless each of them fits.
///
/// Compare the result by lines, not as joined text: a hunk's line that lacks its line ending would
/// otherwise join the next one.
pub fn apply<'t>(
    hunks: &[Hunk<'t>],
    text: &[&'t str],
    known: &KnownLines<'t>,
) -> Option<Vec<&'t str>> {
    let index = LineIndex::new(text);
    let mut places = Places::new(text);
    let mut result = Vec::new();
    let mut done = 0;
    for hunk in hunks {
        let old = known.resolve_all(hunk.lines.iter().filter(|line| line.is_old()))?;
        let new = known.resolve_all(hunk.lines.iter().filter(|line| line.is_new()))?;
        let start = index.only_position(&old)?;
        // Hunks that overlap or are out of order give no range here.
        result.extend(text.get(done..start)?);
        if let Some(signed_place) = hunk.place {
            let real_place = places.of_hunk(start, known.resolve_all(hunk.lines.iter())?);
            if !is_same_place(signed_place, &real_place) {
                return None;
            }
        }
        result.extend(new);
        done = start + old.len();
    }
    result.extend(text.get(done..)?);
    Some(result)
}

fn is_same_place(signed: &[SourceLine], real: &[PlaceLine<'_>]) -> bool {
    signed.len() == real.len()
        && std::iter::zip(signed, real).all(|(signed, real)| stands_for(signed, real.text))
}

/// Whether a signed line is this text. A hidden line must begin with what the approver has seen.
fn stands_for(signed: &SourceLine, text: &str) -> bool {
    signed.visible().is_some_and(|visible| match signed {
        SourceLine::Shown(_) => text == visible,
        SourceLine::Hidden { sha256, .. } => {
            text.starts_with(visible) && Digest::of(text.as_bytes()) == *sha256
        }
    })
}

/// Finds runs of lines without reading the whole text for each.
#[derive(Debug)]
pub struct LineIndex<'t> {
    lines: &'t [&'t str],
    positions: HashMap<&'t str, Vec<usize>>,
}

impl<'t> LineIndex<'t> {
    /// Indexes the lines of a text.
    pub fn new(lines: &'t [&'t str]) -> Self {
        let mut positions: HashMap<&str, Vec<usize>> = HashMap::new();
        for (position, line) in lines.iter().enumerate() {
            positions.entry(line).or_default().push(position);
        }
        Self { lines, positions }
    }

    /// Where `run` begins; `None` unless it occurs exactly once.
    pub fn only_position(&self, run: &[&str]) -> Option<usize> {
        if run.is_empty() {
            return self.lines.is_empty().then_some(0);
        }
        // Starting from the rarest line leaves the fewest candidates to compare.
        let (offset, rarest) = run
            .iter()
            .map(|line| self.positions.get(line).map_or(&[][..], Vec::as_slice))
            .enumerate()
            .min_by_key(|(_, positions)| positions.len())?;
        let candidates = rarest.iter().filter_map(|position| position.checked_sub(offset));
        let mut starts =
            candidates.filter(|start| self.lines.get(*start..start + run.len()) == Some(run));
        starts.next().filter(|_| starts.next().is_none())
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

    fn resolve_all(&self, signed: impl Iterator<Item = &'t SourceLine>) -> Option<Vec<&'t str>> {
        signed.map(|line| self.resolve(line)).collect()
    }

    fn resolve(&self, signed: &'t SourceLine) -> Option<&'t str> {
        match signed {
            SourceLine::Shown(_) => signed.visible(),
            SourceLine::Hidden { sha256, .. } => {
                self.0.get(sha256).copied().filter(|real| stands_for(signed, real))
            }
        }
    }
}
