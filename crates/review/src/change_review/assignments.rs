//! Reads the changed lines of a diff as names and values.

use std::collections::HashSet;

use countersign_plan::diff::Side;

use super::comments::without_comment;
use crate::text_diff::{DiffLine, NO_LINE_END, texts_on};

/// A value that comes or goes, with the name of its field. An item of a list has no name.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Assignment {
    pub(super) is_new: bool,
    pub(super) name: String,
    pub(super) value: String,
}

impl Assignment {
    pub(super) fn new(is_new: bool, name: &str, value: &str) -> Self {
        // Flux deploys the escape `$${` as `${`.
        Self { is_new, name: name.to_owned(), value: value.replace("$${", "${") }
    }

    /// Reads a line as `name: value` or `name = value`; `None` if it only opens or closes a block, or is
    /// a comment.
    pub(super) fn parse(is_new: bool, line: &str, separator: char) -> Option<Self> {
        // A diff has its tabs escaped.
        let text = without_comment(line).trim().trim_end_matches("\\u{9}").trim_end_matches(',');
        let text = text.strip_prefix("- ").unwrap_or(text);
        let (name, value) = text.split_once(&format!("{separator} ")).unwrap_or(("", text));
        if matches!(value, "" | "---" | "}" | "]" | "|" | "|-") || text.ends_with([separator, '{'])
        {
            return None;
        }
        let unescaped = serde_json::from_str::<String>(value.trim()).ok();
        let [name, value] = [name, value].map(|part| part.trim().trim_matches(['"', '\'']));
        Some(Self::new(is_new, name, unescaped.as_deref().unwrap_or(value)))
    }
}

/// The old and new scalars of the fields that both sides of a diff set, where they differ.
pub(super) fn replaced_values(lines: &[DiffLine]) -> Vec<Assignment> {
    // A line that comes back beyond an unchanged one is of another field, as where two values are swapped.
    let mut changed = HashSet::new();
    let mut names = HashSet::new();
    for run in changed_runs(lines) {
        let all: HashSet<Assignment> = assignments(run, ':').into_iter().collect();
        names.extend(all.iter().map(|line| (line.is_new, line.name.clone())));
        let comes_back = |line: &Assignment| {
            all.contains(&Assignment::new(!line.is_new, &line.name, &line.value))
        };
        changed.extend(all.iter().filter(|line| !comes_back(line)).cloned());
    }
    let replaced = changed.into_iter().filter(|line| {
        !line.name.is_empty()
            && !line.value.starts_with(['{', '['])
            && names.contains(&(!line.is_new, line.name.clone()))
    });
    replaced.collect()
}

/// The last line of a file, if a diff removes and adds it only because it gains or loses its line end.
pub(super) fn line_with_other_end(lines: &[DiffLine]) -> Option<[String; 2]> {
    let run = changed_runs(lines).last()?;
    let all = assignments(run, ':');
    let mut twins = run.windows(2).filter_map(|pair| match pair {
        [DiffLine::Text(side, _, text), DiffLine::Meta(note)] if note == NO_LINE_END => {
            Assignment::parse(*side != Side::After, text, ':')
        }
        _ => None,
    });
    twins.find(|twin| all.contains(twin)).map(|line| [line.name, line.value])
}

/// For each changed line of YAML with a value, the nearest unchanged key that encloses it, if the hunk has one.
pub(super) fn edited_blocks(hunk: &[DiffLine]) -> Vec<&str> {
    let mut open: Vec<(usize, &str)> = Vec::new();
    let mut blocks = Vec::new();
    for line in hunk {
        let DiffLine::Text(side, _, text) = line else { continue };
        let code = without_comment(text).trim_end();
        let content = code.trim_start_matches([' ', '-']);
        if content.is_empty() {
            continue;
        }
        let depth = code.len() - content.len();
        open.retain(|(outer, _)| *outer < depth);
        match opened_block(text) {
            Some(key) if *side == Side::Both => open.push((depth, key)),
            None if *side != Side::Both => blocks.extend(open.last().map(|(_, key)| *key)),
            Some(_) | None => {}
        }
    }
    blocks
}

/// The keys of the blocks that a hunk adds or removes as a whole.
pub(super) fn blocks_on_one_side(hunk: &[DiffLine]) -> Vec<&str> {
    let [old, new] = [Side::Before, Side::After]
        .map(|side| HashSet::<&str>::from_iter(texts_on(side, hunk).filter_map(opened_block)));
    old.symmetric_difference(&new).copied().collect()
}

/// The key of a line of YAML whose value is on the following lines.
pub(super) fn opened_block(line: &str) -> Option<&str> {
    without_comment(line).trim_end().trim_start_matches([' ', '-']).strip_suffix(':')
}

/// The parts of a diff between its unchanged lines.
fn changed_runs(lines: &[DiffLine]) -> impl Iterator<Item = &[DiffLine]> {
    lines.split(|line| matches!(line, DiffLine::Text(Side::Both, ..)))
}

/// Each with whether it is new.
fn changed_lines(lines: &[DiffLine]) -> impl Iterator<Item = (bool, &str)> {
    lines.iter().filter_map(|line| match line {
        DiffLine::Text(side, _, text) if *side != Side::Both => {
            Some((*side == Side::After, text.trim()))
        }
        DiffLine::Text(..) | DiffLine::Meta(_) => None,
    })
}

pub(super) fn assignments(lines: &[DiffLine], separator: char) -> Vec<Assignment> {
    let mut found = Vec::new();
    let mut rest = lines;
    while let [line, following @ ..] = rest {
        rest = following;
        let DiffLine::Text(side @ (Side::Before | Side::After), _, text) = line else { continue };
        let Some(mut assignment) = Assignment::parse(*side == Side::After, text, separator) else {
            continue;
        };
        if matches!(assignment.value.as_str(), ">" | ">-") {
            let block = block_below(*side, text, rest);
            rest = rest.get(block.len()..).unwrap_or_default();
            assignment = Assignment::new(assignment.is_new, &assignment.name, &unfold(block));
        }
        found.push(assignment);
    }
    found
}

/// The changed lines of a text that `opener` begins.
fn block_below<'l>(side: Side, opener: &str, following: &'l [DiffLine]) -> Vec<&'l str> {
    let key_column = opener.len() - opener.trim_start_matches([' ', '-']).len();
    let texts = following.iter().map_while(|line| match line {
        DiffLine::Text(own, _, text) if *own == side => Some(text.as_str()),
        DiffLine::Text(..) | DiffLine::Meta(_) => None,
    });
    let is_inside = |text: &&str| text.chars().take(key_column + 1).all(char::is_whitespace);
    texts.take_while(is_inside).collect()
}

/// The words of a text, however it is wrapped.
pub(super) fn unfold<'l>(lines: impl IntoIterator<Item = &'l str>) -> String {
    Vec::from_iter(lines.into_iter().flat_map(str::split_whitespace)).join(" ")
}

/// The name of a field with its old and new value, if a diff changes nothing else but comments.
pub(super) fn only_replacement(lines: &[DiffLine]) -> Option<[String; 3]> {
    let code = changed_lines(lines).filter(|(_, text)| !without_comment(text).is_empty());
    let [(false, old), (true, new)] = *Vec::from_iter(code).as_slice() else { return None };
    let separator = if old.contains(" = ") { '=' } else { ':' };
    let old = Assignment::parse(false, old, separator)?;
    let new = Assignment::parse(true, new, separator)?;
    (old.name == new.name && !old.name.is_empty()).then_some([old.name, old.value, new.value])
}
