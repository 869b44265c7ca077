//! Makes the signed edit of a changed path. The verifier tells whether signed edits give the change.

use std::ops::{Deref, Range};
use std::sync::Arc;

use countersign_core::document::source_edit::{SourceContent, SourceEdit, SourceKind};
use countersign_manifest::object::is_manifest_name;
use countersign_manifest::{Limits, read};
use countersign_plan::source_diff::{self, SourceText};
use countersign_verify::path_change::{PathChange, Version};

use super::kept_secrets;
use super::source_secrets::{CIPHERTEXT_START, Secrecy, is_secret_as_a_whole, shorten_ciphertext};

/// The search for an edited duplicate key reads a file once for each.
const MAX_DUPLICATES: usize = 20;

/// How the edits of one change are written.
#[derive(Debug, Default)]
pub(super) struct EditStyle {
    pub(super) secrecy: Secrecy,
    /// Whether hunks carry their places. Earlier releases cannot read those.
    pub(super) has_places: bool,
}

/// A changed path.
#[derive(Clone, Debug)]
pub struct SourceChange {
    pub(super) versions: Arc<PathChange>,
    pub(super) style: Arc<EditStyle>,
}

impl Deref for SourceChange {
    type Target = PathChange;

    fn deref(&self) -> &PathChange {
        &self.versions
    }
}

impl SourceChange {
    /// The edit as a plan holds it, with `context` unchanged lines around each hunk.
    pub fn edit(&self, context: usize) -> SourceEdit {
        let whole = self.edit_by_digests();
        let Some([before, after]) = self.texts_to_show() else { return whole };
        let secrecy = &self.style.secrecy;
        let hunks = source_diff::hunks(
            SourceText { text: before, secrets: &secrecy.ranges_in(&self.path, before) },
            SourceText { text: after, secrets: &secrecy.ranges_in(&self.path, after) },
            context,
        );
        let content = match self.style.has_places {
            true => SourceContent::PlacedHunks(hunks),
            false => SourceContent::Hunks(hunks.into_iter().map(|hunk| hunk.lines).collect()),
        };
        SourceEdit { content, ..whole }
    }

    /// Whether it edits a YAML file, and leaves the data in that file as they are.
    pub fn changes_only_layout(&self) -> bool {
        let kinds = self.before.as_ref().zip(self.after.as_ref());
        is_manifest_name(&self.path)
            && kinds.is_some_and(|(old, new)| old.kind == new.kind && new.kind == SourceKind::File)
            && self
                .texts()
                .is_some_and(|[old, new]| read::differ_only_in_layout(old, new, &Limits::default()))
    }

    /// The line on which a YAML file repeats a key, if the edit adds that key or changes one of its lines.
    pub fn line_of_duplicate_key(&self) -> Option<u32> {
        let [old, new] = self.texts().filter(|_| is_manifest_name(&self.path))?;
        // The branches of a template may have the same keys.
        if new.lines().any(|line| line.trim_start().starts_with('{')) {
            return None;
        }
        let lines = Vec::from_iter(new.lines());
        let is_edited = |number: &u32| {
            let line = lines.get((*number as usize).saturating_sub(1));
            line.and_then(|line| line.split_once(':')).is_some_and(|(key, _)| {
                let has_key = |line: &&str| line.split(':').next() == Some(key);
                !old.lines().filter(has_key).eq(new.lines().filter(has_key))
            })
        };
        let duplicates = read::duplicate_keys(new, &Limits::default()).take(MAX_DUPLICATES);
        duplicates.map(|problem| problem.line).find(is_edited)
    }

    /// Whether its edit has hunks, and not only digests.
    pub fn has_diff(&self) -> bool {
        self.texts_to_show().is_some()
    }

    fn texts_to_show(&self) -> Option<[&str; 2]> {
        self.texts().filter(|texts| !texts.iter().copied().any(is_secret_as_a_whole))
    }

    /// The change without its unchanged Secrets, which would hide the edits of the other parts of
    /// their file. No plan can hold the result.
    #[must_use]
    pub fn without_kept_secrets(self) -> Self {
        self.without_parts(kept_secrets::secret_documents)
            .or_else(|| self.without_parts(kept_secrets::secret_items))
            .unwrap_or(self)
    }

    /// `None` unless both sides have the same such parts, and copies of their values can be hidden.
    fn without_parts(&self, find: fn(&str) -> Vec<Range<usize>>) -> Option<Self> {
        let [before, after] = self.texts().filter(|_| is_manifest_name(&self.path))?;
        let (old, new) = (find(before), find(after));
        let [old_secrets, new_secrets] = [(before, &old), (after, &new)].map(|(text, parts)| {
            Vec::from_iter(parts.iter().filter_map(|part| text.get(part.clone())))
        });
        if old_secrets.is_empty() || old_secrets != new_secrets {
            return None;
        }
        let secrecy = self.style.secrecy.with_values_of(&old_secrets)?;
        let hide = |version: &Option<Version>, text: &str, parts: &[Range<usize>]| {
            let bytes = kept_secrets::hide(text, parts).into();
            Some(Version { kind: version.as_ref()?.kind, bytes })
        };
        let versions = PathChange {
            path: self.path.clone(),
            before: hide(&self.before, before, &old),
            after: hide(&self.after, after, &new),
        };
        let style = EditStyle { secrecy, has_places: self.style.has_places };
        Some(Self { versions: Arc::new(versions), style: Arc::new(style) })
    }

