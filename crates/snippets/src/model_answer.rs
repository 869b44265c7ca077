//! Extracts the other parts of a model's answer: its prose, and a `Wanted` document that requests
//! evidence by id.

use std::collections::BTreeSet;

use countersign_change::proposal::fenced_block::Blocks;
use countersign_manifest::{Limits, read};
use serde_json::Value;

/// Maximum number of ids read from one answer.
const MAX_IDS: usize = 20;

/// The ids that an answer asks for; `None` if it asks for none.
pub fn requested_evidence_ids(answer: &str) -> Option<BTreeSet<String>> {
    document_texts(answer).into_iter().find_map(|text| {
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

/// The values of `--choose` in a model's reply to a question, if it has nothing but those in fences.
pub fn choices_in(reply: &str) -> Vec<String> {
    if Blocks::parse(reply).blocks.iter().any(|block| !block.contents().contains("--choose")) {
        return Vec::new();
    }
    let words: Vec<&str> = reply.split_whitespace().collect();
    let flags =
        words.iter().zip(words.iter().skip(1)).filter(|(flag, _)| flag.ends_with("--choose"));
    let values = flags.map(|(_, value)| value.trim_matches(|c: char| !c.is_alphanumeric()));
    values.map(str::to_owned).collect()
}

/// The prose around an answer's fenced documents; `None` if it has no document.
pub fn extract_prose(answer: &str) -> Option<String> {
    let found = Blocks::parse(answer);
    match found.blocks.is_empty() {
        // The whole answer may be a document, a diff or a command.
        true => ["apiVersion", "\n+++ ", "<<<<<<< SEARCH"]
            .iter()
            .any(|mark| answer.contains(mark))
            .then(String::new)
            .or(answer.starts_with("kubectl ").then(String::new)),
        false => {
            let words: String = found.around.iter().map(|(_, line)| *line).collect();
            Some(words.trim().to_owned())
        }
    }
}

/// Whether a block of an answer has a placeholder, apart from its reasoning.
pub fn writes_placeholder(answer: &str, is_placeholder: fn(&str) -> bool) -> bool {
    document_texts(&countersign_change::proposal::strip_reasoning(answer).unwrap_or_default())
        .iter()
        .any(|text| is_placeholder(text))
}

/// The fenced documents of an answer, or the whole answer if it has no fence.
fn document_texts(answer: &str) -> Vec<String> {
    let blocks = Blocks::parse(answer).blocks;
    if blocks.is_empty() {
        return vec![answer.to_owned()];
    }
    blocks.iter().map(|block| block.document_text()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prose_around_a_document_is_extracted() {
        let around = extract_prose("Because.\n\n```yaml\napiVersion: a\n```\nThat is all.\n");
        assert_eq!(around.as_deref(), Some("Because.\n\nThat is all."));
        assert_eq!(extract_prose("No change is needed."), None);
        assert_eq!(extract_prose("{\"apiVersion\": \"a\"}").as_deref(), Some(""));
    }

    #[test]
    fn ids_are_read_from_a_fenced_document_alone() {
        let ids =
            |text| requested_evidence_ids(text).map(|ids| ids.into_iter().collect::<Vec<_>>());
        let answer =
            "I need more.\n\n```yaml\nkind: Wanted\nids:\n- log/shop/web/web\n- event/a\n```\n";
        let both = Some(vec!["event/a".to_owned(), "log/shop/web/web".to_owned()]);
        assert_eq!(ids(answer), both);
        assert_eq!(ids("kind: Wanted\nids: [event/a, log/shop/web/web]\n"), both);
        assert_eq!(ids("The kind: Wanted is not needed."), None);
        assert_eq!(ids("```yaml\nkind: Proposal\nids: [a]\n```"), None);
    }
}
