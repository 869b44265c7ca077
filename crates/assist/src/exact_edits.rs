//! The document in which a model gives exact edits, and the search that each edit must pass.

use std::collections::BTreeMap;
use std::ops::Range;

use countersign_change::proposal::fenced_block::Blocks;
use countersign_change::proposal::strip_reasoning;
use countersign_core::document::exit_code::Code;
use countersign_project::workflow_error::WorkflowError;
use countersign_snippets::edit::EditError;
use countersign_snippets::edit::diff::FileDiff;
use regex::Regex;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use thiserror::Error;

/// A JSON object with one of these members, and without `apiVersion`, is an [`EditDocument`].
const MEMBERS: [&str; 4] = ["edits", "delete_files", "proposal", "need"];
/// What stands for a hidden value in the files that a model is shown.
const PLACEHOLDER: &str = r"<hidden \d+>";
/// How many places of an ambiguous edit are named.
const MAX_PLACES: usize = 5;

/// A change as a model gives it. `plan -f`, `plan_propose` and `ask --plan` all take it.
#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct EditDocument {
    /// What the change does, or why there is none.
    pub(crate) summary: String,
    /// The ids of the evidence that the model needs first.
    pub(crate) need: Vec<String>,
    /// Applied in order.
    pub(crate) edits: Vec<Edit>,
    pub(crate) delete_files: Vec<String>,
    /// The text of a Proposal, for what has no files.
    pub(crate) proposal: String,
    /// The numbers of the lines with words around the document's fence.
    #[serde(skip)]
    pub(crate) unread_lines: Vec<u32>,
}

/// Replaces one text in one file.
#[derive(Debug, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Edit {
    /// The file's path in the project
    pub(crate) path: String,
    /// Text that the file has exactly once, with its indentation. Empty or absent: `new` is the whole file
    #[serde(default)]
    pub(crate) old: String,
    /// The text that takes its place
    pub(crate) new: String,
}

/// Why an edit does not fit its file.
#[derive(Debug, PartialEq, Eq, Error)]
pub(crate) enum Misfit {
    #[error("`old` is not in the file; copy it exactly, in whole words and with its indentation")]
    Absent,
    #[error("`old` is in the file several times ({0}); add the lines around it")]
    Ambiguous(String),
    #[error("`old` and `new` are the same")]
    Unchanged,
}

impl EditDocument {
    /// Reads a text that is such a document, or has one in its only fence; `None` for any other text.
    ///
    /// # Errors
    /// The document is malformed.
    pub(crate) fn find(text: &str) -> Result<Option<Self>, WorkflowError> {
        let Ok(text) = strip_reasoning(text.trim_start_matches('\u{feff}')) else {
            return Ok(None);
        };
        let found = Blocks::parse(&text);
        let (json, around) = match found.blocks.as_slice() {
            [] => (text.to_string(), Vec::new()),
            [only] => (only.contents(), found.around),
            _ => return Ok(None),
        };
        let is_document = match serde_json::from_str::<Value>(&json) {
            Ok(value) => {
                value.get("apiVersion").is_none()
                    && MEMBERS.iter().any(|member| value.get(member).is_some())
            }
            Err(_) => json.trim_start().starts_with('{') && json.contains("\"edits\""),
        };
        if !is_document {
            return Ok(None);
        }

        let malformed =
            |why: String| WorkflowError::new(Code::Error, "the edits cannot be read").because(why);
        let mut document: Self = serde_json::from_str(&json).map_err(|error| {
            malformed(error.to_string())
                .hint("give one JSON object, whose `edits` each have `path`, `old` and `new`")
        })?;
        if document.has_edits() && document.has_proposal() {
            return Err(
                malformed("there are both edits and a proposal".to_owned()).hint("keep only one")
            );
        }
        let words = around.into_iter().filter(|(_, line)| !line.trim().is_empty());
        document.unread_lines = words.map(|(number, _)| number).collect();
        Ok(Some(document))
    }

    pub(crate) fn has_edits(&self) -> bool {
        !self.edits.is_empty() || !self.delete_files.is_empty()
    }

    pub(crate) fn has_proposal(&self) -> bool {
        !self.proposal.trim().is_empty()
    }
}

impl Edit {
    /// The text of a file after this edit.
    ///
    /// # Errors
    /// [`Misfit`].
    pub(crate) fn apply(&self, file: &str) -> Result<String, Misfit> {
        let [old, new] = [&self.old, &self.new].map(|text| text.replace("\r\n", "\n"));
        if old.is_empty() {
            return Ok(if new.is_empty() || new.ends_with('\n') { new } else { new + "\n" });
        }
        if old == new {
            return Err(Misfit::Unchanged);
        }
        match find_places(file, &old).as_slice() {
            // Whole lines may be quoted at another indentation.
            [] => FileDiff::replacing(&old, &new).apply(file).map_err(|error| match error {
                EditError::Ambiguous(_) => Misfit::Ambiguous("at another indentation".to_owned()),
                EditError::Unclear(_) | EditError::DoesNotFit(_) => Misfit::Absent,
            }),
            [place] => {
                let found = file.get(place.clone()).unwrap_or_default();
                let mut edited = file.to_owned();
                edited.replace_range(place.clone(), &renumber_placeholders(&new, &old, found));
                Ok(edited)
            }
            places => {
                let line_of = |place: &Range<usize>| {
                    let before = file.get(..place.start).unwrap_or_default();
                    format!("line {}", before.matches('\n').count() + 1)
                };
                Err(Misfit::Ambiguous(places.iter().map(line_of).collect::<Vec<_>>().join(", ")))
            }
        }
    }

