//! The edit of a file in Git that a plan binds beside its objects. It has no line numbers and no
//! digest of the whole text, so it stays the same when other people edit the file elsewhere.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::ids::Digest;

/// How one path of the repository changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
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
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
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
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub enum SourceContent {
    /// Hunks, in the order of the file. The old lines of each occur exactly once in it.
    Hunks(Vec<Vec<SourceLine>>),
    /// Binary, large, encrypted or secret content, as a whole.
    Digests {
        /// Null if the path is new.
        before: Option<Digest>,
        /// Null if the path is deleted.
        after: Option<Digest>,
    },
}

/// A line of a hunk. As in `diff -u`, it begins with a space, `-` or `+`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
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
