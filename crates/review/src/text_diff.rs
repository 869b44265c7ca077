//! Line diffs as they are shown: sanitized, numbered, and with excerpts of long lines.

use std::collections::BTreeMap;

use countersign_manifest::document::effect::FileChange;
use countersign_plan::diff::{self, Hunk, Side};

use super::Detail;
use super::excerpt::{self, Excerpt};
use super::sanitize::{TextKind, sanitize};
use super::span::{Line, Span};

/// Follows a last line that has no line ending.
pub(crate) const NO_LINE_END: &str = "\\ No newline at end of file";

/// The diff of a file, an object or a text in a field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileDiff {
    /// What it is about.
    pub title: Line,
    /// The sanitized lines, in the order of `diff -u`.
    pub lines: Vec<DiffLine>,
    /// Whether anything is left out.
    pub cut: bool,
}

/// One line of a diff as it is shown.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiffLine {
    /// `@@` and `\`.
    Meta(String),
    /// A line of the text with its number, and without its sign.
    Text(Side, usize, String),
}

impl DiffLine {
    /// Whether it is a line that comes or goes.
    pub(super) fn is_change(&self) -> bool {
        matches!(self, Self::Text(Side::Before | Side::After, ..))
    }

    /// Whether a hunk begins with it.
    pub(super) fn is_header(&self) -> bool {
        matches!(self, Self::Meta(text) if text.starts_with("@@"))
    }
}

/// The texts of the lines that are on one side.
pub(super) fn texts_on(wanted: Side, lines: &[DiffLine]) -> impl Iterator<Item = &str> {
    lines.iter().filter_map(move |line| match line {
        DiffLine::Text(side, _, text) if *side == wanted => Some(text.as_str()),
        DiffLine::Text(..) | DiffLine::Meta(_) => None,
    })
}

/// Diffs one file, under the title `name`.
pub(super) fn diff_file(file: &FileChange, name: Span, detail: Detail) -> FileDiff {
    let title = title(file.before.is_some(), file.after.is_some(), name);
    diff_text(title, file.before.as_deref(), file.after.as_deref(), detail)
}

/// `New: shop/web.yaml`
pub(super) fn title(existed: bool, exists: bool, name: Span) -> Line {
    let word = match (existed, exists) {
        (false, _) => "New: ",
        (true, false) => "Deleted: ",
        (true, true) => "Changed: ",
    };
    vec![Span::text(word), name]
}

/// Whether a text or path has a startup script. Its lines are never shortened: the reviewer must
/// see everything that it runs.
pub(super) fn is_script(text: &str) -> bool {
    text.contains("Fn::Base64")
}

/// Diffs two texts. `None` is one that does not exist.
pub(super) fn diff_text(
    title: Line,
    before: Option<&str>,
    after: Option<&str>,
    detail: Detail,
) -> FileDiff {
    let whole = |text: &str| sanitize(text, TextKind::Source, usize::MAX);
    let (mut lines, mut cut) = (Vec::new(), false);
    for hunk in diff::hunks(before.unwrap_or_default(), after.unwrap_or_default()) {
        let mut excerpts = match detail {
            Detail::Full => BTreeMap::new(),
            Detail::Folded => excerpts(&hunk),
        };
        cut |= !excerpts.is_empty();
        let has_only_other_ends = differs_only_at_line_ends(&hunk);
        lines.extend(before.and(after).map(|_| DiffLine::Meta(hunk.header)));
        for (at, line) in hunk.lines.iter().enumerate() {
            let Excerpt { text, whole } = excerpts
                .remove(&at)
                .unwrap_or_else(|| Excerpt { text: whole(line.text), whole: None });
            lines.push(DiffLine::Text(line.side, line.number, text));
            lines.extend(whole.map(|whole| DiffLine::Meta(format!("\\ {whole}"))));
            if line.missing_newline && line.side != Side::Both {
                lines.push(DiffLine::Meta(NO_LINE_END.to_owned()));
            }
        }
        if has_only_other_ends {
            let note = "\\ In this hunk, only spaces at the ends of lines change.";
            lines.push(DiffLine::Meta(note.to_owned()));
        }
    }
    FileDiff { title, lines, cut }
}

