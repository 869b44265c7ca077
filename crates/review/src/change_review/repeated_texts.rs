//! Shortens the diff of a rendered file by the long texts that the rows show too.

use countersign_plan::diff::Side;

use super::row_values::RowValues;
use crate::text_diff::DiffLine;

/// Fewer lines are read faster than looked up.
const MIN_LINES: usize = 12;

/// Keeps the first line of each such text, by which a reader finds it.
pub(super) fn fold(lines: &[DiffLine], rows: &RowValues) -> Vec<DiffLine> {
    let goes_on = |line: &DiffLine, next: &DiffLine| match (line, next) {
        (DiffLine::Text(Side::After, _, line), DiffLine::Text(Side::After, _, next)) => {
            rows.have_lines([line, next])
        }
        _ => false,
    };
    let mut kept = Vec::new();
    for run in lines.chunk_by(goes_on) {
        match run {
            [first, rest @ ..] if run.len() >= MIN_LINES => {
                let note = format!("\\ {} more lines of a text that a row has.", rest.len());
                kept.extend([first.clone(), DiffLine::Meta(note)]);
            }
            _ => kept.extend_from_slice(run),
        }
    }
    kept
}
