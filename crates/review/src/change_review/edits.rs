//! Shows the edits of files that the rows do not explain, so that a review never has less than the
//! diff of Git.

use std::collections::BTreeSet;

use countersign_core::document::source_edit::SourceEdit;
use countersign_manifest::document::build_gap::BuildGap;
use countersign_manifest::document::edited_file::{self, OTHER_FILES_TARGET};
use countersign_manifest::document::effect::FileChange;
use countersign_plan::diff::{self, Side};
use countersign_plan::source_diff;

use super::object::{ObjectChange, Part};
use super::row_values::RowValues;
use super::rows::Entry;
use super::{ChangeContext, group_by};
use crate::masking::PageMasker;
use crate::span::{Span, comma_list};
use crate::text_diff::{DiffLine, FileDiff};
use crate::version_change::is_version_or_size;
use crate::{Detail, DraftOf, Page, labels, source_diffs};

/// The row of a file that holds no object has its diff up to this many changed lines.
const MAX_LINES_IN_ROW: usize = 12;
/// A longer diff of one file is cut.
const MAX_DIFF_LINES: usize = 100;
/// More added comments than this are counted.
const MAX_COMMENTS: usize = 10;

/// The edit of one file, as one plan has it.
pub(super) struct Edit {
    path: String,
    diff: FileDiff,
    reading: Reading,
}

/// What a plan knows about the effect of an edit.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reading {
    /// It was rendered, and nothing else can have caused the plan's changes.
    OnlyCause,
    /// It was rendered together with other edits, and objects change.
    PossibleCause,
    /// It was rendered, and no object changes.
    NoEffect,
    /// No target's plan reads it here. Its objects are compared as they are written.
    AsWritten,
    /// It is an input of something that was not built.
    Partial,
    /// The file has a row of its own, which refers to its diff.
    OwnRow,
    /// It is code of a root module. A plan has attributes, and not what provisioners or the lifecycle say.
    ModuleCode,
}

/// What a review shows of the edited files.
#[derive(Default)]
pub(super) struct ShownEdits {
    pub(super) diffs: Vec<FileDiff>,
    /// The comments that were added to the other files.
    pub(super) comments: Vec<Part>,
}

/// Whether the diff of a file is too long for its row.
pub(super) fn is_long(file: &FileChange) -> bool {
    count_changed_lines(file.before.as_deref(), file.after.as_deref()) > MAX_LINES_IN_ROW
}

/// How many lines of a text come or go.
pub(super) fn count_changed_lines(before: Option<&str>, after: Option<&str>) -> usize {
    let hunks = diff::hunks(before.unwrap_or_default(), after.unwrap_or_default());
    hunks.into_iter().flat_map(|hunk| hunk.lines).filter(|line| line.side != Side::Both).count()
}

/// The edits that a plan binds, except those that are in the rows of their files.
pub(super) fn of_plan(
    page: &Page<'_>,
    objects: &[ObjectChange],
    detail: Detail,
    masker: Option<&PageMasker>,
) -> Vec<Edit> {
    let effect = &page.plan.effect;
    // Its files are made up.
    if page.draft == Some(DraftOf::Input) {
        return Vec::new();
    }
    let with_own_row: BTreeSet<String> =
        effect.changes.iter().filter_map(|change| edited_file::path_of(&change.id)).collect();
    let records = effect.changes.iter().filter(|change| edited_file::is_unknown_effect(&change.id));
    let gaps: Vec<BuildGap<'_>> =
        records.map(|change| BuildGap::of(&change.before, &change.after)).collect();
    let sources = source_diff::beyond_whole_texts(page.plan);
    // The files of a proposal are its result, and nobody's edit.
    let has_edited_files =
        effect.target.unrendered_folder().is_some() && page.plan.proposal.edit().is_some();
    let edit_count = sources.len() + if has_edited_files { effect.files().len() } else { 0 };
    let rendered = if !objects.iter().any(ObjectChange::has_effect) {
        Reading::NoEffect
    } else if edit_count == 1 {
        Reading::OnlyCause
    } else {
        Reading::PossibleCause
    };

    let mut edits = Vec::new();
    for edit in sources {
        let is_partial = !effect.target.unbuilt_reason().is_empty()
            || gaps.iter().any(|gap| gap.reads(&edit.path));
        let reading = if effect.module().is_some() {
            Reading::ModuleCode
        } else if with_own_row.contains(&edit.path) {
            Reading::OwnRow
        } else if is_partial {
            Reading::Partial
        } else if page.plan.proposal.target.as_str() == OTHER_FILES_TARGET {
            Reading::AsWritten
        } else {
            rendered
        };
        let diff = source_diffs::of_edit(edit, detail, masker);
        edits.push(Edit { path: edit.path.clone(), diff, reading });
    }
    for file in effect.files() {
        // The objects of a plain file that comes or goes have rows, unless they only move.
        let is_edited = file.before.is_some() && file.after.is_some();
        let reading = match with_own_row.contains(&file.path) {
            true if is_long(file) => Reading::OwnRow,
            false if has_edited_files && (is_edited || rendered == Reading::NoEffect) => rendered,
            true | false => continue,
        };
        let (path, diff) = source_diffs::of_whole_file(page.plan, file, detail, masker);
        edits.push(Edit { path, diff, reading });
    }
    edits
}