    /// The change with a short digest in place of each value that SOPS has encrypted. Its diff then tells
    /// which keys and recipients change. No plan can hold the result.
    #[must_use]
    pub fn without_ciphertext(self) -> Self {
        let Some([before, after]) = self.texts() else { return self };
        let has_ciphertext = before.contains(CIPHERTEXT_START) || after.contains(CIPHERTEXT_START);
        // A comment in clear text may have a secret. It is left out, so it must not be edited.
        let keeps_comments = before.is_empty()
            || after.is_empty()
            || before.lines().filter(is_clear_comment).eq(after.lines().filter(is_clear_comment));
        if !has_ciphertext || !keeps_comments || has_clear_value(before) || has_clear_value(after) {
            return self;
        }
        let shorten = |version: &Option<Version>, text: &str| {
            let hide = |line| if is_clear_comment(&line) { "# (hidden)\n" } else { line };
            let text: String = text.split_inclusive('\n').map(hide).collect();
            Some(Version { kind: version.as_ref()?.kind, bytes: shorten_ciphertext(&text).into() })
        };
        let versions = PathChange {
            path: self.path.clone(),
            before: shorten(&self.before, before),
            after: shorten(&self.after, after),
        };
        Self { versions: Arc::new(versions), style: self.style }
    }

    /// The part of the change that is left after those of `edits` that fit; `None` if they are all of it.
    pub fn remainder_after(&self, edits: &[&SourceEdit]) -> Option<Self> {
        if self.is_result_of(edits) {
            return None;
        }
        let (remainder, _) = self.versions.remainder_after(edits);
        Some(Self { versions: Arc::new(remainder), style: Arc::clone(&self.style) })
    }
}

fn is_clear_comment(line: &&str) -> bool {
    line.trim_start().strip_prefix('#').is_some_and(|text| !text.starts_with(CIPHERTEXT_START))
}

/// Whether a line has the type, the name or a label of a Secret. An annotation may have a copy of its values.
/// `outer` has the lines that it is nested in.
fn is_public_field(outer: &[&str], line: &str) -> bool {
    let Some((key, value)) = line.trim_start().split_once(": ") else { return false };
    let is_public = match outer {
        [] => matches!(key, "apiVersion" | "kind" | "type"),
        ["metadata:"] => matches!(key, "creationTimestamp" | "name" | "namespace"),
        ["metadata:", field] => field.trim_start() == "labels:",
        _ => false,
    };
    is_public && !value.contains([' ', '{', '[', '|', '>'])
}

/// Whether a file of SOPS has a value that is not encrypted, and may be a secret by mistake.
fn has_clear_value(text: &str) -> bool {
    let is_secret = text.lines().any(|line| line.trim_end() == "kind: Secret");
    let indentation = |line: &str| line.len() - line.trim_start_matches(' ').len();
    let mut outer = Vec::new();
    let lines = text.lines().map(str::trim_end);
    lines.filter(|line| !line.is_empty() && !is_clear_comment(line)).any(|line| {
        while outer.pop_if(|above: &mut &str| indentation(above) >= indentation(line)).is_some() {}
        let describes_secret = is_secret && is_public_field(&outer, line);
        let section = outer.first().copied().unwrap_or(line);
        let is_in_metadata = section == "sops:" || section.starts_with("sops_");
        outer.push(line);
        let (key, value) = line.split_once(CIPHERTEXT_START).unwrap_or((line, ""));
        let is_encrypted =
            value.ends_with(']') && !value.contains(' ') && !key.contains(['{', '[']);
        let is_only_key = line.ends_with(':') && !line.contains(['#', '=']) && !line.contains(": ");
        !(is_in_metadata || describes_secret || is_encrypted || is_only_key || line == "---")
    })
}

#[cfg(test)]
mod tests {
    use countersign_core::document::source_edit::SourceLine;

    use super::*;

    fn change(before: &str, after: &str) -> SourceChange {
        let file = |text: &str| Some(Version { kind: SourceKind::File, bytes: text.into() });
        let versions =
            PathChange { path: "a.txt".to_owned(), before: file(before), after: file(after) };
        SourceChange { versions: Arc::new(versions), style: Arc::default() }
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
            assert!(
                !PathChange { after, ..(*change("a\n", "b\n")).clone() }.is_result_of(&[&signed])
            );
        }
        assert!(
            !PathChange { after: None, ..(*change("a\n", "")).clone() }
                .is_result_of(&[&edit("a\n", "")])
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
