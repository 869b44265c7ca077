//! The two versions of a changed path: makes the edit that a plan holds, and tells whether signed
//! edits lead from one to the other.

use std::sync::Arc;

use countersign_core::document::ids::Digest;
use countersign_core::document::source_edit::{SourceContent, SourceEdit, SourceKind, SourceLine};
use countersign_plan::source_diff::{self, KnownLines, SourceText};

use super::source_secrets::{Secrecy, is_secret_as_a_whole};
use super::text_change::MAX_TEXT_BYTES;

/// How often an edit is tried while the order of a path's edits is sought. Edits of different lines
/// fit in any order, so only a change that they do not give comes near this.
const MAX_ATTEMPTS: usize = 2_000;

/// A path at one commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Version {
    /// Whether it is a file, and of which mode.
    pub kind: SourceKind,
    /// The content; for a symlink its target, and for a submodule its commit.
    pub bytes: Vec<u8>,
}

/// A changed path.
#[derive(Clone, Debug)]
pub struct SourceChange {
    /// From the repository root.
    pub path: String,
    /// `None` if it is new.
    pub before: Option<Version>,
    /// `None` if it is deleted.
    pub after: Option<Version>,
    secrecy: Arc<Secrecy>,
}

/// A version between two edits.
#[derive(Clone, PartialEq, Eq)]
struct State<'t> {
    kind: Option<SourceKind>,
    /// `None` if it is no text.
    lines: Option<Vec<&'t str>>,
}

impl SourceChange {
    pub(super) fn new(
        path: String,
        before: Option<Version>,
        after: Option<Version>,
        secrecy: Arc<Secrecy>,
    ) -> Self {
        Self { path, before, after, secrecy }
    }

    /// The old and the new text, empty where there is no file; `None` if one is binary or too large.
    pub fn texts(&self) -> Option<[&str; 2]> {
        Some([text_of(self.before.as_ref())?, text_of(self.after.as_ref())?])
    }

    /// The edit as a plan holds it, with `context` unchanged lines around each hunk.
    pub fn edit(&self, context: usize) -> SourceEdit {
        let texts = self.texts().filter(|texts| !texts.iter().copied().any(is_secret_as_a_whole));
        let content = match texts {
            None => self.digests(),
            Some([before, after]) => SourceContent::Hunks(source_diff::hunks(
                SourceText { text: before, secrets: &self.secrecy.ranges_in(&self.path, before) },
                SourceText { text: after, secrets: &self.secrecy.ranges_in(&self.path, after) },
                context,
            )),
        };
        let (before, after) = (kind_of(self.before.as_ref()), kind_of(self.after.as_ref()));
        SourceEdit { path: self.path.clone(), before, after, content }
    }

    /// Whether all of `edits`, in some order, turn the old version into exactly the new one. Edits
    /// that do the same count once: every target that reads the path has a copy.
    pub fn is_result_of(&self, edits: &[&SourceEdit]) -> bool {
        // An edit by digests is the whole change, so it goes only with others that are.
        if edits.iter().any(|edit| matches!(edit.content, SourceContent::Digests { .. })) {
            return edits.iter().all(|edit| match edit.content {
                SourceContent::Digests { .. } => self.has_digests_of(edit),
                SourceContent::Hunks(_) => self.is_result_of(&[edit]),
            });
        }
        let (start, goal) = (State::of(self.before.as_ref()), State::of(self.after.as_ref()));
        let mut attempts = MAX_ATTEMPTS;
        !edits.is_empty() && start.leads_to(&goal, edits, &self.known_lines(edits), &mut attempts)
    }

    /// The part of the change that is left after those of `edits` that fit; `None` if they are all of it.
    pub fn remainder_after(&self, edits: &[&SourceEdit]) -> Option<Self> {
        if self.is_result_of(edits) {
            return None;
        }
        let known = self.known_lines(edits);
        let (mut state, mut open) = (State::of(self.before.as_ref()), edits.to_vec());
        while let Some((next, rest)) = state.steps(&open, &known).into_iter().next() {
            (state, open) = (next, rest);
        }
        let before = match state.lines {
            Some(lines) => state.kind.map(|kind| Version { kind, bytes: lines.concat().into() }),
            None => self.before.clone(),
        };
        Some(Self { before, ..self.clone() })
    }

    fn digests(&self) -> SourceContent {
        let digest = |side: &Option<Version>| side.as_ref().map(|side| Digest::of(&side.bytes));
        SourceContent::Digests { before: digest(&self.before), after: digest(&self.after) }
    }

    fn has_digests_of(&self, edit: &SourceEdit) -> bool {
        let kinds = (kind_of(self.before.as_ref()), kind_of(self.after.as_ref()));
        (edit.before, edit.after) == kinds && edit.content == self.digests()
    }