/// The diffs that the rows leave open. An edit is explained if it is in one environment, and no
/// other has a gap that it may reach.
pub(super) fn unexplained<'e>(
    edits: impl Iterator<Item = &'e Edit>,
    entries: &[Entry<'_>],
    detail: Detail,
) -> ShownEdits {
    let files = group_by(edits.map(|edit| (&edit.path, edit)));
    if files.is_empty() {
        return ShownEdits::default();
    }
    let mut values = RowValues::new(entries);
    let mut comments = Vec::new();
    let mut open = Vec::new();
    for (path, readings) in files {
        let has = |reading| readings.iter().any(|edit| edit.reading == reading);
        // An unknown effect has the most context.
        let Some(edit) = readings.iter().max_by_key(|edit| edit.diff.lines.len()) else { continue };
        let is_cause = has(Reading::OnlyCause)
            || (has(Reading::PossibleCause) && values.share_a_word_with(&edit.diff.lines));
        let worst = [Reading::OwnRow, Reading::Partial, Reading::ModuleCode]
            .into_iter()
            .find(|reading| has(*reading));
        if is_cause && worst.is_none() {
            // The fields that it explains cannot stand for an equal edit of another file too.
            values.take_fields(&edit.diff.lines);
            comments.push((added_comments(&edit.diff.lines), path));
        } else {
            open.push((&edit.diff, worst.unwrap_or(edit.reading)));
        }
    }

    let mut diffs = Vec::new();
    for (diff, reading) in open {
        let mut hunks: Vec<&[DiffLine]> = diff.lines.chunk_by(|_, next| !is_header(next)).collect();
        hunks.retain(|hunk| match reading {
            Reading::AsWritten | Reading::Partial => !values.take_fields(hunk),
            Reading::ModuleCode => !values.have_attributes(hunk),
            Reading::OnlyCause | Reading::PossibleCause | Reading::NoEffect | Reading::OwnRow => {
                true
            }
        });
        if !hunks.is_empty() {
            diffs.push(shorten(FileDiff { lines: hunks.concat(), ..diff.clone() }, detail));
        }
    }
    ShownEdits { diffs, comments: comment_notes(comments, detail) }
}

/// The diffs of the edits that no plan has.
pub(super) fn unplanned(edits: &[SourceEdit], context: ChangeContext<'_>) -> Vec<FileDiff> {
    let masker = context.masker.map(PageMasker::without_plan);
    let diffs =
        edits.iter().map(|edit| source_diffs::of_edit(edit, context.detail, masker.as_ref()));
    diffs.map(|diff| shorten(diff, context.detail)).collect()
}

fn is_header(line: &DiffLine) -> bool {
    matches!(line, DiffLine::Meta(text) if text.starts_with("@@"))
}

fn shorten(mut diff: FileDiff, detail: Detail) -> FileDiff {
    if let more @ 1.. = diff.lines.len().saturating_sub(detail.limit(MAX_DIFF_LINES)) {
        diff.lines.truncate(MAX_DIFF_LINES);
        let more = labels::count(more as u64, "more line");
        diff.lines.push(DiffLine::Meta(format!("\\ {more} (--full shows them)")));
        diff.cut = true;
    }
    diff
}

