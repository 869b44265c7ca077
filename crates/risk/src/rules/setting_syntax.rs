//! Reads options and configuration files as maps of settings, without knowing their program.

use countersign_manifest::{Limits, read};
use serde_json::{Map, Value};

use super::pattern::items;

/// A longer text is data, such as a dashboard.
const MAX_FILE_BYTES: usize = 64 << 10;

/// The name of the words of a command line that are no options.
const ARGUMENTS: &str = "arguments";

/// Parses `--name=value`, `--name value`, `--name`, `-Dname=value` and `-c name=value`, in a list or
/// in one line. Unless `is_command`, the value must begin with an option.
pub(super) fn parse_options(value: &Value, is_command: bool) -> Option<Value> {
    let texts: Vec<&str> = items(value).iter().map(Value::as_str).collect::<Option<_>>()?;
    if !is_command && !texts.first().is_some_and(|text| is_option(text) && !text.contains('\n')) {
        return None;
    }
    let mut words = texts.into_iter().flat_map(split_words).peekable();
    let mut settings = Map::new();
    while let Some(word) = words.next() {
        let (name, value) = match word.split_once('=') {
            _ if !is_option(word) => (ARGUMENTS, word),
            Some((name, value)) => (name.strip_prefix("-D").unwrap_or(name), value),
            None => {
                let value = words.next_if(|next| !is_option(next)).unwrap_or("true");
                value.split_once('=').filter(|_| word.len() == 2).unwrap_or((word, value))
            }
        };
        insert(&mut settings, name, value);
    }
    Some(Value::Object(settings))
}

fn is_option(word: &str) -> bool {
    let name = word.strip_prefix("--").or_else(|| word.strip_prefix('-'));
    name.is_some_and(|name| name.starts_with(|c: char| c.is_ascii_alphabetic()))
}

/// An argument is one word, unless it has options of its own, as the script of a shell does.
fn split_words(argument: &str) -> Vec<&str> {
    if argument.contains(" -") { argument.split_whitespace().collect() } else { vec![argument] }
}

/// Parses YAML and JSON, and otherwise lines such as `name = value` or `name value;`.
pub(super) fn parse_file(value: &Value) -> Option<Value> {
    let text = value.as_str().filter(|text| text.len() <= MAX_FILE_BYTES)?;
    if !text.contains('\n') && !text.starts_with("{\"") {
        return None;
    }
    let documents = read::documents(text, &Limits::default()).unwrap_or_default();
    let document = documents.into_iter().next().map(|document| document.value);
    match document.filter(|document| document.is_object() || document.is_array()) {
        // A Grafana dashboard has filters and addresses that decide nothing.
        Some(document) => document.get("panels").is_none().then_some(document),
        None => Some(parse_lines(text)),
    }
}

fn parse_lines(text: &str) -> Value {
    let (mut settings, mut section) = (Map::new(), String::new());
    for line in text.lines().map(str::trim) {
        if let Some(name) = line.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
            section = format!("{}.", name.trim_matches(['[', ']']));
        } else if line.starts_with(|c: char| c.is_ascii_alphabetic()) {
            let (name, rest) = line.split_once(['=', ':', ' ', '\t']).unwrap_or((line, "true"));
            let value = rest.split(" #").next().unwrap_or_default();
            let value =
                value.trim_start_matches(['=', ' ', '\t']).trim_end_matches([';', '{', ' ']);
            insert(&mut settings, &format!("{section}{name}"), value);
        }
    }
    Value::Object(settings)
}

/// A name that is repeated has a list of values.
fn insert(settings: &mut Map<String, Value>, name: &str, value: &str) {
    let value = Value::from(value.trim_matches(['"', '\'']));
    match settings.get_mut(name) {
        Some(Value::Array(values)) => values.push(value),
        Some(first) => *first = Value::Array(vec![first.take(), value]),
        None => _ = settings.insert(name.to_owned(), value),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn every_spelling_of_an_option_gives_its_name_and_value() {
        let line = json!(["serve", "--a=1", "--a=2", "--b", "x", "--c", "-Dd.e=f", "-c", "g=3"]);
        let wanted = json!({
            "arguments": "serve", "--a": ["1", "2"], "--b": "x", "--c": "true", "d.e": "f", "g": "3",
        });
        assert_eq!(parse_options(&line, true), Some(wanted));
        assert_eq!(parse_options(&json!("-1"), false), None);
    }

    #[test]
    fn lines_are_read_with_their_section() {
        let file = json!("# note\nappendonly yes\n[auth]\nenabled = \"false\" # off\nlisten 80;\n");
        let wanted = json!({"appendonly": "yes", "auth.enabled": "false", "auth.listen": "80"});
        assert_eq!(parse_file(&file), Some(wanted));
    }
}
