//! Lists the literal values of an HCL file, in its native or its JSON syntax. This is a scanner and
//! not a parser, because a file with a syntax error must be masked too.

use std::ops::Range;
use std::sync::LazyLock;

use regex::Regex;

/// A comment, the start of a heredoc, a string, a word or number, a comparison, or punctuation.
static TOKEN: LazyLock<Option<Regex>> = LazyLock::new(|| {
    let comment = r"#.*|//.*|/\*(?s:.*?)\*/";
    Regex::new(&format!(r#"{comment}|<<-?[\w-]+|"(?:[^"\\\n]|\\.)*"?|[\w.-]+|[=!<>]=|=>|[^ \t\r]"#))
        .ok()
});

/// A string, a heredoc, a number or `true`.
#[derive(Debug)]
pub(super) struct Literal<'t> {
    /// The block types, labels and keys that lead to it, such as `variable`, `pin`, `default`.
    pub(super) path: Vec<&'t str>,
    /// Its place in the file, without quotes.
    pub(super) range: Range<usize>,
}

/// An open bracket.
struct Scope {
    /// The length of the path that leads to it.
    depth: usize,
    /// Whether it holds `name = value` entries, and not the items of a list or call.
    has_entries: bool,
}

/// The literals of a file, in source order.
pub(super) fn scan(text: &str) -> Vec<Literal<'_>> {
    let (mut literals, mut path, mut scopes) = (Vec::new(), Vec::new(), Vec::<Scope>::new());
    let mut is_in_value = false;
    let mut previous = "";
    let mut position = 0;
    while let Some(found) = TOKEN.as_ref().and_then(|token| token.find_at(text, position)) {
        let token = found.as_str();
        position = found.end();
        let mut literal = None;
        match token {
            "=" | ":" => is_in_value = true,
            "{" | "[" | "(" => {
                scopes.push(Scope { depth: path.len(), has_entries: token == "{" });
                is_in_value = token != "{";
            }
            "}" | "]" | ")" => {
                path.truncate(scopes.pop().map_or(0, |scope| scope.depth));
                is_in_value = true;
            }
            // JSON may have a value on the line below its key.
            "\n" if previous == ":" => continue,
            "\n" | "," if scopes.last().is_none_or(|scope| scope.has_entries) => {
                path.truncate(scopes.last().map_or(0, |scope| scope.depth));
                is_in_value = false;
            }
            _ if token.starts_with("<<") => {
                let body = heredoc_body(text, position, token.trim_start_matches(['<', '-']));
                position = body.end;
                literal = Some(body);
            }
            _ if !token
                .starts_with(|c: char| c == '"' || c == '_' || c == '-' || c.is_alphanumeric()) => {
            }
            _ if !is_in_value => path.push(token.trim_matches('"')),
            _ if token.starts_with('"') => {
                let closing = usize::from(token.len() > 1 && token.ends_with('"'));
                literal = Some(found.start() + 1..found.end() - closing);
            }
            _ if token == "true" || token.parse::<f64>().is_ok() => literal = Some(found.range()),
            _ => {}
        }
        literals.extend(literal.map(|range| Literal { path: path.clone(), range }));
        previous = token;
    }
    literals
}

/// The lines between the opening marker, which ends at `start`, and the closing one.
fn heredoc_body(text: &str, start: usize, marker: &str) -> Range<usize> {
    let mut lines = text.get(start..).unwrap_or_default().split_inclusive('\n');
    let first = start + lines.next().map_or(0, str::len);
    let length: usize = lines.take_while(|line| line.trim() != marker).map(str::len).sum();
    let body = text.get(first..first + length).unwrap_or_default();
    first..first + body.trim_end().len()
}
