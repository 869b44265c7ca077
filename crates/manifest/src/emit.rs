//! Writes YAML that YAML 1.1 and 1.2 read as the same value.

use countersign_core::document::canonical::format_float;
use serde_json::{Map, Value};

use crate::scalar::{PlainScalar, parse_plain};

/// The layout of block style. Widths are in columns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Indent {
    /// From a key to its nested keys.
    pub map: usize,
    /// From a key to the dashes of its list. 0 aligns them with the key.
    pub list: usize,
    /// From a dash to the item's content.
    pub item: usize,
    /// A list of scalars that is no wider than this stays on the line of its key.
    pub inline_list: usize,
    /// In a block map, these keys come before the others, which are sorted.
    pub leading_keys: &'static [&'static str],
}

impl Default for Indent {
    fn default() -> Self {
        Self { map: 2, list: 2, item: 2, inline_list: 0, leading_keys: &[] }
    }
}

/// Renders a document in block style, with a final newline. Plans leave out the texts that this gives, so
/// its output is part of their format.
pub fn document(value: &Value) -> String {
    document_with_indent(value, Indent::default())
}

/// Like [`document`], with the given indentation.
pub fn document_with_indent(value: &Value, indent: Indent) -> String {
    let mut out = String::new();
    if has_entries(value) {
        write_collection(value, 0, indent, &mut out);
    } else {
        write_flow_line(value, &mut out);
    }
    out
}

/// Whether a value is a map or list that is not empty.
fn has_entries(value: &Value) -> bool {
    value.as_object().is_some_and(|map| !map.is_empty())
        || value.as_array().is_some_and(|list| !list.is_empty())
}

fn is_short_list(value: &Value, width: usize) -> bool {
    let is_plain =
        |item: &Value| !has_entries(item) && !item.as_str().is_some_and(|text| text.contains('\n'));
    value.as_array().is_some_and(|items| items.len() < width && items.iter().all(is_plain))
        && flow(value).len() <= width
}

fn write_flow_line(value: &Value, out: &mut String) {
    out.push_str(&flow(value));
    out.push('\n');
}

/// Renders a member of a block map at `column`, from its key to its final newline.
pub fn member(name: &str, value: &Value, column: usize, indent: Indent) -> String {
    let mut out = String::new();
    write_block_key(name, column, &mut out);
    write_after_colon(value, column, indent, &mut out);
    out
}

/// Renders an item of a block list at `column`, from its dash to its final newline.
pub fn item(value: &Value, column: usize, indent: Indent) -> String {
    let mut out = String::from("-");
    write_after_dash(value, column, indent, &mut out);
    out
}

/// The maximum length of an implicit key, in characters (YAML 1.2.2, 7.4.2).
const MAX_IMPLICIT_KEY: usize = 1024;

/// Writes a key and its colon. A long key uses the explicit `? key` form.
fn write_block_key(name: &str, column: usize, out: &mut String) {
    let name = scalar_text(name, false);
    if name.chars().count() <= MAX_IMPLICIT_KEY {
        out.push_str(&name);
    } else {
        out.push_str("? ");
        out.push_str(&name);
        out.push('\n');
        pad(column, out);
    }
    out.push(':');
}

/// Adds the colon to a flow map key. A long key uses the explicit `? key` form.
pub fn flow_key(name: &str) -> String {
    match name.chars().count() <= MAX_IMPLICIT_KEY {
        true => format!("{name}:"),
        false => format!("? {name} :"),
    }
}

/// Writes a block map or list with its keys or dashes at `column`.
pub fn write_collection(value: &Value, column: usize, indent: Indent, out: &mut String) {
    write_entries(value, column, column, indent, out);
}

/// Like [`write_collection`], with only `first` spaces before the first entry.
fn write_entries(value: &Value, first: usize, column: usize, indent: Indent, out: &mut String) {
    let mut members = Vec::from_iter(value.as_object().into_iter().flat_map(sorted_members));
    members.sort_by_key(|(name, _)| !indent.leading_keys.contains(&name.as_str()));
    for (at, (name, value)) in members.into_iter().enumerate() {
        pad(if at == 0 { first } else { column }, out);
        write_block_key(name, column, out);
        write_after_colon(value, column, indent, out);
    }
    for (at, value) in value.as_array().into_iter().flatten().enumerate() {
        pad(if at == 0 { first } else { column }, out);
        out.push('-');
        write_after_dash(value, column, indent, out);
    }
}

