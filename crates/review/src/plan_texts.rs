//! Chooses the line diffs that tell what the changed fields do not: new and deleted objects, files
//! that are more than objects, and comments. A full page has all of them.

use std::collections::BTreeMap;

use countersign_core::document::source_edit::SourceEdit;
use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::{Change, Effect, FileChange};
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::kustomization::split;
use countersign_manifest::{Limits, object, parallel, read};
use countersign_plan::check;
use countersign_plan::diff::Side;
use serde_json::Value;

use super::masking::PageMasker;
use super::span::Span;
use super::text_diff::{self, DiffLine, DiffSet, FileDiff, MAX_DIFFS};
use super::{Detail, change, field_change, source_diffs, unbuilt};

/// On a folded page, further files are only counted.
const MAX_EXAMINED_FILES: usize = 500;

/// How a file relates to the changes.
#[derive(Clone, Debug, Default)]
struct FileAccount {
    /// The changes that it has, by index.
    changes: Vec<usize>,
    /// Whether those are all that differs in its documents.
    is_explained: bool,
    /// Whether its comments differ.
    comments_differ: bool,
}

/// The texts of a plan.
pub(super) struct PlanTexts<'p> {
    effect: &'p Effect,
    sources: &'p [SourceEdit],
    detail: Detail,
    masker: Option<&'p PageMasker>,
    files: Vec<(&'p FileChange, FileAccount)>,
    /// The file that has this change and no other.
    own_files: BTreeMap<usize, &'p FileChange>,
}

impl<'p> PlanTexts<'p> {
    pub(super) fn new(
        plan: &'p PlanDocument,
        detail: Detail,
        masker: Option<&'p PageMasker>,
    ) -> Self {
        let most = detail.limit(MAX_EXAMINED_FILES);
        Self {
            masker,
            sources: &plan.proposal.sources,
            ..Self::examine(&plan.effect, detail, most)
        }
    }

    /// Texts in full that show objects as such, without the time it takes to find their files.
    pub(super) fn of_objects(effect: &'p Effect) -> Self {
        Self::examine(effect, Detail::Full, 0)
    }

    fn examine(effect: &'p Effect, detail: Detail, most: usize) -> Self {
        let mut by_name: BTreeMap<(&str, &str), Vec<usize>> = BTreeMap::new();
        let mut by_path = BTreeMap::new();
        for (index, change) in effect.changes.iter().enumerate() {
            by_name.entry((&change.id.kind, &change.id.name)).or_default().push(index);
            by_path.extend(edited_file::path_of(&change.id).map(|path| (path, index)));
        }
        let (whole, mut others): (Vec<&FileChange>, Vec<_>) =
            effect.files().iter().partition(|file| by_path.contains_key(&file.path));
        if others.len() > most {
            others.sort_by_key(|file| !object::is_kustomization_name(split(&file.path).1));
            others.truncate(most);
        }
        let accounts =
            parallel::map(&others, |file| account(file, effect, &by_name).unwrap_or_default());
        let mut files: Vec<_> = others.into_iter().zip(accounts).collect();
        files.extend(whole.into_iter().map(|file| {
            let changes = by_path.get(&file.path).copied().into_iter().collect();
            (file, FileAccount { changes, is_explained: true, comments_differ: false })
        }));
        let mut own_files = BTreeMap::new();
        for (file, account) in &mut files {
            // If two files claim a change, the second one is shown by itself.
            if let ([only], true) = (account.changes.as_slice(), account.is_explained) {
                account.is_explained = own_files.entry(*only).or_insert(*file).path == file.path;
            }
        }
        Self { effect, sources: &[], detail, masker: None, files, own_files }
    }

    /// The diffs of changes, the most dangerous first, and then [`Self::of_files`].
    pub(super) fn all(&self) -> DiffSet {
        let is_full = self.detail == Detail::Full;
        let mut changes: Vec<(usize, &Change)> = self.effect.changes.iter().enumerate().collect();
        changes.retain(|(index, change)| match is_full && self.effect.target.is_text() {
            true => self.own_files.contains_key(index),
            false => is_full || self.tells_more(*index, change),
        });
        changes.sort_by_key(|(_, change)| {
            std::cmp::Reverse((change::danger(change), change.before.is_null()))
        });
        let more = if is_full { 0 } else { changes.len().saturating_sub(MAX_DIFFS) };
        changes.truncate(changes.len() - more);
        let diffs = match self.masker {
            // In order, so that the numbers of hidden values are reproducible.
            Some(_) => changes.iter().map(|(index, _)| self.of_change(*index)).collect(),
            None => parallel::map(&changes, |(index, _)| self.of_change(*index)),
        };
        let rest = self.of_files();
        let files = diffs.into_iter().flatten().chain(rest.files).collect();
        DiffSet { files, more: more.max(rest.more), ..rest }
    }

    /// Whether the diff of a change has something that its fields do not.
    pub(super) fn tells_more(&self, index: usize, change: &Change) -> bool {
        let is_file = change.id.group == edited_file::GROUP && self.own_files.contains_key(&index);
        let is_one_sided = change.before.is_null() || change.after.is_null();
        let has_no_text = super::built::has_no_text(self.effect, change)
            || super::broken::is_missing(self.effect, change);
        is_file || (is_one_sided && !has_no_text)
    }

