//! CloudFormation deploys any text, but returns `?` for each character beyond ASCII
//! (cloudformation-coverage-roadmap, issues 814 and 1220).
//!
//! We send such characters as JSON escapes, which come back as they are. In a template that was sent
//! without escapes, a string that may be the remains of the expected one counts as that string,
//! unless the change set says that it changes.

use std::collections::{BTreeMap, BTreeSet};

use countersign_manifest::document::json::{all_strings, map_texts, walk};
use serde_json::{Map, Value};

use crate::client::{ChangeSet, ResourceChange};

/// Stands in for `?` while YAML is parsed. It is a character for private use.
pub(super) const PLACEHOLDER: &str = "\u{f8fd}";

/// JSON text with every character beyond ASCII escaped. They occur only inside of strings.
pub(super) fn escape_json(json: &str) -> String {
    let mut escaped = String::with_capacity(json.len());
    for character in json.chars() {
        if character.is_ascii() {
            escaped.push(character);
            continue;
        }
        for unit in character.encode_utf16(&mut [0; 2]) {
            escaped.push_str(&format!("\\u{unit:04x}"));
        }
    }
    escaped
}

/// What CloudFormation returns for a text.
fn flatten(text: &str) -> String {
    text.chars().map(|character| if character.is_ascii() { character } else { '?' }).collect()
}

/// Puts the `expected` text back if `returned` is what remains of it.
pub(super) fn restore_text(returned: &mut String, expected: &str) {
    if !expected.is_ascii() && *returned == flatten(expected) {
        expected.clone_into(returned);
    }
}

/// Whether a template can have lost characters. One that has any beyond ASCII came back whole.
pub(super) fn may_have_lost_text(template: &Value) -> bool {
    let text = template.to_string();
    text.is_ascii() && text.contains('?')
}

/// Puts back the strings and keys that `expected` has at the same place.
pub(super) fn restore(returned: &mut Value, expected: &Value) {
    match (returned, expected) {
        (Value::String(returned), Value::String(expected)) => restore_text(returned, expected),
        (Value::Array(returned), Value::Array(expected)) => {
            for (returned, expected) in returned.iter_mut().zip(expected) {
                restore(returned, expected);
            }
        }
        (Value::Object(returned), Value::Object(expected)) => {
            restore_keys(returned, expected);
            for (key, returned) in returned {
                restore(returned, expected.get(key).unwrap_or(&Value::Null));
            }
        }
        _ => {}
    }
}

fn restore_keys(returned: &mut Map<String, Value>, expected: &Map<String, Value>) {
    let mut by_remains: BTreeMap<String, Vec<(&String, &Value)>> = BTreeMap::new();
    for (key, value) in expected.iter().filter(|(key, _)| !key.is_ascii()) {
        by_remains.entry(flatten(key)).or_default().push((key, value));
    }
    for (remains, members) in by_remains {
        let Some(value) = returned.get(&remains).filter(|_| !expected.contains_key(&remains))
        else {
            continue;
        };
        // Keys of the same length have become one, and only one of their values is left.
        let is_left =
            |(_, expected): &(&String, &Value)| map_texts(expected, &mut flatten) == *value;
        let restored: Vec<(String, Value)> = match members.as_slice() {
            [(key, _)] => vec![((*key).clone(), value.clone())],
            several if several.iter().any(is_left) => {
                several.iter().map(|(key, value)| ((*key).clone(), (*value).clone())).collect()
            }
            _ => continue,
        };
        returned.remove(&remains);
        returned.extend(restored);
    }
}

/// Restores a deployed template by the one that is to replace it.
pub(super) fn restore_template(deployed: &mut Value, next: &Value, change_set: Option<&ChangeSet>) {
    if !may_have_lost_text(deployed) {
        return;
    }
    let mut unchanged = next.clone();
    for change in change_set.iter().flat_map(|change_set| &change_set.changes) {
        if let Some(resource) = unchanged.pointer_mut(&format!("/Resources/{}", change.logical)) {
            remove_changed_parts(resource, change);
        }
    }
    restore(deployed, &unchanged);
}

/// Restores both sides of a resource in a change set. `declared` is the resource in the new template.
pub(super) fn restore_change(
    before: &mut Value,
    after: &mut Value,
    declared: &Value,
    change: &ResourceChange,
) {
    restore(after, declared);
    let mut unchanged = after.clone();
    remove_changed_parts(&mut unchanged, change);
    restore(before, &unchanged);
}

