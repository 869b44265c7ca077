//! Shows the edits of files that the rows do not explain, so that a review never has less than the
//! diff of Git.

use std::collections::BTreeSet;

use countersign_core::document::ids::Digest;
use countersign_core::document::source_edit::{SourceContent, SourceEdit, SourceLine};
use countersign_manifest::document::build_gap::{BuildGap, GapCause};
use countersign_manifest::document::edited_file::{self, OTHER_FILES_TARGET};
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::object::is_manifest_name;
use countersign_plan::built::secrets;
use countersign_plan::diff::{self, Side};
use countersign_plan::source_diff;

use super::comments::{
    DeletedComments, added_comments, comment_in, comment_notes, existing_comments,
    has_hash_comments, removes_directive,
};
use super::object::{ObjectChange, Part};
use super::row_values::{MatchedLines, RowValues};
use super::rows::Entry;
use super::unread::lacks_old_side;
use super::{ChangeContext, group_by, moved_lines, repeated_texts};
use crate::masking::PageMasker;
use crate::span::Span;
use crate::text_diff::{self, DiffLine, FileDiff};
use crate::{Detail, DraftOf, Page, built, source_diffs};

/// The row of a file that holds no object has its diff up to this many changed lines.
const MAX_LINES_IN_ROW: usize = 12;

/// The edit of one file, as one plan has it.
pub(super) struct Edit {
    pub(super) path: String,
    pub(super) diff: FileDiff,
    /// The same hunks without excerpts, if `diff` has any. They are compared with the rows, and not shown.
    uncut: Option<FileDiff>,
    /// `None` unless the file is new or deleted.
    pub(super) content: Option<Content>,
    reading: Reading,
}

/// Identifies the content of a new or deleted file, whatever its diff hides. It is never shown.
#[derive(Clone)]
pub(super) struct Content {
    pub(super) is_new: bool,
    pub(super) digest: Digest,
    /// The text of each line, or the digest of a hidden one. Empty if the file is hidden as a whole.
    pub(super) lines: Vec<String>,
}

impl Content {
    fn of_edit(edit: &SourceEdit) -> Option<Self> {
        edit.before.xor(edit.after)?;
        let is_new = edit.before.is_none();
        if let SourceContent::Digests { before, after } = edit.diff() {
            return Some(Self { is_new, digest: before.xor(*after)?, lines: Vec::new() });
        }
        let lines = edit.hunks()?.into_iter().flat_map(|hunk| hunk.lines).map(|line| match line {
            SourceLine::Shown(_) => line.visible().unwrap_or_default().to_owned(),
            // A file with a NUL has no hunks, so no line can pass for this.
            SourceLine::Hidden { sha256, .. } => format!("\0{sha256}\n"),
        });
        Self::of_text(is_new, &lines.collect::<String>())
    }

    fn of_file(file: &FileChange) -> Option<Self> {
        Self::of_text(file.before.is_none(), file.before.as_ref().xor(file.after.as_ref())?)
    }

    /// Two empty files have nothing in common.
    fn of_text(is_new: bool, text: &str) -> Option<Self> {
        let lines = text.split_terminator('\n').map(str::to_owned).collect();
        (!text.is_empty()).then(|| Self { is_new, digest: Digest::of(text.as_bytes()), lines })
    }
}

impl Edit {
    pub(super) fn whole_lines(&self) -> &[DiffLine] {
        &self.uncut.as_ref().unwrap_or(&self.diff).lines
    }

    pub(super) fn deletes_file(&self) -> bool {
        self.content.as_ref().is_some_and(|content| !content.is_new)
    }

    /// Whether it adds or deletes a file that holds objects.
    pub(super) fn has_objects(&self) -> bool {
        let mut lines = self.content.iter().flat_map(|content| &content.lines);
        lines.any(|line| line.starts_with("apiVersion:"))
    }

    /// Whether it adds a file that holds no object.
    fn adds_data(&self) -> bool {
        !self.has_objects()
            && self
                .content
                .as_ref()
                .is_some_and(|content| content.is_new && !content.lines.is_empty())
    }

    /// Whether it adds a file of settings, such as the values of a release. The rows of a whole chart
    /// have those settings, but do not tell them from its defaults.
    fn adds_settings(&self) -> bool {
        self.path.contains("values") && self.adds_data()
    }

    fn changes_values(&self) -> bool {
        self.content.is_none() && self.path.contains("values")
    }

    /// Whether all that reads the file was rendered.
    pub(super) fn is_rendered(&self) -> bool {
        matches!(self.reading, Reading::Cause | Reading::PossibleCause | Reading::NoEffect)
    }
}

