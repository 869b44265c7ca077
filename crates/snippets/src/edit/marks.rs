//! Finds the marks with which a snippet says that it leaves something out, such as `# ...`.

use countersign_change::proposal::shortened_lines;

use super::indent;

/// What a comment says of the field or item that it stands for.
const STAYS: [&str; 4] = ["unchanged", "is unchanged", "stays as is", "stays as it is"];

/// A snippet that can be parsed although it has marks.
pub(super) struct Marked {
    /// Its text, in which each mark is a comment or a key without a value.
    pub(super) text: String,
    /// The byte offset of each mark that has a line of its own.
    pub(super) offsets: Vec<usize>,
}

impl Marked {
    /// A line that the `file` has too is no mark.
    pub(super) fn new(snippet: &str, file: &str) -> Self {
        let marks = shortened_lines(snippet, file);
        let mut marked = Self { text: String::new(), offsets: Vec::new() };
        for (index, line) in snippet.lines().enumerate() {
            if !marks.contains(&index) && !stands_for_entry(line, snippet, file) {
                marked.text.extend([line, "\n"]);
                continue;
            }
            let code = line.split(['#', '/']).next().unwrap_or_default();
            if let Some((key, _)) = code.split_once(':') {
                marked.text.extend([key, ": # ...\n"]);
            } else if code.trim_end().ends_with(['{', '[']) {
                marked.text.push_str(code);
                marked.offsets.push(marked.text.len());
                marked.text.push_str("# ...\n");
            } else {
                marked.text.push_str(&" ".repeat(indent(line)));
                marked.offsets.push(marked.text.len());
                marked.text.push_str("# ...\n");
            }
        }
        marked
    }
}

/// Whether a line such as `# DB_HOST unchanged` is in the place of an entry that only the file has.
fn stands_for_entry(line: &str, snippet: &str, file: &str) -> bool {
    let comment = line.trim().strip_prefix("# ").and_then(|text| text.split_once(' '));
    let Some((name, _)) = comment.filter(|(_, rest)| STAYS.contains(rest)) else { return false };
    let has_entry = |text: &str| {
        let mut entries = text.lines().map(|own| own.trim().trim_start_matches("- "));
        entries.any(|own| {
            own.split_once(':')
                .is_some_and(|(key, value)| key == name || (key == "name" && value.trim() == name))
        })
    };
    has_entry(file) && !has_entry(snippet) && !file.contains(line.trim())
}
