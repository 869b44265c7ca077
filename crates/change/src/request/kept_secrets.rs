//! Finds the Secrets in the text of a file, so that they can be left out of its diff.

use std::ops::Range;

use countersign_manifest::{Limits, read};

use super::source_secrets::is_secret_as_a_whole;

const SEPARATOR: &str = "---\n";
const KIND_LINE: &str = "kind: Secret";
const PLACEHOLDER: &str = "(hidden part, unchanged)\n";

/// The documents that have a Secret. In a file of values, which is no object, the keys at the top level.
pub(super) fn secret_documents(text: &str) -> Vec<Range<usize>> {
    let has_objects =
        text.lines().any(|line| line.trim_start_matches(['"', '\'']).starts_with("kind"));
    let (mut parts, mut start, mut end) = (Vec::new(), 0, 0);
    let mut follows_separator = false;
    for line in text.split_inclusive('\n') {
        let is_key = !has_objects && line.starts_with(|c: char| c.is_ascii_alphanumeric());
        if (is_key || follows_separator || line == SEPARATOR) && end > start {
            parts.push(start..end);
            start = end;
        }
        follows_separator = line == SEPARATOR;
        end += line.len();
    }
    parts.push(start..end);
    parts.retain(|part| text.get(part.clone()).is_some_and(is_secret_as_a_whole));
    parts
}

/// An item of a list whose end is not known yet.
struct OpenItem {
    dash_column: usize,
    start: usize,
    is_secret: bool,
}

/// The items of lists that are Secrets, as in the `extraObjects` of a chart.
pub(super) fn secret_items(text: &str) -> Vec<Range<usize>> {
    // Most files have none, and need not be parsed.
    if !text.contains(KIND_LINE) {
        return Vec::new();
    }
    // Only in YAML does the indentation tell where an item ends, and another item may inherit a kind.
    if text.contains("<<") || read::documents(text, &Limits::default()).is_err() {
        return Vec::new();
    }
    let mut open: Vec<OpenItem> = Vec::new();
    let (mut items, mut end) = (Vec::new(), 0);
    for line in text.split_inclusive('\n').chain([SEPARATOR]) {
        let content = line.trim_start_matches(' ');
        let column = line.len() - content.len();
        if !content.trim().is_empty() && !content.starts_with('#') {
            while let Some(item) = open.pop_if(|item| item.dash_column >= column) {
                items.extend(item.is_secret.then_some(item.start..end));
            }
            let behind_dash = content.strip_prefix("- ");
            if behind_dash.is_some() && !open.last().is_some_and(|item| item.is_secret) {
                open.push(OpenItem { dash_column: column, start: end, is_secret: false });
            }
            if let Some(item) = open.last_mut() {
                let is_own_key =
                    column == item.dash_column + if behind_dash.is_some() { 0 } else { 2 };
                item.is_secret |=
                    is_own_key && behind_dash.unwrap_or(content).trim_end() == KIND_LINE;
            }
        }
        end += line.len();
    }
    items.retain(|item| text.get(item.clone()).is_some_and(is_secret_as_a_whole));
    items.sort_by_key(|item| item.start);
    items.dedup_by(|inner, outer| inner.start < outer.end);
    items
}

/// Puts a placeholder in the place of each part. A list stays a list.
pub(super) fn hide(text: &str, parts: &[Range<usize>]) -> String {
    let (mut shown, mut start) = (String::new(), 0);
    for part in parts {
        shown.extend(text.get(start..part.start));
        let hidden = text.get(part.clone()).unwrap_or_default();
        if let Some((indentation, _)) = hidden.split_once("- ")
            && indentation.bytes().all(|byte| byte == b' ')
        {
            shown.extend([indentation, "- "]);
        }
        shown.push_str(PLACEHOLDER);
        start = part.end;
    }
    shown.extend(text.get(start..));
    shown
}