/// What a plan knows about the effect of an edit.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reading {
    /// It was rendered, and has caused changes of objects.
    Cause,
    /// It was rendered together with other edits, and objects change.
    PossibleCause,
    /// It was rendered, and no object changes.
    NoEffect,
    /// No target's plan reads it here. Its objects are compared as they are written.
    AsWritten,
    /// It is an input of something that was not built.
    Partial,
    /// No object stands for the file, so its diff is all that there is to show.
    OnlyText,
    /// It is code of a root module. A plan has attributes, and not what provisioners or the lifecycle say.
    ModuleCode,
}

/// What a review shows of the edited files.
#[derive(Default)]
pub(super) struct ShownEdits {
    /// With the hunks that no row explains.
    pub(super) edits: Vec<Edit>,
    /// The comments beside the edits of the other hunks.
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
    let without_objects: BTreeSet<String> =
        effect.changes.iter().filter_map(|change| edited_file::path_of(&change.id)).collect();
    let with_row: BTreeSet<String> =
        objects.iter().filter_map(|object| edited_file::path_of(&object.change.id)).collect();
    let records = effect.gap_records();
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
        Reading::Cause
    } else {
        Reading::PossibleCause
    };

    // The row of a Secret says more than the note that its file cannot be shown.
    let secrets =
        objects.iter().filter(|object| object.change.resource.is_secret() && object.has_effect());
    let shows_secret_files =
        secrets.count() >= sources.iter().filter(|edit| is_hidden_manifest(edit)).count();

    let lacks_a_side = !effect.target.unbuilt_reason().is_empty() || lacks_old_side(effect);
    let mut edits = Vec::new();
    for edit in sources {
        let is_partial = lacks_a_side
            || gaps
                .iter()
                .any(|gap| gap.reads(&edit.path) || gap.cause == Some(GapCause::Conflict));
        let reading = if effect.module().is_some() {
            Reading::ModuleCode
        } else if without_objects.contains(&edit.path) {
            Reading::OnlyText
        } else if is_partial {
            Reading::Partial
        } else if page.plan.proposal.target.as_str() == OTHER_FILES_TARGET {
            Reading::AsWritten
        } else if shows_secret_files && is_hidden_manifest(edit) {
            Reading::Cause
        } else {
            rendered
        };
        let diff = match detail {
            Detail::Full => source_diffs::of_edit(edit, detail, masker),
            Detail::Folded => diff_without_digests(edit, detail, masker),
        };
        edits.push(Edit {
            path: edit.path.clone(),
            uncut: diff.cut.then(|| source_diffs::of_edit(edit, Detail::Full, masker)),
            diff,
            content: Content::of_edit(edit),
            reading,
        });
    }
    for file in effect.files() {
        // The objects of a plain file that comes or goes have rows, unless they only move.
        let is_edited = file.before.is_some() && file.after.is_some();
        let reading = match without_objects.contains(&file.path) {
            true if is_long(file) || !with_row.contains(&file.path) => Reading::OnlyText,
            false if is_draft_of_plain_files(page) && has_digests_for_values(file) => continue,
            false if has_edited_files && (is_edited || rendered == Reading::NoEffect) => rendered,
            false if has_edited_files && has_comments(file) => Reading::Cause,
            true | false => continue,
        };
        let (path, diff) = source_diffs::of_whole_file(page.plan, file, detail, masker);
        let uncut =
            diff.cut.then(|| source_diffs::of_whole_file(page.plan, file, Detail::Full, masker).1);
        edits.push(Edit { path, diff, uncut, content: Content::of_file(file), reading });
    }
    edits.extend(withheld_files(page.plan).filter(|edit| !with_row.contains(&edit.path)));
    edits
}

/// A plan of source text has only the digests of a file that cannot be shown.
fn withheld_files(plan: &PlanDocument) -> impl Iterator<Item = Edit> {
    let mut shown = BTreeSet::from_iter(plan.effect.files().iter().map(|file| &file.path));
    shown.extend(plan.proposal.sources.iter().map(|edit| &edit.path));
    let changes =
        plan.effect.changes.iter().filter(|_| plan.effect.target.source_scope().is_some());
    changes.filter_map(move |change| {
        let path = edited_file::path_of(&change.id).filter(|path| !shown.contains(path))?;
        let title =
            text_diff::title(!change.before.is_null(), !change.after.is_null(), Span::name(&path));
        let note = DiffLine::Meta(format!("\\ {}", source_diffs::NOT_SHOWN));
        let diff = FileDiff { title, lines: vec![note], cut: false };
        Some(Edit { path, diff, uncut: None, content: None, reading: Reading::OnlyText })
    })
}

