//! Exclusion patterns with `.gitignore` semantics.

use std::borrow::Cow;

use ignore::gitignore::{Gitignore, GitignoreBuilder};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use thiserror::Error;

/// Patterns of files and folders, relative to the folder of their target.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(try_from = "Vec<String>", into = "Vec<String>")]
pub struct Exclude {
    patterns: Vec<String>,
    matcher: Gitignore,
}

/// An invalid exclusion pattern.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{pattern:?} is not a pattern as in a .gitignore: {message}")]
pub struct PatternError {
    pattern: String,
    message: String,
}

impl Exclude {
    /// Whether there are no patterns.
    pub fn is_empty(&self) -> bool {
        self.patterns.is_empty()
    }

    /// Whether a path or one of its parent folders is excluded. As in Git, a `!` pattern cannot
    /// re-include anything inside an excluded folder.
    pub fn matches(&self, path: &str, is_folder: bool) -> bool {
        if self.is_empty() {
            return false;
        }
        let ends = path.match_indices('/').map(|(at, _)| (at, true));
        let mut parts = ends.chain([(path.len(), is_folder)]);
        parts.any(|(end, is_folder)| {
            path.get(..end).is_some_and(|part| self.matcher.matched(part, is_folder).is_ignore())
        })
    }
}

impl TryFrom<Vec<String>> for Exclude {
    type Error = PatternError;
    fn try_from(patterns: Vec<String>) -> Result<Self, PatternError> {
        let mut builder = GitignoreBuilder::new("");
        let wrong = |pattern: &str, message: String| {
            let pattern = pattern.to_owned();
            PatternError { pattern, message }
        };
        // Patterns that separate two targets must also do so on case-insensitive file systems.
        let built = builder.case_insensitive(true).map(|_| ());
        built.map_err(|error| wrong("", error.to_string()))?;
        for pattern in &patterns {
            if pattern.trim().is_empty() || pattern.starts_with('#') {
                return Err(wrong(pattern, "it matches nothing".to_owned()));
            }
            if pattern.split('/').any(|part| part == "." || part == "..") {
                let message = "it is relative to the folder of the target: `/a` is `a` in it";
                return Err(wrong(pattern, message.to_owned()));
            }
            builder.add_line(None, pattern).map_err(|error| wrong(pattern, error.to_string()))?;
        }
        let matcher = builder.build().map_err(|error| wrong("", error.to_string()))?;
        Ok(Self { patterns, matcher })
    }
}

impl From<Exclude> for Vec<String> {
    fn from(exclude: Exclude) -> Self {
        exclude.patterns
    }
}

impl Default for Exclude {
    fn default() -> Self {
        Self { patterns: Vec::new(), matcher: Gitignore::empty() }
    }
}

impl PartialEq for Exclude {
    fn eq(&self, other: &Self) -> bool {
        self.patterns == other.patterns
    }
}

impl JsonSchema for Exclude {
    fn schema_name() -> Cow<'static, str> {
        "Exclude".into()
    }
    fn json_schema(generator: &mut schemars::SchemaGenerator) -> schemars::Schema {
        Vec::<String>::json_schema(generator)
    }
}
