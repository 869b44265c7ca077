//! Makes source edits.

use countersign_core::document::source_edit::{
    PlacedHunk, SourceContent, SourceEdit, SourceKind, SourceLine,
};
use countersign_verify::hunks::{LineIndex, lines};
use countersign_verify::path_change::{PathChange, Version};
use countersign_verify::place::Places;

/// The edit between two texts of a regular file, as one hunk with the least context that is unique.
pub(crate) fn diff(path: &str, before: Option<&str>, after: Option<&str>) -> SourceEdit {
    let old = lines(before.unwrap_or_default());
    let new = lines(after.unwrap_or_default());
    let head = old.iter().zip(&new).take_while(|(old, new)| old == new).count();
    let ends = old[head..].iter().rev().zip(new[head..].iter().rev());
    let tail = ends.take_while(|(old, new)| old == new).count();
    let index = LineIndex::new(&old);
    let window = (1_usize..)
        .map(|width| head.saturating_sub(width)..old.len().min(old.len() - tail + width))
        .find(|window| index.only_position(&old[window.clone()]).is_some())
        .unwrap();
    let parts = [
        (' ', &old[window.start..head]),
        ('-', &old[head..old.len() - tail]),
        ('+', &new[head..new.len() - tail]),
        (' ', &old[old.len() - tail..window.end]),
    ];
    let texts = parts.iter().flat_map(|(_, lines)| lines.iter().copied());
    let place = Places::new(&old).of_hunk(window.start, texts);
    let hunk = PlacedHunk {
        place: place.iter().map(|line| shown(' ', line.text)).collect(),
        lines: (parts.iter())
            .flat_map(|(sign, lines)| lines.iter().map(|line| shown(*sign, line)))
            .collect(),
    };
    SourceEdit {
        path: path.to_owned(),
        before: before.map(|_| SourceKind::File),
        after: after.map(|_| SourceKind::File),
        content: SourceContent::PlacedHunks(vec![hunk]),
    }
}

pub(crate) fn shown(sign: char, text: &str) -> SourceLine {
    SourceLine::Shown(format!("{sign}{text}"))
}

/// The change of a regular file.
pub(crate) fn path_change(path: &str, before: &str, after: &str) -> PathChange {
    let version = |text: &str| Some(Version { kind: SourceKind::File, bytes: text.into() });
    PathChange { path: path.to_owned(), before: version(before), after: version(after) }
}
