//! Finds the place of a hunk by its content. A line number only chooses among equal places.

use super::{EditError, indent, reindent};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Line {
    Kept(String),
    Removed(String),
    Added(String),
}

impl Line {
    pub(super) fn added(&self) -> Option<&str> {
        if let Self::Added(text) = self { Some(text) } else { None }
    }

    fn old(&self) -> Option<&str> {
        match self {
            Self::Kept(text) | Self::Removed(text) => Some(text),
            Self::Added(_) => None,
        }
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Hunk {
    /// The line that its header gives, from 1.
    pub(super) start: Option<usize>,
    pub(super) lines: Vec<Line>,
}

impl Hunk {
    pub(super) fn replacing(old: &str, new: &str) -> Self {
        let removed = old.lines().map(|line| Line::Removed(line.to_owned()));
        Self {
            start: None,
            lines: removed.chain(new.lines().map(|line| Line::Added(line.to_owned()))).collect(),
        }
    }

    pub(super) fn changes(&self) -> bool {
        self.lines.iter().any(|line| !matches!(line, Line::Kept(_)))
    }

    /// `shift` is how many lines earlier hunks have added.
    pub(super) fn apply(
        &self,
        file: &mut Vec<String>,
        shift: isize,
        number: usize,
    ) -> Result<(), EditError> {
        let is_padding = |line: &Line| matches!(line, Line::Kept(text) if text.trim().is_empty());
        let skipped = self.lines.iter().take_while(|line| is_padding(line)).count();
        let end = self.lines.iter().rposition(|line| !is_padding(line)).map_or(0, |last| last + 1);
        let lines = self.lines.get(skipped..end).unwrap_or_default();
        let old: Vec<&str> = lines.iter().filter_map(Line::old).collect();
        let stated = self.start.and_then(|start| (start + skipped).checked_add_signed(shift));
        let places = |same: fn(&str, &str) -> bool| -> Vec<usize> {
            let fits = |at: &usize| {
                file.get(*at..at + old.len())
                    .is_some_and(|here| here.iter().zip(&old).all(|(a, b)| same(a, b)))
            };
            (0..file.len()).filter(fits).collect()
        };
        let found = match places(|a, b| a.trim_end() == b.trim_end()) {
            _ if old.is_empty() && (file.is_empty() || stated == Some(file.len())) => {
                vec![file.len()]
            }
            _ if old.is_empty() => {
                return Err(EditError::Unclear(format!("hunk {number} has no line of the file")));
            }
            exact if exact.is_empty() => places(|a, b| a.trim() == b.trim()),
            exact => exact,
        };
        let at = match found.as_slice() {
            [] => {
                return Err(EditError::DoesNotFit(format!(
                    "the lines that hunk {number} keeps and removes are not in it"
                )));
            }
            [only] => *only,
            several => {
                several.iter().copied().find(|at| stated == Some(at + 1)).ok_or_else(|| {
                    let lines: Vec<String> =
                        several.iter().take(5).map(|at| (at + 1).to_string()).collect();
                    EditError::Ambiguous(format!(
                        "hunk {number} fits at lines {}",
                        lines.join(" and ")
                    ))
                })?
            }
        };
        let here = file.get(at..at + old.len()).unwrap_or_default();
        let (from, to) = columns(lines, here).ok_or_else(|| {
            EditError::Unclear(format!("hunk {number} is indented otherwise than the file"))
        })?;
        let mut kept = here.iter();
        let new = lines.iter().filter_map(|line| match line {
            Line::Kept(_) => kept.next().cloned(),
            Line::Removed(_) => kept.next().and(None),
            Line::Added(text) if from == to => Some(text.clone()),
            Line::Added(text) => Some(reindent(text, from, to)),
        });
        let new: Vec<String> = new.collect();
        file.splice(at..at + old.len(), new);
        Ok(())
    }
}

/// A column of the hunk and the same column in the file. Removed lines tell best, because they have
/// a marker as added lines do. `None` if the lines disagree.
fn columns(lines: &[Line], here: &[String]) -> Option<(usize, usize)> {
    let old = lines
        .iter()
        .filter(|line| line.old().is_some())
        .zip(here)
        .filter(|(_, line)| !line.trim().is_empty());
    let removes = old.clone().any(|(line, _)| matches!(line, Line::Removed(_)));
    let telling = old.filter(|(line, _)| !removes || matches!(line, Line::Removed(_)));
    let pairs: Vec<(usize, usize)> =
        telling.filter_map(|(line, own)| Some((indent(line.old()?), indent(own)))).collect();
    if pairs.iter().all(|(from, to)| from == to) {
        return Some((0, 0));
    }
    // Context without its leading space: the added lines may or may not have lost one to their marker.
    if !removes && pairs.iter().all(|(from, to)| *to == from + 1 || *to == 0) {
        return Some((0, lines.iter().find_map(Line::added).map_or(0, indent) % 2));
    }
    let (from, to) = *pairs.first()?;
    pairs.iter().all(|(a, b)| a + to == b + from).then_some((from, to))
}
