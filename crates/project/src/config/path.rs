//! Validated project-relative paths for targets and policy bundles.

use std::borrow::Cow;
use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use thiserror::Error;

/// Paths that control approvals or belong to Git. A target cannot be inside one, and they are
/// excluded from any target that contains them.
const RESERVED: [&str; 7] = [
    ".git",
    ".github",
    "plans",
    "policies",
    "standing-approvals",
    "trust.json",
    "countersign.toml",
];

/// A relative path inside the project, `/`-separated, without `.`, `..` or empty parts; or `.`, the
/// project itself.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct TargetPath(String);

/// An invalid [`TargetPath`].
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error(
    "{0:?} is not a directory inside the project (relative, `/`-separated, without `..`; `.` is the project itself)"
)]
pub struct PathError(String);

impl TargetPath {
    /// The project root.
    pub fn project() -> Self {
        Self(".".to_owned())
    }

    /// The path as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The path with a trailing `/`; empty for the project root.
    pub fn prefix(&self) -> String {
        if self.is_project() { String::new() } else { format!("{}/", self.0) }
    }

    /// Whether this is the project root.
    pub fn is_project(&self) -> bool {
        self.0 == "."
    }

    /// The reserved path that this path equals or is inside. Ignores case, as some file systems do.
    pub fn reserved(&self) -> Option<&'static str> {
        let mut parts = self.0.split('/');
        let first = parts.next().unwrap_or_default();
        let is = |name: &&&str| name.eq_ignore_ascii_case(first);
        // A repository inside the project has a `.git` of its own.
        let git = parts.any(|part| part.eq_ignore_ascii_case(".git")).then_some(".git");
        RESERVED.iter().find(is).copied().or(git)
    }

    /// This path relative to `other`, in lower case. Empty if they are equal ignoring case; `None`
    /// if it is outside `other`.
    pub fn relative_to(&self, other: &Self) -> Option<String> {
        let (inner, outer) = (self.0.to_lowercase(), other.0.to_lowercase());
        if other.is_project() {
            return Some(if self.is_project() { String::new() } else { inner });
        }
        let rest = inner.strip_prefix(&outer)?;
        if rest.is_empty() {
            Some(String::new())
        } else {
            rest.strip_prefix('/').map(str::to_owned)
        }
    }
}

/// Whether some file systems ignore this character in names, so that it could disguise `.git`.
/// Source: Git, `is_hfs_dotgit` (CVE-2014-9390).
fn is_ignorable_char(c: char) -> bool {
    matches!(c, '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{feff}')
}

impl TryFrom<String> for TargetPath {
    type Error = PathError;
    fn try_from(text: String) -> Result<Self, PathError> {
        let part = |part: &str| {
            !part.is_empty()
                && part != "."
                && part != ".."
                && !part.contains(['\\', '\0'])
                && !part.contains(char::is_control)
                && !part.contains(is_ignorable_char)
        };
        let good = text == "." || text.split('/').all(part);
        if good { Ok(Self(text)) } else { Err(PathError(text)) }
    }
}

impl From<TargetPath> for String {
    fn from(path: TargetPath) -> Self {
        path.0
    }
}

impl fmt::Display for TargetPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl JsonSchema for TargetPath {
    fn schema_name() -> Cow<'static, str> {
        "TargetPath".into()
    }
    fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
        schemars::json_schema!({"type": "string"})
    }
}