    /// Hashing every line is needed only for the few edits that hide one.
    fn known_lines(&self, edits: &[&SourceEdit]) -> KnownLines<'_> {
        let hides_lines = |edit: &&SourceEdit| {
            let SourceContent::Hunks(hunks) = &edit.content else { return false };
            hunks.iter().flatten().any(|line| matches!(line, SourceLine::Hidden { .. }))
        };
        let texts = self.texts().filter(|_| edits.iter().any(hides_lines));
        texts.map(KnownLines::of).unwrap_or_default()
    }
}

impl<'t> State<'t> {
    fn of(version: Option<&'t Version>) -> Self {
        Self { kind: kind_of(version), lines: text_of(version).map(source_diff::lines) }
    }

    fn after(&self, edit: &'t SourceEdit, known: &KnownLines<'t>) -> Option<Self> {
        let SourceContent::Hunks(hunks) = &edit.content else { return None };
        let lines = source_diff::apply(hunks, self.lines.as_ref()?, known)?;
        (edit.before == self.kind).then_some(Self { kind: edit.after, lines: Some(lines) })
    }

    /// Each state that one of `edits` leads to, with the edits that are then left.
    fn steps(
        &self,
        edits: &[&'t SourceEdit],
        known: &KnownLines<'t>,
    ) -> Vec<(Self, Vec<&'t SourceEdit>)> {
        let results: Vec<Option<Self>> = edits.iter().map(|edit| self.after(edit, known)).collect();
        let mut steps: Vec<(Self, Vec<&SourceEdit>)> = Vec::new();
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

fn kind_of(version: Option<&Version>) -> Option<SourceKind> {
    version.map(|version| version.kind)
}

fn text_of(version: Option<&Version>) -> Option<&str> {
    let bytes = version.map_or(&[][..], |version| &version.bytes);
    let is_text = bytes.len() <= MAX_TEXT_BYTES && !bytes.contains(&0);
    std::str::from_utf8(bytes).ok().filter(|_| is_text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn change(before: &str, after: &str) -> SourceChange {
        let file = |text: &str| Some(Version { kind: SourceKind::File, bytes: text.into() });
        SourceChange::new("a.txt".to_owned(), file(before), file(after), Arc::default())
    }

    fn edit(before: &str, after: &str) -> SourceEdit {
        change(before, after).edit(1)
    }

    #[test]
    fn edits_of_one_file_fit_in_either_order() {
        let base = "a\n1\nb\n2\nc\n";
        let (first, second) = (edit(base, "a\n7\nb\n2\nc\n"), edit(base, "a\n1\nb\n8\nc\n"));
        let merged = change(base, "a\n7\nb\n8\nc\n");
        assert!(merged.is_result_of(&[&first, &second]) && merged.is_result_of(&[&second, &first]));
        assert!(!merged.is_result_of(&[&first]) && !merged.is_result_of(&[]));
        let left = merged.remainder_after(&[&first]).unwrap();
        assert_eq!(left.edit(1), second);
    }

    #[test]
    fn an_edit_of_an_edit_is_found_in_any_order() {
        let (first, second) = (edit("a\n1\n", "a\n2\n"), edit("a\n2\n", "a\n3\n"));
        assert!(change("a\n1\n", "a\n3\n").is_result_of(&[&second, &first]));
        assert!(!change("a\n1\n", "a\n2\n").is_result_of(&[&second, &first]));
    }

    #[test]
    fn copies_of_an_insertion_insert_once() {
        let once = change("a\nb\nc\n", "a\nb\nc\nnew\n");
        let (narrow, wide) = (once.edit(1), once.edit(3));
        assert!(once.is_result_of(&[&narrow, &wide, &narrow]));
        assert!(!change("a\nb\nc\n", "a\nb\nc\nnew\nnew\n").is_result_of(&[&narrow, &narrow]));
    }

    #[test]
    fn an_edit_of_the_text_does_not_cover_one_of_the_kind() {
        let signed = edit("a\n", "b\n");
        for kind in [SourceKind::Executable, SourceKind::Symlink] {
            let after = Some(Version { kind, bytes: "b\n".into() });
            assert!(!SourceChange { after, ..change("a\n", "b\n") }.is_result_of(&[&signed]));
        }
        assert!(
            !SourceChange { after: None, ..change("a\n", "") }.is_result_of(&[&edit("a\n", "")])
        );
    }

    #[test]
    fn a_line_without_its_ending_cannot_join_the_next() {
        let mut forged = edit("a\nb\n", "a\nx\nb\n");
        let lines = [" a\n", "+# ", " b\n"].map(|line| SourceLine::Shown(line.to_owned()));
        forged.content = SourceContent::Hunks(vec![lines.to_vec()]);
        assert!(!change("a\nb\n", "a\n# b\n").is_result_of(&[&forged]));
    }

    #[test]
    fn binary_content_is_bound_as_a_whole() {
        let signed = edit("\0a", "\0b");
        assert!(matches!(signed.content, SourceContent::Digests { .. }));
        assert!(change("\0a", "\0b").is_result_of(&[&signed, &signed]));
        assert!(!change("\0a", "\0c").is_result_of(&[&signed]));
        assert!(!change("\0z", "\0b").is_result_of(&[&signed]));
    }
}
