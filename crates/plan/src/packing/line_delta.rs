//! A text as pieces of another: new text, and `[first, count]` for lines of the old one. This is not the
//! shortest diff, which takes quadratic time, and nobody has to read it.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// How many equal lines it takes to continue somewhere else in the old text.
const ANCHOR_LINES: usize = 3;
/// How often the old text may be copied in total.
const MAX_COPIES: usize = 2;
/// About what the punctuation of a piece takes.
const PIECE_BYTES: usize = 8;

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Piece {
    Lines(usize, usize),
    Text(String),
}

/// The pieces of `to`, if they are shorter than it.
pub(super) fn between(from: &str, to: &str) -> Option<Value> {
    let [old, new] = [from, to].map(|text| text.split_inclusive('\n').collect::<Vec<_>>());
    // Backwards, so that the first of several equal anchors stays.
    let anchors = old.windows(ANCHOR_LINES).enumerate().rev();
    let anchors: HashMap<&[&str], usize> = anchors.map(|(first, lines)| (lines, first)).collect();
    let (mut pieces, mut expected, mut copied) = (Vec::new(), 0, 0);
    for (position, line) in new.iter().enumerate() {
        let source = Some(expected)
            .filter(|expected| old.get(*expected) == Some(line))
            .or_else(|| anchors.get(new.get(position..position + ANCHOR_LINES)?).copied());
        match (source, pieces.last_mut()) {
            (Some(source), Some(Piece::Lines(first, count))) if *first + *count == source => {
                *count += 1;
            }
            (Some(source), _) => pieces.push(Piece::Lines(source, 1)),
            (None, Some(Piece::Text(text))) => text.push_str(line),
            (None, _) => pieces.push(Piece::Text((*line).to_owned())),
        }
        copied += source.map_or(0, |_| line.len());
        // A new line most often replaces an old one.
        expected = source.unwrap_or(expected) + 1;
    }
    let is_worth_it = pieces.len() * PIECE_BYTES < copied && copied <= from.len() * MAX_COPIES;
    is_worth_it.then(|| serde_json::to_value(pieces).ok()).flatten()
}

/// The text that the pieces make; `None` if one does not fit.
pub(super) fn apply(from: &str, pieces: &Value) -> Option<String> {
    let old: Vec<&str> = from.split_inclusive('\n').collect();
    let (mut text, mut budget) = (String::new(), from.len() * MAX_COPIES);
    for piece in Vec::<Piece>::deserialize(pieces).ok()? {
        match piece {
            Piece::Text(new) => text.push_str(&new),
            Piece::Lines(first, count) => {
                for line in old.get(first..first.checked_add(count)?)? {
                    budget = budget.checked_sub(line.len())?;
                    text.push_str(line);
                }
            }
        }
    }
    Some(text)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    fn numbered(lines: std::ops::Range<usize>) -> String {
        lines.map(|number| format!("line {number}\n")).collect()
    }

    proptest! {
        #[test]
        fn the_pieces_restore_the_text(from in "[ab\r\n]{0,60}", to in "[ab\r\n]{0,60}") {
            let [from, to] = [from, to].map(|end| numbered(0..200) + &end);
            prop_assert_eq!(apply(&from, &between(&from, &to).unwrap()), Some(to));
        }
    }

    #[test]
    fn only_new_lines_are_stored() {
        let to = format!("{}new\n{}{}", numbered(0..10), numbered(10..20), numbered(30..50));
        let pieces = between(&numbered(0..50), &to);
        assert_eq!(pieces, Some(json!([[0, 10], "new\n", [10, 10], [30, 20]])));
    }

    #[test]
    fn pieces_cannot_multiply_a_text_or_leave_it() {
        assert_eq!(apply("a\n", &json!([[0, 1], [0, 1]])).as_deref(), Some("a\na\n"));
        for pieces in [json!([[0, 1], [0, 1], [0, 1]]), json!([[1, 1]]), json!([[1, u64::MAX]])] {
            assert_eq!(apply("a\n", &pieces), None, "{pieces}");
        }
    }
}
