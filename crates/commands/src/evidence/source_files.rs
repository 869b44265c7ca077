//! Shows a model the files that targets are made from.

use std::collections::BTreeMap;
use std::fmt;

use countersign_core::document::exit_code::Code;
use countersign_manifest::document::effect::FileChange;
use countersign_manifest::secret_values;
use countersign_project::custody::masked::Masker;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::mask_file;
use schemars::JsonSchema;
use serde::Serialize;

use super::Inspector;

/// How much of a line is shown on each side of a match.
const CONTEXT_BYTES: usize = 120;

/// A line or a path that has the text which was searched for.
#[derive(Debug, Serialize, JsonSchema)]
pub struct TextMatch {
    pub(super) path: String,
    /// The number of the line; 0 if only the path has the text
    // Clients warn of the format `uint`.
    #[schemars(with = "i32")]
    line: usize,
    text: String,
}

/// The result of a search.
#[derive(Debug, Default)]
pub struct Search {
    /// By path and line.
    pub matches: Vec<TextMatch>,
    /// The files whose secrets cannot be masked.
    pub unsearched: Vec<String>,
}

impl fmt::Display for TextMatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            0 => f.write_str(&self.path),
            line => write!(f, "{}:{line}: {}", self.path, self.text),
        }
    }
}

/// A file without its secrets; `None` if they cannot be found for sure.
pub fn masked_source(path: &str, source: &str, masker: &Masker) -> Option<String> {
    if masker.declared().is_withheld(path) {
        return None;
    }
    let (after, _) = secret_values::mask_edit(Some(source), None).ok()?;
    mask_file(&FileChange { path: path.to_owned(), before: None, after }, masker).after
}

impl Inspector<'_> {
    /// The files that the targets are made from, each with the names of those targets.
    pub fn sources(&self) -> &BTreeMap<String, Vec<String>> {
        &self.sources
    }

    /// The masked text of one of those files.
    ///
    /// # Errors
    /// It is not shown, for the reason in the message.
    pub fn file(&self, path: &str) -> Result<String, WorkflowError> {
        let why = if !self.sources.contains_key(path) {
            "is not a file that a target is made from, or it is ignored, hidden or holds secrets"
        } else if let Some(text) = self.files.read(path) {
            match masked_source(path, &text, self.masker) {
                Some(masked) => return Ok(masked),
                None if self.masker.declared().is_withheld(path) => {
                    "is not shown until its chart renders, because the result tells which values become Secrets"
                }
                None => "is not shown, because its secrets cannot be masked",
            }
        } else {
            "is not shown, because it is a link, too large, deleted or no text"
        };
        Err(WorkflowError::new(Code::Error, format!("{path} {why}")))
    }

    /// Finds a text, in any case, in the files whose paths begin with `under`. It sees only masked
    /// text, so no result tells whether a guess at a secret is right.
    ///
    /// # Errors
    /// The text is empty.
    pub fn search(&mut self, text: &str, under: &str) -> Result<Search, WorkflowError> {
        if text.trim().is_empty() {
            return Err(WorkflowError::new(Code::Usage, "the text to search for is empty"));
        }
        let wanted = text.to_ascii_lowercase();
        let mut search = Search::default();
        for path in self.sources.keys().filter(|path| path.starts_with(under)) {
            let masked = self
                .searched
                .entry(path.clone())
                .or_insert_with(|| masked_source(path, &self.files.read(path)?, self.masker));
            let Some(masked) = masked else {
                search.unsearched.push(path.clone());
                continue;
            };
            let earlier = search.matches.len();
            for (line, number) in masked.lines().map(str::trim).zip(1..) {
                let Some(at) = line.to_ascii_lowercase().find(&wanted) else { continue };
                let start = line.floor_char_boundary(at.saturating_sub(CONTEXT_BYTES));
                let end = line.floor_char_boundary(at + wanted.len() + CONTEXT_BYTES);
                let text = line.get(start..end).unwrap_or_default().to_owned();
                search.matches.push(TextMatch { path: path.clone(), line: number, text });
            }
            if search.matches.len() == earlier && path.to_ascii_lowercase().contains(&wanted) {
                search.matches.push(TextMatch { path: path.clone(), line: 0, text: String::new() });
            }
        }
        Ok(search)
    }
}
