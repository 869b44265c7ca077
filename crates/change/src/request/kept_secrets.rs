//! Finds the Secrets in the text of a file, so that they can be left out of its diff.

use std::ops::Range;

use super::source_secrets::is_secret_as_a_whole;

const SEPARATOR: &str = "---\n";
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

/// The items of lists that are Secrets, as in the `extraObjects` of a chart.
pub(super) fn secret_items(text: &str) -> Vec<Range<usize>> {
    // The items around the current line: the column of the dash, the start, and whether it is a Secret.
    let mut open: Vec<(usize, usize, bool)> = Vec::new();
    let (mut items, mut end) = (Vec::new(), 0);
    for line in text.split_inclusive('\n').chain([SEPARATOR]) {
        let content = line.trim_start_matches(' ');
        let column = line.len() - content.len();
        if !content.trim().is_empty() && !content.starts_with('#') {
            while let Some((_, start, is_secret)) = open.pop_if(|(dash, ..)| *dash >= column) {
                items.extend(is_secret.then_some(start..end));
            }
            let in_item = content.strip_prefix("- ");
            let is_inside_secret = open.last().is_some_and(|(.., is_secret)| *is_secret);
            if in_item.is_some() && !is_inside_secret {
                open.push((column, end, false));
            }
            if let Some((dash, _, is_secret)) = open.last_mut() {
                let is_own_key = column == *dash + if in_item.is_some() { 0 } else { 2 };
                *is_secret |= is_own_key && in_item.unwrap_or(content).trim_end() == "kind: Secret";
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
