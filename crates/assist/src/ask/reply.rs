//! The schema that a model's reply must fit, and what a reply comes to.

use std::collections::BTreeSet;

use countersign_change::proposal::fenced_block::Blocks;
use countersign_core::document::exit_code::Code;
use countersign_manifest::{Limits, read};
use countersign_project::workflow_error::WorkflowError;
use serde_json::Value;

use crate::exact_edits::EditDocument;

/// Maximum number of ids read from one reply.
const MAX_IDS: usize = 200;
/// A reply without a fence is a change if it has one of these.
const MARKS_OF_CHANGE: [&str; 3] = ["apiVersion", "\n+++ ", "<<<<<<< SEARCH"];

const TEXT: &str = r#"{"type":"string"}"#;

/// The ways in which the targets of a question can be changed.
#[derive(Clone, Copy)]
pub(super) struct ChangeForms {
    pub(super) edits: bool,
    pub(super) proposal: bool,
}

impl ChangeForms {
    /// The JSON Schema of an [`EditDocument`] with these forms. It is a text, because a model writes
    /// the members in the order of the schema, and must choose the file before the text.
    pub(super) fn schema(self) -> String {
        let texts = list_schema(TEXT);
        let edits = list_schema(&object_schema(&[("path", TEXT), ("old", TEXT), ("new", TEXT)]));
        let mut members = vec![("summary", TEXT)];
        if self.edits {
            members.extend([("edits", edits.as_str()), ("delete_files", &texts)]);
        }
        if self.proposal {
            members.push(("proposal", TEXT));
        }
        members.push(("need", &texts));
        object_schema(&members)
    }
}

fn list_schema(items: &str) -> String {
    format!(r#"{{"type":"array","items":{items}}}"#)
}

/// The strict modes of providers demand that all members are required, and no others allowed.
fn object_schema(members: &[(&str, &str)]) -> String {
    let names: Vec<String> = members.iter().map(|(name, _)| format!("\"{name}\"")).collect();
    let properties: Vec<String> =
        members.iter().map(|(name, schema)| format!("\"{name}\":{schema}")).collect();
    format!(
        r#"{{"type":"object","properties":{{{}}},"required":[{}],"additionalProperties":false}}"#,
        properties.join(","),
        names.join(",")
    )
}

/// What a model has replied.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Reply {
    /// It asks for the evidence with these ids.
    Need(BTreeSet<String>),
    /// An explanation, or the reason why nothing needs to change.
    Words(String),
    /// Something to plan, with the words around it.
    Change(String),
}

impl Reply {
    /// Reads the reply to a question.
    pub(super) fn to_question(text: &str) -> Self {
        wanted_ids(text).map_or_else(|| Self::Words(text.trim_start().to_owned()), Self::Need)
    }

    /// Reads the reply to a request for a change. A model that is not held to the schema may also
    /// give a diff or a Proposal.
    ///
    /// # Errors
    /// It is malformed, or only talks about a change.
    pub(super) fn to_change_request(text: &str) -> Result<Self, WorkflowError> {
        if let Some(document) = EditDocument::find(text)? {
            // The review shows the summary of edits.
            return Ok(if document.has_edits() {
                Self::Change(String::new())
            } else if document.has_proposal() {
                Self::Change(document.summary)
            } else if document.need.is_empty() {
                Self::Words(document.summary)
            } else {
                Self::Need(document.need.into_iter().take(MAX_IDS).collect())
            });
        }
        if let Some(ids) = wanted_ids(text) {
            return Ok(Self::Need(ids));
        }
        let found = Blocks::parse(text);
        if !found.blocks.is_empty() {
            let words: String = found.around.iter().map(|(_, line)| *line).collect();
            return Ok(Self::Change(words.trim().to_owned()));
        }
        if text.starts_with("kubectl ") || MARKS_OF_CHANGE.iter().any(|mark| text.contains(mark)) {
            return Ok(Self::Change(String::new()));
        }
        let start: String = text.trim().chars().take(300).collect();
        Err(WorkflowError::new(Code::Error, "the answer has only words, and not the JSON object")
            .because(format!("it says (untrusted): {start}")))
    }
}

/// The ids in a `Wanted` document, which is the whole text or in a fence.
fn wanted_ids(text: &str) -> Option<BTreeSet<String>> {
    let blocks = Blocks::parse(text).blocks;
    let fenced = blocks.iter().map(|block| block.document_text());
    fenced.chain([text.to_owned()]).find_map(|text| {
        let limits = Limits { max_bytes: 64 << 10, ..Limits::default() };
        let documents = read::parse_strict(&text, &limits).into_result().ok()?;
        let document = documents.into_iter().next()?.value;
        let is_wanted = document.get("kind").and_then(Value::as_str) == Some("Wanted");
        let ids = document.get("ids").and_then(Value::as_array).filter(|_| is_wanted)?;
        let ids: BTreeSet<String> =
            ids.iter().take(MAX_IDS).filter_map(|id| id.as_str().map(str::to_owned)).collect();
        (!ids.is_empty()).then_some(ids)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_read_from_a_wanted_document_alone() {
        let both = Reply::Need(["event/a".to_owned(), "log/b".to_owned()].into());
        assert_eq!(
            Reply::to_question("More.\n\n```yaml\nkind: Wanted\nids:\n- log/b\n- event/a\n```\n"),
            both
        );
        assert_eq!(Reply::to_question("kind: Wanted\nids: [event/a, log/b]\n"), both);
        assert_eq!(wanted_ids("The kind: Wanted is not needed."), None);
        assert_eq!(wanted_ids("```yaml\nkind: Proposal\nids: [a]\n```"), None);
    }

    #[test]
    fn the_schema_has_exactly_the_members_of_the_document() {
        let schema = ChangeForms { edits: true, proposal: true }.schema();
        let schema: Value = serde_json::from_str(&schema).unwrap();
        let document = serde_json::to_value(EditDocument::default()).unwrap();
        let names = |value: &Value| value.as_object().unwrap().keys().cloned().collect::<Vec<_>>();
        assert_eq!(names(&schema["properties"]), names(&document));
    }
}