/// `server > tls`, from the lines that enclose a hunk. Sanitized.
pub(super) fn describe_place<'l>(lines: impl Iterator<Item = &'l str>) -> String {
    const MAX_COLUMNS: usize = 200;
    // A lone bracket, as in JSON, tells no place.
    let named =
        lines.filter(|line| line.contains(char::is_alphanumeric) && !is_bracketed_code(line));
    let steps = Vec::from_iter(named.map(|line| line.trim().trim_end_matches(':')));
    sanitize(&steps.join(" > "), TextKind::Source, MAX_COLUMNS)
}

/// Whether a line only resembles the header of a section, as `[ .items[]` of jq or `["a", "b"]` do.
fn is_bracketed_code(line: &str) -> bool {
    let Some(inner) = line.trim().strip_prefix('[') else { return false };
    let name = inner.trim_start_matches('[').split(']').next().unwrap_or_default();
    name.contains(['[', ',', '$'])
}

/// Such lines look the same on both sides.
fn differs_only_at_line_ends(hunk: &Hunk<'_>) -> bool {
    let without = |other: Side| hunk.lines.iter().filter(move |line| line.side != other);
    let [old, new] = [Side::After, Side::Before]
        .map(|other| Vec::from_iter(without(other).map(|line| line.text)));
    let trim = |text: &&str| text.trim_end_matches([' ', '\t']).to_owned();
    old != new && old.iter().map(trim).eq(new.iter().map(trim))
}

/// Excerpts of the overlong lines, by index in the hunk.
fn excerpts(hunk: &Hunk<'_>) -> BTreeMap<usize, Excerpt> {
    let mut shown = BTreeMap::new();
    let lines = hunk.lines.iter().enumerate();
    let long: Vec<_> = lines.clone().filter(|(_, line)| excerpt::is_long(line.text)).collect();
    if long.is_empty() {
        return shown;
    }
    let side = |side: Side| -> Vec<Placed<'_>> {
        lines
            .clone()
            .filter(|(_, line)| line.side == side)
            .map(|(at, line)| (at, line.text))
            .collect()
    };
    for ((at, old), (twin, new)) in pair_by_field(&side(Side::Before), &side(Side::After)) {
        if excerpt::is_long(old) || excerpt::is_long(new) {
            shown.extend([at, twin].into_iter().zip(excerpt::pair(old, new)));
        }
    }
    for (at, line) in long {
        if let Some(sealed) = excerpt::sealed(line.text) {
            shown.insert(at, sealed);
        } else if line.side == Side::Both {
            shown.insert(at, excerpt::prefix(line.text));
        } else if !excerpt::is_readable(line.text) {
            shown.entry(at).or_insert_with(|| excerpt::unpaired(line.text));
        }
    }
    shown
}

/// A line with its index.
pub(super) type Placed<'t> = (usize, &'t str);

/// Pairs each removed line with the added line for the same field.
pub(super) fn pair_by_field<'t>(
    gone: &[Placed<'t>],
    new: &[Placed<'t>],
) -> Vec<(Placed<'t>, Placed<'t>)> {
    let mut come: BTreeMap<&str, Vec<Placed<'t>>> = BTreeMap::new();
    new.iter().rev().for_each(|line| come.entry(field_key(line.1)).or_default().push(*line));
    gone.iter().filter_map(|line| Some((*line, come.get_mut(field_key(line.1))?.pop()?))).collect()
}

/// The text before the first `:` or `=`, which identifies a YAML or JSON field.
fn field_key(line: &str) -> &str {
    let line = line.trim_start();
    let end = line.char_indices().take(80).find(|(_, c)| matches!(c, ':' | '='));
    end.and_then(|(at, _)| line.get(..at)).unwrap_or_default()
}