    /// The diff of a change: that of its file if it has one to itself, else that of the object.
    pub(super) fn of_change(&self, index: usize) -> Option<FileDiff> {
        let change = self.effect.changes.get(index)?;
        let object = Span::Object(change.id.clone());
        let diff = match self.own_files.get(&index) {
            Some(file) if self.is_built() => self.diff_file(file, object),
            Some(file) => self.diff_file(file, Span::name(&file.path)),
            None => {
                let masked = self.masker.map(|masker| masker.change(change));
                let change = masked.as_ref().unwrap_or(change);
                let [before, after] =
                    [&*change.before, &field_change::with_unknown(change)].map(|side| {
                        let is_empty = side.as_object().is_none_or(|members| members.is_empty());
                        (!is_empty).then(|| field_change::to_text(side))
                    });
                let is_script =
                    [&before, &after].into_iter().flatten().any(|text| text_diff::is_script(text));
                let detail = if is_script { Detail::Full } else { self.detail };
                let title =
                    text_diff::title(!change.before.is_null(), !change.after.is_null(), object);
                text_diff::diff_text(title, before.as_deref(), after.as_deref(), detail)
            }
        };
        let diff = if unbuilt::is_unbuilt(self.effect, change) {
            unbuilt::old_text(diff, Span::Object(change.id.clone()))
        } else {
            diff
        };
        (!diff.lines.is_empty()).then_some(FileDiff { of: Some(index), ..diff })
    }

    /// The edits of sources, and what files have beyond the diffs of changes.
    pub(super) fn of_files(&self) -> DiffSet {
        let mut set = DiffSet::default();
        if !self.is_built() {
            set.more = self.effect.files().len() - self.files.len();
        }
        let sources = self.sources.iter().take(self.detail.limit(MAX_DIFFS));
        set.files.extend(sources.map(|edit| source_diffs::diff(edit, self.detail, self.masker)));
        set.more += self.sources.len() - set.files.len();
        for (file, FileAccount { changes, is_explained, comments_differ }) in &self.files {
            let objects =
                changes.iter().filter_map(|at| Some((*at, self.effect.changes.get(*at)?)));
            let objects: Vec<_> =
                objects.filter(|(_, one)| one.id.group != edited_file::GROUP).collect();
            let is_own = *is_explained && changes.len() == 1;
            let is_full = self.detail == Detail::Full;
            let is_shown =
                is_own && (is_full || objects.iter().all(|(at, one)| self.tells_more(*at, one)));
            if !self.is_built() && !is_shown {
                set.paths.extend(objects.iter().map(|(at, _)| (*at, file.path.clone())));
            }
            if is_shown || (*is_explained && !comments_differ && !is_full) {
                continue;
            }
            if !is_full && set.files.len() >= MAX_DIFFS {
                set.more += 1;
                continue;
            }
            let mut diff = self.diff_file(file, Span::name(&file.path));
            if *is_explained && !is_full {
                diff.title = vec![Span::text("Comments in "), Span::name(&file.path)];
                diff.lines.retain(|line| {
                    matches!(line, DiffLine::Text(side, _, text) if *side != Side::Both && text.contains('#'))
                });
            }
            set.files.extend((!diff.lines.is_empty()).then_some(diff));
        }
        set
    }

    fn is_built(&self) -> bool {
        check::of(&self.effect.target).has_built_files(&self.effect.target)
    }

    fn diff_file(&self, file: &FileChange, name: Span) -> FileDiff {
        let masked = self.masker.map(|masker| masker.file(file));
        text_diff::diff_file(masked.as_ref().unwrap_or(file), name, self.detail)
    }
}

/// Finds the change for each document that differs; `None` if the file does not parse.
fn account(
    file: &FileChange,
    effect: &Effect,
    by_name: &BTreeMap<(&str, &str), Vec<usize>>,
) -> Option<FileAccount> {
    let texts = [&file.before, &file.after].map(|text| text.as_deref().unwrap_or_default());
    // Each object's old and new value, and the other documents of each side.
    let mut objects: BTreeMap<_, [Value; 2]> = BTreeMap::new();
    let mut others: [Vec<Value>; 2] = Default::default();
    let mut comments: [Vec<String>; 2] = Default::default();
    for (side, text) in texts.into_iter().enumerate() {
        let mut lines: Vec<&str> = Vec::new();
        for document in read::documents(text, &Limits::default()).ok()? {
            let source = text.get(document.span.clone()).filter(|_| document.comments > 0);
            lines.extend(source.unwrap_or_default().lines());
            let id = ResourceRef::from_object(&document.value).map(|object| object.id());
            match id.and_then(|id| objects.entry(id).or_default().get_mut(side)) {
                Some(slot) if slot.is_null() => *slot = document.value,
                Some(_) | None => others.get_mut(side)?.push(document.value),
            }
        }
        *comments.get_mut(side)? = lines.into_iter().filter_map(comment_key).collect();
    }
    let mut account =
        FileAccount { is_explained: others.first() == others.last(), ..FileAccount::default() };
    for (id, [before, after]) in objects.iter().filter(|(_, [before, after])| before != after) {
        let is_it = |at: &&usize| {
            effect
                .changes
                .get(**at)
                .is_some_and(|one| (&*one.before, &*one.after) == (before, after))
        };
        match by_name.get(&(&id.kind, &id.name)).and_then(|all| all.iter().find(is_it)) {
            Some(index) => account.changes.push(*index),
            None => account.is_explained = false,
        }
    }
    account.is_explained &= !account.changes.is_empty();
    account.comments_differ = comments.first() != comments.last();
    Some(account)
}

/// A line's comment with the name of its field, because a comment can mean something else on
/// another line, as those of Flux do.
fn comment_key(line: &str) -> Option<String> {
    let (code, comment) = line.split_once('#')?;
    Some(format!("{}#{comment}", code.split(':').next().unwrap_or_default().trim()))
}