/// Leaves the parts of a resource that stay as they are. Without details, any of them may change.
fn remove_changed_parts(resource: &mut Value, change: &ResourceChange) {
    if change.details.is_empty() {
        *resource = Value::Null;
    }
    for detail in &change.details {
        let at = match (detail.attribute.as_str(), detail.name.as_str()) {
            ("Tags", _) => "/Properties/Tags".to_owned(),
            ("Properties", name) if !name.is_empty() => format!("/Properties/{name}"),
            ("", _) => String::new(),
            (attribute, _) => format!("/{attribute}"),
        };
        if let Some(part) = resource.pointer_mut(&at) {
            *part = Value::Null;
        }
    }
}

/// Restores a template that macros made of `source`. They move text, so it is found by its content.
///
/// # Errors
/// A text of the source whose remains may still be in the result, which must then not be deployed.
pub(super) fn restore_expanded(mut expanded: Value, source: &Value) -> Result<Value, String> {
    if !may_have_lost_text(&expanded) {
        return Ok(expanded);
    }
    restore(&mut expanded, source);
    let written = texts(source);
    let mut by_remains: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for text in written.iter().filter(|text| !text.is_ascii()) {
        by_remains.entry(flatten(text)).or_default().push(text);
    }
    let expanded =
        map_texts(&expanded, &mut |text| match by_remains.get(text).map(Vec::as_slice) {
            Some([only]) if !written.contains(text) => (*only).to_owned(),
            Some(_) | None => text.to_owned(),
        });
    for text in texts(&expanded) {
        let is_new = !written.contains(text);
        let lost = by_remains.iter().find(|(remains, _)| {
            text == remains.as_str() || (is_new && text.contains(remains.as_str()))
        });
        if let Some(original) = lost.and_then(|(_, originals)| originals.first()) {
            return Err((*original).to_owned());
        }
    }
    Ok(expanded)
}

/// All strings and keys.
fn texts(value: &Value) -> BTreeSet<&str> {
    let names = walk(value).filter_map(Value::as_object).flat_map(|members| members.keys());
    names.map(String::as_str).chain(all_strings(value)).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::preview::deployed::parse_template;

    #[test]
    fn escaped_json_is_ascii_and_reads_back_as_it_was() {
        let template = json!({"Größe": ["a – b", "🚨", "\\ü?"]});
        let sent = escape_json(&template.to_string());
        assert!(sent.is_ascii(), "{sent}");
        assert_eq!(parse_template(&sent).unwrap(), template);
    }

    #[test]
    fn yaml_whose_values_begin_with_a_lost_character_is_read() {
        let returned = flatten("Description: ✓ done\nList:\n- ✓ one\n- é\n名前: a\n住所: b\n");
        let mut template = parse_template(&returned).unwrap();
        let expected =
            json!({"Description": "✓ done", "List": ["✓ one", "é"], "名前": "a", "住所": "b"});
        restore(&mut template, &expected);
        assert_eq!(template, expected);
    }

    #[test]
    fn only_the_remains_of_the_expected_text_are_restored() {
        let mut returned = json!(["a ? b", "a ? c", "a ?? b", "a - b", "a ? b"]);
        restore(&mut returned, &json!(["a – b", "a – b", "a – b", "a – b", "a - b"]));
        assert_eq!(returned, json!(["a – b", "a ? c", "a ?? b", "a - b", "a ? b"]));
    }

    #[test]
    fn a_macro_never_turns_text_into_question_marks() {
        let source = json!({"Function": {"Description": "Größe", "Url": "/a?b"}});
        let moved = json!({"Lambda": {"Text": "Gr??e", "Url": "/a?b"}});
        assert_eq!(
            restore_expanded(moved, &source).unwrap(),
            json!({"Lambda": {"Text": "Größe", "Url": "/a?b"}})
        );
        let joined = json!({"Lambda": {"Text": "of Gr??e"}});
        assert_eq!(restore_expanded(joined, &source).unwrap_err(), "Größe");
        assert!(restore_expanded(json!({"c": "??"}), &json!({"a": "名前", "b": "住所"})).is_err());
    }
}