/// Writes the value for a key at `column`, including the final newline.
pub fn write_after_colon(value: &Value, column: usize, indent: Indent, out: &mut String) {
    if has_entries(value) && !is_short_list(value, indent.inline_list) {
        out.push('\n');
        let step = if value.is_object() { indent.map } else { indent.list };
        return write_collection(value, column + step, indent, out);
    }
    out.push(' ');
    match value.as_str() {
        Some(text) => write_string(text, column, indent.map, out),
        None => write_flow_line(value, out),
    }
}

/// Writes the value for a dash at `column`, including the final newline.
pub fn write_after_dash(value: &Value, column: usize, indent: Indent, out: &mut String) {
    pad(indent.item - 1, out);
    match value.as_str() {
        Some(text) => write_string(text, column, indent.item, out),
        // The first entry shares a line with the dash.
        None if has_entries(value) => write_entries(value, 0, column + indent.item, indent, out),
        None => write_flow_line(value, out),
    }
}

/// Renders a value on one line in flow style.
pub fn flow(value: &Value) -> String {
    match value {
        Value::Null => "null".to_owned(),
        Value::Bool(value) => value.to_string(),
        Value::Number(number) => number_text(number),
        Value::String(text) => scalar_text(text, true),
        Value::Array(list) => {
            format!("[{}]", list.iter().map(flow).collect::<Vec<_>>().join(", "))
        }
        Value::Object(map) => {
            let member = |(name, value): (&String, &Value)| {
                format!("{} {}", flow_key(&scalar_text(name, true)), flow(value))
            };
            format!("{{{}}}", sorted_members(map).map(member).collect::<Vec<_>>().join(", "))
        }
    }
}

/// Double-quotes a string, escaping it so that it fits on one printable line.
pub fn double_quoted(text: &str) -> String {
    let mut out = String::from("\"");
    for c in text.chars() {
        match c {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\t' => out.push_str("\\t"),
            '\r' => out.push_str("\\r"),
            c if is_printable(c) => out.push(c),
            c if u32::from(c) <= 0xffff => out.push_str(&format!("\\u{:04x}", u32::from(c))),
            c => out.push_str(&format!("\\U{:08x}", u32::from(c))),
        }
    }
    out.push('"');
    out
}

/// Renders a string on one line: plain if that is safe, otherwise double-quoted.
pub fn scalar_text(text: &str, in_flow: bool) -> String {
    if is_safe_plain(text, in_flow) { text.to_owned() } else { double_quoted(text) }
}

/// Whether YAML 1.1 and 1.2 both parse `text`, unquoted, as exactly that string.
pub fn is_safe_plain(text: &str, in_flow: bool) -> bool {
    let first = |c: char| {
        c.is_ascii_alphanumeric()
            || matches!(c, '/' | '.' | '_' | '<' | '(' | '$')
            || (!c.is_ascii() && is_printable(c) && !('\u{2018}'..='\u{201f}').contains(&c))
    };
    // A command-line option, such as `--port=80` or `-c`.
    let option = text.strip_prefix("--").or_else(|| text.strip_prefix('-'));
    let option = option.is_some_and(|name| name.starts_with(|c: char| c.is_ascii_alphabetic()));
    parse_plain(text) == PlainScalar::Value(text.into())
        && (!may_be_number(text) || is_quantity(text))
        && !is_reserved_word(text)
        && (text.starts_with(first) || option)
        && !text.contains(": ")
        && !text.contains(" #")
        && !text.ends_with([':', ' '])
        && text.chars().all(is_plain_char)
        && !(in_flow && text.contains([',', '[', ']', '{', '}', ':', '?', '"', '\'']))
        && !text.starts_with("...")
}

/// Whether an existing plain scalar can be set to `text` without adding quotes. Punctuation in its
/// current source, `old`, is allowed because the file's parsers already accept it.
pub fn can_stay_plain(text: &str, old: &str, in_flow: bool) -> bool {
    let mut letters = text.chars();
    let first = letters.next().is_some_and(|c| !",[]{}#&*!|>'\"%@` ".contains(c));
    let second = letters.next().is_some_and(|c| c != ' ');
    let known = |c: char| !matches!(c, ':' | '?' | '"' | '\'') || old.contains(c);
    parse_plain(text) == PlainScalar::Value(text.into())
        && !is_reserved_word(text)
        && first
        && (second || !text.starts_with(['-', '?', ':']))
        && !text.starts_with("---")
        && !text.starts_with("...")
        && !text.contains(": ")
        && !text.contains(" #")
        && !text.ends_with([':', ' '])
        && text.chars().all(|c| is_plain_char(c) && (!in_flow || known(c)))
        && !(in_flow && text.contains([',', '[', ']', '{', '}']))
}

