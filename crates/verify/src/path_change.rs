//! The two versions of a changed path, and whether signed edits lead from one to the other.

use std::collections::BTreeMap;

use countersign_core::document::ids::Digest;
use countersign_core::document::source_edit::{SourceContent, SourceEdit, SourceKind, SourceLine};

use crate::hunks::{self, KnownLines};

/// Larger files are signed by their digests.
pub const MAX_TEXT_BYTES: usize = 4 << 20;

/// How often an edit is tried while the order of a path's edits is sought. Edits of different lines
/// fit in any order, so only a change that they do not give comes near this.
const MAX_ATTEMPTS: usize = 2_000;

/// A path at one commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Version {
    /// Whether it is a file, and of which mode.
    pub kind: SourceKind,
    /// The content; for a symlink its target, and for a submodule the id of its commit.
    pub bytes: Vec<u8>,
}

/// A changed path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PathChange {
    /// From the repository root.
    pub path: String,
    /// `None` if it is new.
    pub before: Option<Version>,
    /// `None` if it is deleted.
    pub after: Option<Version>,
}

/// A version between two edits.
#[derive(Clone, PartialEq, Eq)]
struct State<'t> {
    kind: Option<SourceKind>,
    /// `None` if it is no text.
    lines: Option<Vec<&'t str>>,
}

/// A state that an edit leads to, and the edits that are then left.
type Step<'t> = (State<'t>, Vec<&'t SourceEdit>);

impl PathChange {
    /// The old and the new text, empty where there is no file; `None` if one is binary or too large.
    pub fn texts(&self) -> Option<[&str; 2]> {
        Some([text_of(self.before.as_ref())?, text_of(self.after.as_ref())?])
    }

    /// The edit that names both versions by their digests.
    pub fn edit_by_digests(&self) -> SourceEdit {
        let [before, after] = [&self.before, &self.after].map(Option::as_ref);
        SourceEdit {
            path: self.path.clone(),
            before: before.map(|version| version.kind),
            after: after.map(|version| version.kind),
            content: SourceContent::Digests {
                before: before.map(|version| Digest::of(&version.bytes)),
                after: after.map(|version| Digest::of(&version.bytes)),
            },
        }
    }

    /// Whether all of `edits`, in some order, turn the old version into exactly the new one. Edits
    /// that do the same count once, because several documents may have a copy.
    pub fn is_result_of(&self, edits: &[&SourceEdit]) -> bool {
        // An edit by digests is the whole change, so it goes only with others that are.
        if edits.iter().any(|edit| is_by_digests(edit)) {
            let whole = self.edit_by_digests();
            return edits.iter().all(|edit| match is_by_digests(edit) {
                true => edit.written_out() == whole,
                false => self.is_result_of(&[edit]),
            });
        }
        let start = State::of(self.before.as_ref());
        let goal = State::of(self.after.as_ref());
        let mut attempts = MAX_ATTEMPTS;
        // Each target that reads the path has a copy, and those must not use up the attempts.
        let mut distinct: Vec<&SourceEdit> = Vec::new();
        for edit in edits {
            if !distinct.contains(edit) {
                distinct.push(edit);
            }
        }
        !edits.is_empty()
            && start.leads_to(&goal, &distinct, &self.known_lines(edits), &mut attempts)
    }

    /// What is left of the change after those of `edits` that fit, and whether all of them do.
    pub fn remainder_after(&self, edits: &[&SourceEdit]) -> (Self, bool) {
        let known = self.known_lines(edits);
        let mut state = State::of(self.before.as_ref());
        let mut left = edits.to_vec();
        while let Some(step) = state.steps(&left, &known).into_iter().next() {
            (state, left) = step;
        }
        let Some(lines) = state.lines else { return (self.clone(), left.is_empty()) };
        let text = lines.concat();
        // A signed line without its ending must not join the next one.
        let all_fit = left.is_empty() && hunks::lines(&text) == lines;
        let before = state.kind.map(|kind| Version { kind, bytes: text.into() });
        (Self { path: self.path.clone(), before, after: self.after.clone() }, all_fit)
    }