pub(super) fn is_draft_of_plain_files(page: &Page<'_>) -> bool {
    page.draft.is_some() && page.plan.effect.target.unrendered_folder().is_some()
}

/// Such a text is written by `diff`, and is not the one in Git.
fn has_digests_for_values(file: &FileChange) -> bool {
    let annotation = format!("\n    {}: ", secrets::KEY_DIGESTS);
    file.before
        .iter()
        .chain(&file.after)
        .any(|text| text.starts_with("---\n") && text.contains(&annotation))
}

fn has_comments(file: &FileChange) -> bool {
    file.after.iter().flat_map(|text| text.lines()).any(|line| comment_in(line).is_some())
}

pub(super) fn is_hidden_manifest(edit: &SourceEdit) -> bool {
    is_manifest_name(&edit.path) && matches!(edit.diff(), SourceContent::Digests { .. })
}

/// Only those who sign need the digests of a file that cannot be shown. Others could guess a secret
/// from them.
fn diff_without_digests(
    edit: &SourceEdit,
    detail: Detail,
    masker: Option<&PageMasker>,
) -> FileDiff {
    if matches!(edit.diff(), SourceContent::Digests { .. }) {
        let content = SourceContent::Digests { before: None, after: None };
        return source_diffs::of_edit(&SourceEdit { content, ..edit.clone() }, detail, masker);
    }
    source_diffs::of_edit(edit, detail, masker)
}

/// The diffs that the rows leave open. An edit is explained if it is in one environment, and no
/// other has a gap that it may reach.
pub(super) fn unexplained<'e>(
    edits: impl Iterator<Item = &'e Edit>,
    entries: &[Entry<'_>],
    context: ChangeContext<'_>,
) -> ShownEdits {
    let files = group_by(edits.map(|edit| (&edit.path, edit)));
    if files.is_empty() {
        return ShownEdits::default();
    }
    let mut values = RowValues::new(entries);
    // Only these kinds hold the values of a chart that was not rendered. Others have equal fields by chance.
    let holds_values = |entry: &&Entry<'_>| {
        built::is_application(&entry.id) || matches!(entry.id.kind.as_str(), "ConfigMap" | "Secret")
    };
    let mut chart_values = None;
    // A template may hash a value into a Secret, and then no rule finds that value in its file.
    let may_publish_secret = context.masker.is_some()
        && entries.iter().any(|entry| entry.first.change.resource.is_secret());
    let mut edits = Vec::from_iter(
        files.iter().filter_map(|(_, of_plans)| combine(of_plans, &values, context)),
    );
    // The fields that a rendered edit explains cannot stand for an equal edit of another file too.
    edits.sort_by_key(|(_, reading)| *reading != Reading::Cause);

    let deleted_comments = DeletedComments::of(edits.iter().map(|(edit, _)| *edit));
    let mut comments = Vec::new();
    let mut open = Vec::new();
    for (edit, reading) in edits {
        let hunks = split_hunks(edit.whole_lines());
        let has_other_edits = files.len() > 1 || hunks.len() > 1;
        let mut are_explained = Vec::new();
        let mut matched = MatchedLines::default();
        for hunk in &hunks {
            let is_explained = match reading {
                Reading::Cause | Reading::PossibleCause if values.have_schema(hunk) => true,
                Reading::Cause | Reading::PossibleCause
                    if (has_other_edits && values.lack_block_of(hunk))
                        || (edit.content.is_none() && values.lack_whole_block_of(hunk)) =>
                {
                    false
                }
                // Not in a comment or a log: the file may have a secret that no rule finds.
                Reading::Cause if context.masker.is_none() && edit.adds_settings() => {
                    values.take_fields(hunk)
                }
                Reading::Cause if values.take_fields(hunk) => {
                    matched.add(hunk);
                    true
                }
                // Of several hunks or settings, one may set a value that nothing reads.
                Reading::Cause => {
                    let is_reflected = hunks.len() == 1 || !values.leave_out(hunk);
                    let has_no_own_field = edit.changes_values() && matched.are_repeated_by(hunk);
                    is_reflected && !values.lack_one_setting_of(hunk) && !has_no_own_field
                }
                Reading::Partial if edit.changes_values() => chart_values
                    .get_or_insert_with(|| RowValues::new(entries.iter().filter(holds_values)))
                    .take_fields(hunk),
                Reading::AsWritten | Reading::Partial => {
                    values.take_fields(hunk)
                        || values.have_object(hunk)
                        || (!has_other_edits && values.have_replacement(hunk))
                }
                Reading::ModuleCode => values.have_attributes(hunk),
                Reading::PossibleCause => values.take_fields(hunk),
                Reading::NoEffect | Reading::OnlyText => false,
            };
            let loses_directive = edit.content.is_none() && removes_directive(hunk);
            // What looks like a comment is content in such a file.
            let has_further_text =
                || !has_hash_comments(&edit.path) && !added_comments(hunk, &values).is_empty();
            are_explained.push(is_explained && !loses_directive && !has_further_text());
        }
        moved_lines::show_both_ends(&hunks, &mut are_explained);
        moved_lines::show_lost_places(&hunks, &mut are_explained);
        let mut explained = Vec::new();
        let mut shown = Vec::new();
        let forms = hunks.iter().zip(split_hunks(&edit.diff.lines));
        for ((hunk, as_shown), is_explained) in forms.zip(are_explained) {
            if is_explained {
                explained.extend_from_slice(hunk);
            } else {
                shown.extend_from_slice(as_shown);
            }
        }
        let mut of_file = added_comments(&explained, &values);
        if edit.content.as_ref().is_some_and(|content| content.is_new) {
            of_file.retain(|comment| !deleted_comments.contain(comment));
        }
        // Not in a comment or a log: an old remark may have a secret that no rule finds.
        if context.masker.is_none() && has_hash_comments(&edit.path) {
            of_file.extend(existing_comments(&explained));
        }
        comments.push((of_file, &edit.path));
        if !shown.is_empty() {
            if may_publish_secret && reading == Reading::PossibleCause && edit.changes_values() {
                let note = "\\ Its edits may become a Secret: read them in Git.";
                shown = vec![DiffLine::Meta(note.to_owned())];
            }
            let has_rows =
                matches!(reading, Reading::Cause | Reading::PossibleCause | Reading::Partial);
            if has_rows && context.detail == Detail::Folded {
                shown = repeated_texts::fold(&shown, &values);
            }
            let diff = FileDiff { lines: shown, ..edit.diff.clone() };
            open.push(Edit {
                path: edit.path.clone(),
                diff,
                uncut: None,
                content: edit.content.clone(),
                reading,
            });
        }
    }
    ShownEdits { edits: open, comments: comment_notes(comments, context.detail) }
}