fn is_reserved_word(text: &str) -> bool {
    RESERVED_WORDS.iter().any(|word| text.eq_ignore_ascii_case(word))
}

/// Words that some parsers read as non-strings, in at least one capitalization.
const RESERVED_WORDS: [&str; 12] =
    ["null", "true", "false", "yes", "no", "on", "off", "y", "n", "inf", "infinity", "nan"];

/// Whether a string starts like a number, time or date. Parsers disagree on these, so they are
/// quoted.
fn may_be_number(text: &str) -> bool {
    let rest = text.trim_start_matches(['-', '+', '.', '_']);
    rest.starts_with(|c: char| c.is_ascii_digit()) || text.starts_with("._")
}

/// Whether a string is a number with a unit, such as `100m`, `1.5Gi`, `50%` or `30s`. These are
/// common in manifests, and no parser reads them as numbers.
fn is_quantity(text: &str) -> bool {
    const UNITS: [&str; 12] = ["m", "k", "M", "G", "T", "Ki", "Mi", "Gi", "Ti", "%", "s", "h"];
    let digits = |part: &str| !part.is_empty() && part.bytes().all(|c| c.is_ascii_digit());
    let Some(unit) = text.find(|c: char| !c.is_ascii_digit() && c != '.') else { return false };
    let (amount, unit) = text.split_at(unit);
    let (whole, fraction) = amount.split_once('.').unwrap_or((amount, "0"));
    digits(whole) && digits(fraction) && UNITS.contains(&unit)
}

/// Whether a character is safe unquoted. Excludes unusual spaces and zero-width characters.
fn is_plain_char(c: char) -> bool {
    let unseen = matches!(c, '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{2060}');
    is_printable(c) && (c == ' ' || !c.is_whitespace()) && !unseen
}

fn is_printable(c: char) -> bool {
    !c.is_control() && !matches!(c, '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}')
}

fn number_text(number: &serde_json::Number) -> String {
    if number.is_i64() || number.is_u64() {
        return number.to_string();
    }
    let text = format_float(number.as_f64().unwrap_or_default());
    // YAML 1.1 requires a decimal point before an exponent.
    match text.split_once('e') {
        Some((mantissa, exponent)) if !mantissa.contains('.') => format!("{mantissa}.0e{exponent}"),
        Some(_) | None if text.contains('.') => text,
        Some(_) | None => format!("{text}.0"),
    }
}

/// The members sorted by key. `serde_json` maps are only sorted as long as no dependency enables
/// `preserve_order`.
fn sorted_members(map: &Map<String, Value>) -> impl Iterator<Item = (&String, &Value)> {
    let mut members: Vec<_> = map.iter().collect();
    members.sort_unstable_by_key(|(name, _)| *name);
    members.into_iter()
}

fn pad(column: usize, out: &mut String) {
    out.extend(std::iter::repeat_n(' ', column));
}

/// Writes a multi-line string as a literal block if possible, and any other string on one line.
/// The block is indented by `indent` from the `column` of its key or dash.
fn write_string(text: &str, column: usize, indent: usize, out: &mut String) {
    let body = text.trim_end_matches('\n');
    if !text.contains('\n') || !fits_literal(text) {
        out.push_str(&scalar_text(text, false));
        out.push('\n');
        return;
    }
    out.push('|');
    if needs_indicator(body) {
        out.push_str(&indent.to_string());
    }
    let ends = text.len() - body.len();
    out.push_str(match ends {
        0 => "-\n",
        1 => "\n",
        _ => "+\n",
    });
    for line in body.split('\n') {
        if !line.is_empty() {
            pad(column + indent, out);
            out.push_str(line);
        }
        out.push('\n');
    }
    out.extend(std::iter::repeat_n('\n', ends.saturating_sub(1)));
}

/// Whether a block scalar can represent a string. It has no escapes, and parsers treat some
/// characters other than `\n` as line breaks.
pub fn fits_literal(text: &str) -> bool {
    let keep = |c: char| c == '\n' || c == '\t' || is_printable(c);
    !text.trim_end_matches('\n').is_empty() && text.chars().all(keep)
}

/// Whether a block scalar needs an indentation indicator because its content starts with
/// whitespace.
pub fn needs_indicator(text: &str) -> bool {
    let mut lines = text.split('\n');
    lines.find(|line| !line.is_empty()).is_some_and(|line| line.starts_with([' ', '\t']))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_long_key_in_a_list_item_is_explicit() {
        let key = "k".repeat(MAX_IMPLICIT_KEY + 1);
        assert_eq!(document(&json!([{key.as_str(): 1}])), format!("- ? {key}\n  : 1\n"));
    }
}
