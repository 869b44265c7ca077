//! Parses JSON and YAML inside strings, but only where the parsed values hide no difference.

use std::collections::BTreeMap;

use countersign_core::document::canonical;
use countersign_manifest::document::json::walk;
use countersign_manifest::{Limits, read};
use serde_json::Value;

/// The notation of a document in a string.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Format {
    Json,
    Yaml,
}

/// The map or list in a string. Duplicate keys and inexact numbers make it plain text.
pub fn json_in(text: &str) -> Option<Value> {
    if !text.trim_start().starts_with(['{', '[']) {
        return None;
    }
    canonical::parse_strict(text.as_bytes()).ok().filter(|value| !has_inexact_number(value))
}

/// Whether two different numbers could have been read as one of these.
fn has_inexact_number(value: &Value) -> bool {
    let mut numbers = walk(value).filter_map(Value::as_number);
    numbers.any(|number| number.is_f64() && number.as_f64().is_none_or(|n| n.abs() > 1e15))
}

/// The documents in both strings; `None` if they are better compared as text.
pub(super) fn parse_both(old: &str, new: &str) -> Option<(Format, Value, Value)> {
    if let Some(before) = json_in(old)
        && let Some(after) = json_in(new)
    {
        return Some((Format::Json, before, after));
    }
    let (before, after) = (yaml_in(old)?, yaml_in(new)?);
    (lost_words(old, &before) == lost_words(new, &after)).then_some((Format::Yaml, before, after))
}

fn yaml_in(text: &str) -> Option<Value> {
    if !text.trim_end().contains('\n') {
        return None;
    }
    let [document] = <[_; 1]>::try_from(read::documents(text, &Limits::default()).ok()?).ok()?;
    let is_plain = !document.aliased && document.overridden.is_empty();
    Some(document.value).filter(|value| is_plain && (value.is_object() || value.is_array()))
}

/// How often each word of a text is missing from its parsed value: comments, tags, or the
/// spelling of `1.10` and `off`.
fn lost_words(text: &str, value: &Value) -> BTreeMap<String, i64> {
    fn count(text: &str, by: i64, words: &mut BTreeMap<String, i64>) {
        let is_syntax = |c: char| c.is_whitespace() || "\"':,[]{}|>-".contains(c);
        for word in text.split(is_syntax).filter(|word| !word.is_empty()) {
            *words.entry(word.to_owned()).or_default() += by;
        }
    }
    fn subtract(value: &Value, words: &mut BTreeMap<String, i64>) {
        match value {
            Value::String(text) => count(text, -1, words),
            Value::Array(items) => items.iter().for_each(|item| subtract(item, words)),
            Value::Object(members) => members.iter().for_each(|(name, member)| {
                count(name, -1, words);
                subtract(member, words);
            }),
            Value::Null | Value::Bool(_) | Value::Number(_) => count(&value.to_string(), -1, words),
        }
    }
    let mut words = BTreeMap::new();
    count(text, 1, &mut words);
    subtract(value, &mut words);
    words.retain(|_, count| *count != 0);
    words
}
