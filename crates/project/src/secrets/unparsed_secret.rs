//! Reads the manifest of a Secret by its indentation, in a text that is not YAML as a whole: a shell
//! script that feeds `kubectl`, or a template whose branches repeat a key.

use countersign_manifest::mask::SECRET_DATA_FIELDS;

const QUOTES: [char; 2] = ['"', '\''];

/// A line that is not empty, a comment or a variable.
struct Line<'t> {
    /// Where the text begins, after the indentation and the dash of a list item.
    column: usize,
    text: &'t str,
    begins_item: bool,
}

impl<'t> Line<'t> {
    fn parse(line: &'t str) -> Option<Self> {
        let item = line.trim_start().strip_prefix("- ");
        let rest = item.unwrap_or(line).trim_start();
        let column = line.len() - rest.len();
        let text = rest.split(" #").next().unwrap_or(rest).trim_end();
        // A shell replaces such a line of a here-document with indented ones.
        let is_variable = column == 0 && text.starts_with('$');
        let has_content = !text.is_empty() && !text.starts_with('#') && !is_variable;
        has_content.then_some(Self { column, text, begins_item: item.is_some() })
    }

    /// The key and the value. The key is empty where a template fills it in.
    fn member(&self) -> Option<(&'t str, &'t str)> {
        let without_value = || Some((self.text.strip_suffix(':')?, ""));
        let (key, value) = self.text.split_once(": ").or_else(without_value)?;
        Some((key.trim_matches(QUOTES), value.trim().trim_matches(QUOTES)))
    }

    /// Whether it can belong to a map whose keys are in this column.
    fn is_in_map_at(&self, column: usize) -> bool {
        self.column > column || (self.column == column && self.member().is_some())
    }
}

/// The values of each Secret, line by line. A line of several words is left out, because it may be a command.
pub(super) fn values_in(text: &str) -> Vec<&str> {
    let lines = Vec::from_iter(text.lines().filter_map(Line::parse));
    let mut found = Vec::new();
    let mut rest = lines.as_slice();
    while let Some((secret, column, behind)) = next_secret(rest) {
        found.extend(values_of(secret, column).filter(|value| !value.contains([' ', '\t'])));
        rest = behind;
    }
    found
}

/// The lines of the first Secret, the column of its keys, and the lines that follow.
fn next_secret<'l, 't>(lines: &'l [Line<'t>]) -> Option<(&'l [Line<'t>], usize, &'l [Line<'t>])> {
    let kind = lines.iter().position(|line| line.member() == Some(("kind", "Secret")))?;
    let column = lines.get(kind)?.column;
    let begins_map = |line: &Line<'_>| line.begins_item && line.column == column;
    let is_border = |line: &Line<'_>| begins_map(line) || !line.is_in_map_at(column);
    let (above, below) = lines.split_at(kind + 1);
    let start = above.iter().rposition(is_border).unwrap_or(0);
    let length = below.iter().position(is_border).unwrap_or(below.len());
    let (through_secret, behind) = lines.split_at(above.len() + length);
    Some((through_secret.get(start..)?, column, behind))
}

fn values_of<'t>(secret: &[Line<'t>], column: usize) -> impl Iterator<Item = &'t str> {
    let fields = secret.chunk_by(move |_, next| next.column > column);
    let data = fields.filter_map(<[_]>::split_first).filter(move |(field, _)| {
        field.column == column
            && field.member().is_some_and(|(key, _)| SECRET_DATA_FIELDS.contains(&key))
    });
    let lines = data.flat_map(|(_, lines)| lines);
    let values = lines.map(|line| line.member().map_or(line.text, |(_, value)| value));
    values.flat_map(|value| [value, before_closing_quote(value)])
}

/// The last value of `echo "…" | kubectl apply -f -` is followed by the rest of that command.
fn before_closing_quote(value: &str) -> &str {
    let parts =
        value.split_once(QUOTES).filter(|(_, rest)| rest.trim_start().starts_with(['|', '>']));
    parts.map_or(value, |(own, _)| own)
}