fn split_hunks(lines: &[DiffLine]) -> Vec<&[DiffLine]> {
    lines.chunk_by(|_, next| !next.is_header()).collect()
}

/// What several plans together know about the edit of one file.
fn combine<'e>(
    of_plans: &[&'e Edit],
    values: &RowValues,
    context: ChangeContext<'_>,
) -> Option<(&'e Edit, Reading)> {
    let has = |reading| of_plans.iter().any(|edit| edit.reading == reading);
    // An unknown effect has the most context.
    let edit = *of_plans.iter().max_by_key(|edit| edit.diff.lines.len())?;
    // The values of other environments get nearly the same edit, though nothing may read them. And the
    // settings of a new file may only have moved there, so that the rows have them as removed. A comment
    // or a log leaves those out, because the file may have a secret that no rule finds.
    let has_settings = edit.changes_values() || (edit.adds_data() && context.masker.is_none());
    let has_unread_value = has_settings
        && (values.lack_new_text_of(edit.whole_lines())
            || values.lack_removed_setting_of(edit.whole_lines()));
    let is_cause = has(Reading::Cause)
        || (has(Reading::PossibleCause)
            && values.reflect(edit.whole_lines())
            && !has_unread_value
            && !values.lack_object_of(&edit.diff.lines));
    let mut unrendered = [Reading::OnlyText, Reading::Partial, Reading::ModuleCode].into_iter();
    let otherwise = if is_cause { Reading::Cause } else { edit.reading };
    Some((edit, unrendered.find(|reading| has(*reading)).unwrap_or(otherwise)))
}

/// The edits that no plan has.
pub(super) fn unplanned(edits: &[SourceEdit], context: ChangeContext<'_>) -> Vec<Edit> {
    let masker = context.masker.map(PageMasker::without_plan);
    let edits = edits.iter().map(|edit| Edit {
        path: edit.path.clone(),
        diff: diff_without_digests(edit, context.detail, masker.as_ref()),
        uncut: None,
        content: Content::of_edit(edit),
        reading: match context.rendered_paths.binary_search(&edit.path).is_ok() {
            true => Reading::NoEffect,
            false => Reading::OnlyText,
        },
    });
    edits.collect()
}
