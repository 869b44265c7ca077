//! Applies a snippet to a file that has no structure to go by, such as a template. Lines are matched
//! by their first word: a matched line is updated, others are inserted, and none is deleted.

use super::{EditError, Edited, indent, join_lines, reindent};
use crate::intake::Cues;

/// How far below a match the same line shows that the snippet leaves out the lines in between.
const LOOKAHEAD: usize = 20;

/// What identifies a line: its key, or all of it.
fn key(line: &str) -> &str {
    let line = line.trim();
    let is_setting = line.starts_with(|c: char| c.is_alphabetic() || c == '_');
    if is_setting { line.split([' ', '\t', '=', ':']).next().unwrap_or(line) } else { line }
}

/// The file after the snippet.
///
/// # Errors
/// [`EditError`].
pub fn apply(file: &str, snippet: &str, cues: Cues) -> Result<Edited, EditError> {
    let old: Vec<&str> = file.lines().collect();
    let new: Vec<&str> = snippet.trim_matches('\n').lines().collect();
    let content = || old.iter().filter(|line| !line.trim().is_empty());
    let kept = content().filter(|line| new.iter().any(|one| key(one) == key(line))).count();
    if kept == content().count() || (cues.is_whole && kept * 2 >= content().count()) {
        return Ok(Edited::anchored(snippet.to_owned()));
    }
    let is_telling = |line: &str| {
        line.contains(char::is_alphanumeric)
            && !line.contains("end }}")
            && !line.trim().starts_with('#')
    };
    let anchor = new
        .iter()
        .enumerate()
        .find(|(_, line)| is_telling(line) && old.iter().any(|one| key(one) == key(line)));
    let Some((first, anchor)) = anchor else {
        // Only a flat list of settings has a place for anything at its end.
        return match old.iter().all(|line| indent(line) == 0) && !cues.removes {
            true => {
                Ok(Edited { text: format!("{}\n{snippet}", file.trim_end()), is_anchored: false })
            }
            false => Err(EditError::DoesNotFit("none of its lines is in it".to_owned())),
        };
    };
    let starts = old.iter().enumerate().filter(|(_, line)| key(line) == key(anchor));
    let mut found: Vec<_> = starts.map(|(start, _)| align(&old, &new, (start, first))).collect();
    let best = found.iter().map(|(score, _)| *score).max();
    found.retain(|(score, _)| Some(*score) == best);
    match found.as_slice() {
        [(_, Some(lines))] => Ok(Edited::anchored(join_lines(lines))),
        [(_, None)] => Err(EditError::Unclear(
            "it leaves out lines, and does not say whether they are to be deleted".to_owned(),
        )),
        _ => Err(EditError::Unclear(format!("it fits in {} places", found.len()))),
    }
}

/// Lays line `first` of the snippet on line `start` of the file. Returns how well the rest matches,
/// and the result unless the snippet skips lines.
fn align(
    old: &[&str],
    new: &[&str],
    (start, first): (usize, usize),
) -> (usize, Option<Vec<String>>) {
    let column = |lines: &[&str], at: usize| lines.get(at).map_or(0, |line| indent(line));
    let (from, to) = (column(new, first), column(old, start));
    let (head, rest) = old.split_at(start);
    let mut lines: Vec<String> = head.iter().map(|line| (*line).to_owned()).collect();
    let (mut rest, mut score, mut skips) = (rest.iter(), usize::from(from == to), false);
    for (at, line) in new.iter().enumerate() {
        let line = reindent(line, from, to);
        let next = rest.as_slice().first().filter(|next| {
            at >= first
                && key(next) == key(&line)
                && (indent(next) == indent(&line) || next.trim() == line.trim())
        });
        match next {
            Some(next) => {
                score += if next.trim() == line.trim() { 4 } else { 2 };
                rest.next();
            }
            None => {
                let is_repeated = |later: &&str| {
                    line.trim().starts_with(char::is_alphabetic)
                        && key(later) == key(&line)
                        && indent(later) == indent(&line)
                };
                let same_level = rest
                    .clone()
                    .take(LOOKAHEAD)
                    .take_while(|later| later.trim().is_empty() || indent(later) >= indent(&line));
                skips |= at >= first && { same_level }.any(is_repeated);
            }
        }
        lines.push(line);
    }
    // Inserted lines must not come between a line and those that are nested in it.
    let ends_inside = lines
        .last()
        .zip(rest.as_slice().first())
        .is_some_and(|(last, next)| indent(next) > indent(last) && !old.contains(&last.as_str()));
    lines.extend(rest.map(|line| (*line).to_owned()));
    (score, (!skips && !ends_inside).then_some(lines))
}
