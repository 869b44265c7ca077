//! Undoes what chat programs and word processors do to copied YAML and JSON: typographic quotes
//! around values, non-breaking spaces between tokens, and invisible characters. Quoted strings and
//! block scalars are left unchanged.

use std::collections::BTreeMap;

/// Text with typographic substitutions undone.
#[derive(Debug, Default)]
pub(super) struct NormalizedText {
    pub(super) text: String,
    /// A description of each kind of fix, with the 1-based line of its first occurrence.
    pub(super) undone: BTreeMap<&'static str, u32>,
    /// The line of the first value in typographic quotes, if other values use plain quotes. It is
    /// then unclear whether the typographic quotes are part of the value.
    pub(super) mixed: Option<u32>,
}

const QUOTES: &str = "typographic quotes were read as plain ones";
const SPACES: &str = "non-breaking spaces were read as spaces";
const INVISIBLE: &str = "invisible characters were skipped";

/// Whether a character is whitespace or has zero width.
pub(super) fn is_blank(c: char) -> bool {
    c.is_whitespace() || is_invisible(c)
}

/// Whether a character is a plain or typographic quote.
pub(super) fn is_quote(c: char) -> bool {
    matches!(c, '"' | '\'') || is_curly_double_quote(c) || is_curly_single_quote(c)
}

fn is_curly_double_quote(c: char) -> bool {
    matches!(c, '\u{201c}'..='\u{201f}')
}

fn is_curly_single_quote(c: char) -> bool {
    matches!(c, '\u{2018}'..='\u{201b}')
}

/// Zero-width space, word joiner, byte order mark and directional marks.
fn is_invisible(c: char) -> bool {
    matches!(c, '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{2060}' | '\u{feff}')
}

/// Whitespace that YAML treats as ordinary characters.
fn is_non_yaml_space(c: char) -> bool {
    c.is_whitespace() && !matches!(c, ' ' | '\t' | '\r' | '\n')
}

/// The value of a key on an unindented line of its own: `apiVersion: v1`.
pub(super) fn top_level_value<'l>(line: &'l str, name: &str) -> Option<&'l str> {
    let edge = |c: char| is_invisible(c) || is_quote(c);
    let rest = line.trim_start_matches(edge).strip_prefix(name)?;
    let value = rest.trim_start_matches(edge).strip_prefix(':')?;
    let value = value.split(" #").next().unwrap_or_default();
    let value = value.trim_matches(|c| is_blank(c) || is_quote(c) || c == ',');
    (!value.is_empty() && !value.contains(is_blank)).then_some(value)
}

/// Undoes typographic substitutions; `None` if there are none.
pub(super) fn normalize(text: &str) -> Option<NormalizedText> {
    if text.is_ascii() {
        return None;
    }
    let mut scan = TypographyScanner::default();
    for line in text.split_inclusive('\n') {
        scan.line += 1;
        scan.scan_line(line);
    }
    let TypographyScanner { out, undone, straight, .. } = scan;
    let mixed = undone.get(QUOTES).copied().filter(|_| straight);
    (!undone.is_empty()).then_some(NormalizedText { text: out, undone, mixed })
}

/// YAML without typographic substitutions, and what was undone. `None` if it has none, or if plain
/// quotes beside typographic ones show that those are meant.
pub fn undo_typography(yaml: &str) -> Option<(String, Vec<&'static str>)> {
    let restored = normalize(yaml).filter(|restored| restored.mixed.is_none())?;
    Some((restored.text, restored.undone.into_keys().collect()))
}

/// The state of the line-by-line scan.
#[derive(Default)]
struct TypographyScanner {
    out: String,
    undone: BTreeMap<&'static str, u32>,
    line: u32,
    /// Whether a value in plain quotes was seen.
    straight: bool,
    /// The currently open plain quote.
    quote: Option<char>,
    /// The nesting depth of braces and brackets.
    flow: usize,
    /// Inside a block scalar: its parent's column and, once known, its own indentation.
    block_scalar: Option<(usize, Option<usize>)>,
}

impl TypographyScanner {
    fn record_fix(&mut self, what: &'static str) {
        let line = self.line;
        self.undone.entry(what).or_insert(line);
    }

    fn scan_line(&mut self, line: &str) {
        let rest = line.trim_start_matches(|c: char| is_blank(c) && !matches!(c, '\r' | '\n'));
        let before = line.get(..line.len() - rest.len()).unwrap_or_default();
        let column = before.chars().filter(|c| !is_invisible(*c)).count();
        let empty = rest.trim_end().is_empty();
        if let Some((parent, indent)) = self.block_scalar {
            if empty || column > parent {
                let known = indent.unwrap_or(column);
                // Anything after the indentation is part of the scalar.
                let plain = before.chars().take(known).all(|c| c == ' ');
                if plain {
                    self.out.push_str(before)
                } else {
                    self.scan_indent(before)
                }
                self.out.push_str(rest);
                self.block_scalar = Some((parent, indent.or((!empty).then_some(column))));
                return;
            }
            self.block_scalar = None;
        }
        self.scan_indent(before);
        self.scan_content(rest, column);
    }

    fn scan_indent(&mut self, before: &str) {
        for c in before.chars() {
            if is_invisible(c) {
                self.record_fix(INVISIBLE);
            } else if is_non_yaml_space(c) {
                self.record_fix(SPACES);
                self.out.push(' ');
            } else {
                self.out.push(c);
            }
        }
    }