/// The comments on added lines that no removed line had. Those of a new file are no remarks on an edit.
fn added_comments(lines: &[DiffLine]) -> Vec<String> {
    if !lines.iter().any(is_header) {
        return Vec::new();
    }
    let removed: BTreeSet<&str> = texts_on(Side::Before, lines).filter_map(comment_in).collect();
    let mut comments = Vec::new();
    let mut is_continued = true;
    for line in lines {
        let comment = match line {
            DiffLine::Text(Side::Before, ..) => continue,
            // Beside a hidden value, a comment may well have its predecessor.
            DiffLine::Text(Side::After, _, text) if !text.contains("(secret ") => comment_in(text),
            DiffLine::Text(..) | DiffLine::Meta(_) => None,
        };
        match comment.filter(|comment| !removed.contains(comment)) {
            // Lines that do not follow each other must not read as one sentence.
            Some(comment) if !is_continued && !comments.is_empty() => {
                comments.push(format!("… {comment}"))
            }
            Some(comment) => comments.push(comment.to_owned()),
            None => {
                is_continued = false;
                continue;
            }
        }
        is_continued = true;
    }
    comments
}

fn texts_on(wanted: Side, lines: &[DiffLine]) -> impl Iterator<Item = &str> {
    lines.iter().filter_map(move |line| match line {
        DiffLine::Text(side, _, text) if *side == wanted => Some(text.as_str()),
        DiffLine::Text(..) | DiffLine::Meta(_) => None,
    })
}

/// The version or tag that the edits set in place of another, if there is just one.
pub(super) fn new_version(diffs: &[FileDiff]) -> Option<&str> {
    const KEYS: [&str; 4] = ["version", "tag", "newTag", "targetRevision"];
    let [old, new] = [Side::Before, Side::After].map(|side| -> BTreeSet<&str> {
        let lines = diffs.iter().flat_map(|diff| texts_on(side, &diff.lines));
        let fields = lines.filter_map(|line| line.trim_start_matches([' ', '-']).split_once(": "));
        let values = fields.filter(|(key, _)| KEYS.contains(key)).map(|(_, value)| value);
        values
            .filter_map(|value| value.split(['"', '\'', ' ', '@']).find(|part| !part.is_empty()))
            .collect()
    });
    let version = new.difference(&old).next().filter(|_| !old.is_empty() && new.len() == 1)?;
    is_version_or_size(version).then_some(version)
}

/// In YAML and HCL, a comment begins with a `#` that follows a space and is outside quotes.
fn comment_in(line: &str) -> Option<&str> {
    let is_start = |at: usize| {
        let code = line.get(..at).unwrap_or_default();
        let is_quoted = ['"', '\''].iter().any(|quote| code.matches(*quote).count() % 2 == 1);
        (code.is_empty() || code.ends_with(' ')) && !is_quoted
    };
    let (start, _) = line.match_indices('#').find(|(at, _)| is_start(*at))?;
    Some(line.get(start..)?.trim_start_matches('#').trim()).filter(|text| !text.is_empty())
}

/// One note for the comments of each file, or of the files that have the same.
fn comment_notes(comments: Vec<(Vec<String>, &String)>, detail: Detail) -> Vec<Part> {
    let mut room = detail.limit(MAX_COMMENTS);
    let mut more = 0;
    let mut notes = Vec::new();
    for (mut texts, paths) in group_by(comments) {
        more += texts.len().saturating_sub(room);
        texts.truncate(room);
        room -= texts.len();
        if !texts.is_empty() {
            let mut line = vec![Span::text("Comment in ")];
            line.extend(comma_list(&paths, detail, |path| Span::name(*path)));
            line.extend([Span::text(": "), Span::prose(texts.join(" "))]);
            notes.push(Part::Note(line));
        }
    }
    if more > 0 {
        let count = labels::count(more as u64, "more line");
        notes.push(Part::Counted(vec![Span::text(format!(
            "Comments: {count} (--full shows them)"
        ))]));
    }
    notes
}