    /// Hashing every line is needed only for the few edits that hide one.
    fn known_lines(&self, edits: &[&SourceEdit]) -> KnownLines<'_> {
        let hunks = edits.iter().filter_map(|edit| edit.hunks()).flatten();
        let mut lines = hunks.flat_map(|hunk| hunk.lines);
        let hides_lines = lines.any(|line| matches!(line, SourceLine::Hidden { .. }));
        self.texts().filter(|_| hides_lines).map(KnownLines::of).unwrap_or_default()
    }
}

/// Whether each of the diffs is all that happens to its path. `changes` are by their paths.
pub fn are_diffs_of(diffs: &[SourceEdit], changes: &BTreeMap<String, PathChange>) -> bool {
    diffs.iter().all(|diff| changes.get(&diff.path).is_some_and(|path| path.is_result_of(&[diff])))
}

/// The owners whose edits of one path keep them from fitting; none if they all fit together.
pub fn find_misfits<K: Copy + PartialEq>(
    edits: &[(K, &SourceEdit)],
    fit: impl Fn(&[&SourceEdit]) -> bool,
) -> Vec<K> {
    let fit_without = |left_out: Option<K>| {
        let kept = edits.iter().filter(|(owner, _)| Some(*owner) != left_out);
        fit(&kept.map(|(_, edit)| *edit).collect::<Vec<_>>())
    };
    if fit_without(None) {
        return Vec::new();
    }
    // A document that was left over from an earlier edit is to blame alone.
    let owners = edits.iter().map(|(owner, _)| *owner);
    match owners.clone().find(|owner| fit_without(Some(*owner))) {
        Some(left_over) => vec![left_over],
        None => owners.collect(),
    }
}

impl<'t> State<'t> {
    fn of(version: Option<&'t Version>) -> Self {
        Self {
            kind: version.map(|version| version.kind),
            lines: text_of(version).map(hunks::lines),
        }
    }

    fn after(&self, edit: &'t SourceEdit, known: &KnownLines<'t>) -> Option<Self> {
        let lines = hunks::apply(&edit.hunks()?, self.lines.as_ref()?, known)?;
        (edit.before == self.kind).then_some(Self { kind: edit.after, lines: Some(lines) })
    }

    /// Each different step that one of `edits` takes from here.
    fn steps(&self, edits: &[&'t SourceEdit], known: &KnownLines<'t>) -> Vec<Step<'t>> {
        let results: Vec<Option<Self>> = edits.iter().map(|edit| self.after(edit, known)).collect();
        let mut steps: Vec<Step<'t>> = Vec::new();
        for next in results.iter().flatten() {
            if steps.iter().all(|(seen, _)| seen != next) {
                let others =
                    edits.iter().zip(&results).filter(|(_, result)| result.as_ref() != Some(next));
                steps.push((next.clone(), others.map(|(edit, _)| *edit).collect()));
            }
        }
        steps
    }

    fn leads_to(
        &self,
        goal: &Self,
        edits: &[&'t SourceEdit],
        known: &KnownLines<'t>,
        attempts: &mut usize,
    ) -> bool {
        if edits.is_empty() {
            return self == goal;
        }
        let Some(left) = attempts.checked_sub(edits.len()) else { return false };
        *attempts = left;
        let mut steps = self.steps(edits, known).into_iter();
        steps.any(|(next, rest)| next.leads_to(goal, &rest, known, attempts))
    }
}

fn is_by_digests(edit: &SourceEdit) -> bool {
    matches!(edit.diff(), SourceContent::Digests { .. })
}

fn text_of(version: Option<&Version>) -> Option<&str> {
    let bytes = version.map_or(&[][..], |version| &version.bytes);
    let is_text = bytes.len() <= MAX_TEXT_BYTES && !bytes.contains(&0);
    std::str::from_utf8(bytes).ok().filter(|_| is_text)
}