    /// Scans a line outside block scalars, starting after its indentation.
    fn scan_content(&mut self, line: &str, mut column: usize) {
        let chars: Vec<char> = line.chars().collect();
        let at = |index: usize| chars.get(index).copied().unwrap_or('\n');
        // `fresh`: a key or value may start here. `name`: the line's key has not ended yet.
        let (mut fresh, mut name) = (true, true);
        // The column of the entry that would own a block scalar.
        let mut parent = column;
        let mut index = 0;
        while let Some(&c) = chars.get(index) {
            index += 1;
            column += 1;
            if let Some(quote) = self.quote {
                self.out.push(c);
                if (c == '\\' && quote == '"') || (c == '\'' && quote == c && at(index) == c) {
                    self.out.extend(chars.get(index));
                    index += 1;
                } else if c == quote {
                    self.quote = None;
                }
                continue;
            }
            let flow = self.flow > 0;
            // The character is copied afterwards, unless its arm has written what takes its place.
            match c {
                ' ' | '\t' | '\r' | '\n' => {}
                _ if is_invisible(c) => {
                    // In non-ASCII text, it may mark a word boundary.
                    if at(index.wrapping_sub(2)).is_ascii() && at(index).is_ascii() {
                        self.record_fix(INVISIBLE);
                        continue;
                    }
                }
                _ if is_non_yaml_space(c) => {
                    let last = chars.iter().skip(index).all(|c| is_blank(*c));
                    if fresh || last {
                        self.record_fix(SPACES);
                        self.out.push(' ');
                        continue;
                    }
                }
                '#' if fresh || at(index.wrapping_sub(2)) == ' ' => {
                    return self.out.extend(chars.iter().skip(index - 1));
                }
                '-' | '?' if fresh && is_blank(at(index)) => parent = column - 1,
                '"' | '\'' if fresh => (self.straight, self.quote, fresh) = (true, Some(c), false),
                _ if fresh && (is_curly_double_quote(c) || is_curly_single_quote(c)) => {
                    fresh = false;
                    if name && !flow {
                        parent = column - 1;
                    }
                    let double = is_curly_double_quote(c);
                    if let Some((value, end)) = straighten_quotes(&chars, index, double, flow) {
                        self.record_fix(QUOTES);
                        self.out.push_str(&value);
                        column += end - index;
                        index = end;
                        continue;
                    }
                }
                '{' | '[' if fresh || flow => (self.flow, fresh) = (self.flow + 1, true),
                '}' | ']' if flow => (self.flow, fresh) = (self.flow - 1, false),
                ',' if flow => fresh = true,
                ':' if (name || flow) && ends_key(at(index), flow) => (fresh, name) = (true, false),
                '|' | '>' if fresh && !flow && is_block_scalar_header(&chars, index) => {
                    self.block_scalar = Some((parent, None));
                    return self.out.extend(chars.iter().skip(index - 1));
                }
                // What follows an anchor or a tag is the value.
                '&' | '!' if fresh => {
                    self.out.push(c);
                    while !is_blank(at(index)) {
                        self.out.push(at(index));
                        index += 1;
                        column += 1;
                    }
                    continue;
                }
                _ => {
                    if fresh && name && !flow {
                        parent = column - 1;
                    }
                    fresh = false;
                }
            }
            self.out.push(c);
        }
    }
}

/// Whether a `:` ends a key, given the next character.
fn ends_key(next: char, flow: bool) -> bool {
    is_blank(next) || (flow && (is_quote(next) || matches!(next, ',' | '}' | ']')))
}

/// Whether the text after `|` or `>` makes it a block scalar header.
fn is_block_scalar_header(chars: &[char], index: usize) -> bool {
    let rest: String = chars.iter().skip(index).collect();
    let rest = rest.trim_start_matches(|c: char| matches!(c, '+' | '-') || c.is_ascii_digit());
    let rest = rest.trim();
    rest.is_empty() || rest.starts_with('#')
}

/// Converts a value in typographic quotes to plain quotes, and returns it with its end index. It
/// ends at the first closing quote in a position where a value can end.
fn straighten_quotes(
    chars: &[char],
    start: usize,
    double: bool,
    flow: bool,
) -> Option<(String, usize)> {
    let (closes, plain): (fn(char) -> bool, char) =
        if double { (is_curly_double_quote, '"') } else { (is_curly_single_quote, '\'') };
    let ends = |index: usize| {
        let mut rest = chars.iter().skip(index).copied().skip_while(|c| is_blank(*c) && *c != '\n');
        match rest.next() {
            None | Some('\n' | '#') => true,
            Some(':') => flow || rest.next().is_none_or(|next| ends_key(next, flow)),
            Some(',' | '}' | ']') => flow,
            Some(_) => false,
        }
    };
    let mut value = String::from(plain);
    let mut index = start;
    loop {
        let c = *chars.get(index)?;
        index += 1;
        if c == plain || matches!(c, '\r' | '\n') {
            return None;
        }
        if double && c == '\\' {
            let next = *chars.get(index)?;
            value.extend([c, if is_curly_double_quote(next) { plain } else { next }]);
            index += 1;
        } else if !closes(c) {
            value.push(c);
        } else if ends(index) {
            value.push(plain);
            return Some((value, index));
        } else if !double && chars.get(index).is_some_and(|next| closes(*next)) {
            value.push_str("''");
            index += 1;
        } else {
            // An apostrophe, or a quote within the value.
            value.push(c);
        }
    }
}
