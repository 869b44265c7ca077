//! Adds a line number and a "did you mean" suggestion to TOML errors.

use countersign_core::document::merge_conflict;

use super::ConfigError;

pub(super) fn from_toml_error(text: &str, error: &toml::de::Error) -> ConfigError {
    if let Some(line) = merge_conflict::find_line(text.as_bytes()) {
        let message = format!("{}; {}", merge_conflict::MESSAGE, merge_conflict::HINT);
        return ConfigError::Read { line, nearest: String::new(), message };
    }
    let at = error.span().map_or(0, |span| span.start);
    let message = error.message().to_owned();
    let at = find_error_offset(text, at, &message);
    let line = text.bytes().take(at).filter(|c| *c == b'\n').count() + 1;
    // A suggestion is more useful than the list of all known keys.
    let nearest = suggest_key(&message);
    let message = if nearest.is_empty() {
        message
    } else {
        message.split(", expected").next().unwrap_or_default().to_owned()
    };
    ConfigError::Read { line, nearest, message }
}

/// The offset of the key or value that the message quotes. serde buffers a target's table until it
/// knows the kind, so its errors point only at the table.
fn find_error_offset(text: &str, at: usize, message: &str) -> usize {
    let table = text.get(at..).unwrap_or_default();
    if !table.starts_with('[') {
        return at;
    }
    let key = message.strip_prefix("unknown field `").and_then(|rest| rest.split('`').next());
    let value = message.strip_prefix('"').and_then(|rest| rest.split('"').next());
    let mut offset = at;
    for (number, line) in table.split_inclusive('\n').enumerate() {
        let start = line.trim_start();
        if number > 0 && start.starts_with('[') {
            break;
        }
        let (name, rest) = start.split_once('=').unwrap_or_default();
        let named = key.is_some_and(|key| name.trim().trim_matches('"') == key);
        let held = value.is_some_and(|value| rest.contains(&format!("\"{value}\"")));
        if named || held {
            return offset;
        }
        offset += line.len();
    }
    at
}

/// The known key nearest to an unknown one, read from serde's message about it.
fn suggest_key(message: &str) -> String {
    let mut quoted = message.split('`').skip(1).step_by(2);
    if !message.starts_with("unknown") {
        return String::new();
    }
    let unknown = quoted.next().unwrap_or_default();
    let scored = quoted.map(|known| (strsim::jaro_winkler(unknown, known), known));
    let best = scored.max_by(|a, b| a.0.total_cmp(&b.0));
    best.filter(|(score, _)| *score > 0.7).map(|(_, known)| known.to_owned()).unwrap_or_default()
}