    /// For the first line of `old` that the file lacks, the most similar line that it has.
    pub(crate) fn nearest_line<'f>(&self, file: &'f str) -> Option<&'f str> {
        let lines: Vec<&str> = file.lines().map(str::trim).collect();
        let missing = self.old.lines().map(str::trim).find(|line| !lines.contains(line))?;
        let nearest = similar::get_close_matches(missing, &lines, 1, 0.6).pop()?;
        file.lines().find(|line| line.trim() == nearest)
    }
}

/// The first places of `old` in a file, also overlapping ones. None splits a word or a number, so
/// `replicas: 1` is not found in `replicas: 10`.
fn find_places(file: &str, old: &str) -> Vec<Range<usize>> {
    // The numbers of placeholders depend on what else a model was shown.
    let pattern = Regex::new(PLACEHOLDER).and_then(|placeholder| {
        Regex::new(&placeholder.split(old).map(regex::escape).collect::<Vec<_>>().join(PLACEHOLDER))
    });
    let Ok(pattern) = pattern else { return Vec::new() };
    let splits_word = |at: usize| {
        let (before, after) = file.split_at(at);
        before.ends_with(char::is_alphanumeric) && after.starts_with(char::is_alphanumeric)
    };
    let (mut places, mut start) = (Vec::new(), 0);
    while places.len() < MAX_PLACES
        && let Some(found) = pattern.find_at(file, start)
    {
        if !splits_word(found.start()) && !splits_word(found.end()) {
            places.push(found.range());
        }
        start = file.ceil_char_boundary(found.start() + 1);
    }
    places
}

/// Gives the placeholders in `new` the numbers that those of `old` have in the text that was `found`.
fn renumber_placeholders(new: &str, old: &str, found: &str) -> String {
    let Ok(placeholder) = Regex::new(PLACEHOLDER) else { return new.to_owned() };
    let pairs = placeholder.find_iter(old).zip(placeholder.find_iter(found));
    let numbers: BTreeMap<&str, &str> =
        pairs.map(|(written, shown)| (written.as_str(), shown.as_str())).collect();
    let renumbered = placeholder.replace_all(new, |captures: &regex::Captures<'_>| {
        let written = captures.get(0).map_or("", |whole| whole.as_str());
        numbers.get(written).copied().unwrap_or(written).to_owned()
    });
    renumbered.into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str =
        "spec:\n  replicas: 10\n  key: <hidden 1>\n  ports:\n  - 80\n  - 80\n  - 80\n";

    fn edit(old: &str, new: &str) -> Edit {
        Edit { path: String::new(), old: old.to_owned(), new: new.to_owned() }
    }

    #[test]
    fn an_edit_fits_exactly_once() {
        assert_eq!(edit("10", "3").apply(FILE), Ok(FILE.replace("10", "3")));
        assert_eq!(edit("replicas: 1", "replicas: 3").apply(FILE), Err(Misfit::Absent));
        assert_eq!(edit("replicas: 1", "").nearest_line(FILE), Some("  replicas: 10"));
        let overlapping = Misfit::Ambiguous("line 5, line 6".to_owned());
        assert_eq!(edit("  - 80\n  - 80\n", "").apply(FILE), Err(overlapping));
        assert_eq!(edit("spec", "spec").apply(FILE), Err(Misfit::Unchanged));
    }

    #[test]
    fn whole_lines_may_have_another_indentation_or_line_ending() {
        let edited =
            edit("    replicas: 10\r\n", "    replicas: 3\r\n    paused: true\r\n").apply(FILE);
        assert_eq!(edited, Ok(FILE.replace("10", "3\n  paused: true")));
    }

    #[test]
    fn a_placeholder_matches_only_a_placeholder_whatever_its_number() {
        let edited = edit("10\n  key: <hidden 7>", "3\n  key: <hidden 7>").apply(FILE);
        assert_eq!(edited, Ok(FILE.replace("10", "3")));
        assert_eq!(edit("replicas: <hidden 1>", "").apply(FILE), Err(Misfit::Absent));
    }

    #[test]
    fn a_document_is_found_alone_or_in_its_fence() {
        let json = r#"{"edits": [{"path": "a", "new": "```\n"}]}"#;
        assert!(EditDocument::find(json).unwrap().unwrap().has_edits());
        let fenced = EditDocument::find(&format!("Here:\n\n```json\n{json}\n```\nDone.\n"));
        assert_eq!(fenced.unwrap().unwrap().unread_lines, [1, 6]);
        assert!(EditDocument::find(r#"{"apiVersion": "v1", "edits": 1}"#).unwrap().is_none());
        for malformed in [r#"{"edits": [{"path": "a", "old": "b"}]}"#, r#"{"edits": [{"#] {
            assert!(EditDocument::find(malformed).is_err(), "{malformed}");
        }
    }
}
