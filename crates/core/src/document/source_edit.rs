//! The edit of a file in Git that a plan binds beside its objects. It has no line numbers and no
//! digest of the whole text, so it stays the same when other people edit the file elsewhere.

use serde::{Deserialize, Serialize};

use super::canonical;
use super::ids::Digest;

/// How one path of the repository changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SourceEdit {
    /// From the root of the repository, `/`-separated.
    pub path: String,
    /// What the path is before the edit; null if it is new.
    pub before: Option<SourceKind>,
    /// What it is afterwards; null if it is deleted.
    pub after: Option<SourceKind>,
    /// How its content changes. A symlink's content is its target, and a submodule's its commit.
    pub content: SourceContent,
}

/// The kinds of entries that a Git tree has for a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum SourceKind {
    /// A regular file that is not executable.
    File,
    /// An executable file.
    Executable,
    /// A symbolic link.
    Symlink,
    /// A commit of another repository.
    Submodule,
}

/// The change of a path's content.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub enum SourceContent {
    /// Hunks, in the order of the file. The old lines of each occur exactly once in it.
    Hunks(Vec<Vec<SourceLine>>),
    /// The same, and each hunk fits only at its place.
    PlacedHunks(Vec<PlacedHunk>),
    /// Binary, large, encrypted or secret content, as a whole.
    Digests {
        /// Null if the path is new.
        before: Option<Digest>,
        /// Null if the path is deleted.
        after: Option<Digest>,
    },
    /// One of the others, which the pull request's `change.json` has. Only plans have this.
    InChange(#[cfg_attr(feature = "schema", schemars(with = "Digest"))] DiffReference),
}

/// A hunk, and where in the file it belongs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PlacedHunk {
    /// The last section header above the hunk, and the less indented lines that enclose it. They
    /// have no line endings.
    pub place: Vec<SourceLine>,
    /// The unchanged, removed and added lines.
    pub lines: Vec<SourceLine>,
}

/// A hunk of either form.
#[derive(Clone, Copy, Debug)]
pub struct Hunk<'e> {
    /// `None` if the hunk fits wherever its old lines are.
    pub place: Option<&'e [SourceLine]>,
    /// The unchanged, removed and added lines.
    pub lines: &'e [SourceLine],
}

/// Names a [`SourceContent`] by the digest of its canonical JSON. Only that digest is stored.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub struct DiffReference {
    digest: Digest,
    /// The content with that digest, once it has been found.
    #[serde(skip)]
    resolved: Option<Box<SourceContent>>,
}

impl PartialEq for DiffReference {
    fn eq(&self, other: &Self) -> bool {
        self.digest == other.digest
    }
}

impl Eq for DiffReference {}

impl SourceEdit {
    /// The content, also if the edit refers to it. A reference that is not resolved is returned
    /// as it is, and fits no change.
    pub fn diff(&self) -> &SourceContent {
        if let SourceContent::InChange(DiffReference { resolved: Some(content), .. }) =
            &self.content
        {
            return content;
        }
        &self.content
    }

    /// The hunks; `None` for digests, and for a reference that is not resolved.
    pub fn hunks(&self) -> Option<Vec<Hunk<'_>>> {
        match self.diff() {
            SourceContent::Hunks(hunks) => {
                Some(hunks.iter().map(|lines| Hunk { place: None, lines }).collect())
            }
            SourceContent::PlacedHunks(hunks) => {
                let views =
                    hunks.iter().map(|hunk| Hunk { place: Some(&hunk.place), lines: &hunk.lines });
                Some(views.collect())
            }
            SourceContent::Digests { .. } | SourceContent::InChange(_) => None,
        }
    }

    /// The same edit with its content written out, as `change.json` has it.
    #[must_use]
    pub fn written_out(&self) -> Self {
        Self { content: self.diff().clone(), ..self.clone() }
    }

    /// The same edit with a reference in place of its content.
    #[must_use]
    pub fn into_reference(self) -> Self {
        let Some(digest) = self.content.digest() else { return self };
        let resolved = Some(Box::new(self.content));
        Self { content: SourceContent::InChange(DiffReference { digest, resolved }), ..self }
    }

    /// Takes the content from the candidate that this edit refers to, if there is one.
    pub fn resolve(&mut self, candidates: &[Self]) {
        let SourceContent::InChange(DiffReference { digest, resolved }) = &mut self.content else {
            return;
        };
        let mut contents = candidates.iter().map(|candidate| &candidate.content);
        if let Some(content) = contents.find(|content| content.digest() == Some(*digest)) {
            *resolved = Some(Box::new(content.clone()));
        }
    }
}

impl SourceContent {
    /// `None` for a reference, so that no reference leads to another.
    fn digest(&self) -> Option<Digest> {
        if matches!(self, Self::InChange(_)) {
            return None;
        }
        canonical::to_jcs(self).ok().map(|bytes| Digest::of(&bytes))
    }
}

/// A line of a hunk. As in `diff -u`, it begins with a space, `-` or `+`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(untagged, deny_unknown_fields)]
pub enum SourceLine {
    /// The line with its line ending.
    Shown(String),
    /// A line with something that looks like a secret.
    Hidden {
        /// The line up to the secret.
        start: String,
        /// The digest of the whole line with its line ending, without the sign.
        sha256: Digest,
    },
}

impl SourceLine {
    /// Whether the old text has this line.
    pub fn is_old(&self) -> bool {
        !self.with_sign().starts_with('+')
    }

    /// Whether the new text has this line.
    pub fn is_new(&self) -> bool {
        !self.with_sign().starts_with('-')
    }

    /// What can be read of the line; `None` if it lacks its sign.
    pub fn visible(&self) -> Option<&str> {
        self.with_sign().strip_prefix([' ', '-', '+'])
    }

    fn with_sign(&self) -> &str {
        let (Self::Shown(text) | Self::Hidden { start: text, .. }) = self;
        text
    }
}
