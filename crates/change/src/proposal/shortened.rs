//! Finds the marks with which a model leaves text out, such as `# ... rest unchanged`. Taken
//! literally, such a text deletes what it means to keep.

use std::sync::LazyLock;

use countersign_manifest::diagnostic::Problem;
use regex::Regex;

/// The forms that change a part of something.
pub const PATCH_FORMS: &str = "give only the change: a unified diff of the file, `kubectl patch KIND NAME -n NAMESPACE -p '{...}'`, or a Proposal with `patch: {resource: {apiVersion, kind, namespace, name}, strategic: {...}}`; if nothing is left out, delete that line";

/// Comments that stand for other text even without an ellipsis.
static PHRASE: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(concat!(
        r"(?i)^\W*(?:keep|leave)\b.*\b(?:existing|other|remaining|rest|everything)\b.*\b(?:as is|as they are|as it is|unchanged|same|here)\b",
        r"|^\W*(?:the |all |your |any )*(?:rest|remainder|remaining|other|existing|previous|everything else)\b.*\b(?:unchanged|omitted|(?:the )?same|as before|as is|as they are|here)\W*$",
        r"|^\W*(?:the )?rest of (?:the |your )?\w+(?: \w+)?\W*$",
        r"|^\W*(?:unchanged|snip|truncated|same as before|(?:keep |your )?existing \w+)\W*$",
        r"|^\W*[\w, ]+(?:,| and) \w+ (?:are |stay |remain )?(?:unchanged|as they are)\W*$",
        r"|\bfor brevity\b",
    ))
    .ok()
});

/// With one of these, a comment that ends in an ellipsis stands for other text.
const OMISSIONS: [&str; 12] = [
    "before",
    "etc",
    "existing",
    "here",
    "more",
    "omitted",
    "other",
    "remaining",
    "rest ",
    "same",
    "unchanged",
    "your",
];

/// The comment that is all of a line.
fn comment(line: &str) -> Option<&str> {
    let line = line.trim();
    ["#", "//", "/*", "{{/*", "{{- /*", "<!--"]
        .iter()
        .find_map(|start| line.strip_prefix(start))
        .map(str::trim)
}

fn has_ellipsis(text: &str) -> bool {
    let text = text.trim_matches(|c: char| c.is_whitespace() || "()[]<>*/}-".contains(c));
    // "Wait for the database..." stands for nothing.
    let stands_for = |words: &str| {
        let words = words.to_lowercase();
        words.split_whitespace().count() < 2 || OMISSIONS.iter().any(|word| words.contains(word))
    };
    ["...", "\u{2026}"]
        .iter()
        .any(|mark| text.starts_with(mark) || text.strip_suffix(mark).is_some_and(stands_for))
}

fn is_mark(line: &str, is_among_comments: bool) -> bool {
    let is_dots = |text: &str| {
        matches!(text.trim_matches([' ', '{', '}', '[', ']', '(', ')', ',']), "..." | "\u{2026}")
    };
    let is_phrase = |text: &str| PHRASE.as_ref().is_some_and(|phrase| phrase.is_match(text));
    if let Some(text) = comment(line) {
        // Longer comments have examples, which use an ellipsis too.
        return is_phrase(text) || (has_ellipsis(text) && !is_among_comments);
    }
    let (code, remark) = line.split_once(" #").unwrap_or((line, ""));
    let value = code.rsplit([':', '=']).next().unwrap_or(code).trim().trim_start_matches("- ");
    let is_bare = matches!(value, "" | "-" | "{" | "[" | "{}" | "[]");
    // At the margin, three dots end a YAML document.
    (is_dots(value) && line.trim_end() != "...")
        || (value.starts_with("... ") && is_phrase(value))
        || (is_bare && has_ellipsis(remark))
}

/// The indexes of the lines that stand for other text. A line that `original` has too is content.
pub fn shortened_lines(text: &str, original: &str) -> Vec<usize> {
    let lines: Vec<&str> = text.lines().collect();
    let is_comment = |at: Option<usize>| {
        at.and_then(|at| comment(lines.get(at)?)).is_some_and(|text| !has_ellipsis(text))
    };
    let found = lines.iter().enumerate().filter(|(at, line)| {
        let is_candidate = line.contains(['#', '/', '\u{2026}', '<']) || line.contains("...");
        is_candidate
            && is_mark(line, is_comment(at.checked_sub(1)) && is_comment(Some(at + 1)))
            && !original.lines().any(|old| old.trim() == line.trim())
    });
    found.map(|(at, _)| at).collect()
}

/// Refuses a text that has [`shortened_lines`]. `first_line` is where it starts in the input.
///
/// # Errors
/// The first mark, with the forms to use instead.
pub fn ensure_complete(text: &str, first_line: u32, original: &str) -> Result<(), Problem> {
    let found = shortened_lines(text, original).first().and_then(|at| (first_line..).nth(*at));
    match found {
        None => Ok(()),
        Some(number) => Err(Problem::new(
            "the text is shortened here, and planning it would delete what it leaves out",
        )
        .at(number, 1)
        .hint(PATCH_FORMS)),
    }
}

#[cfg(test)]
mod tests {
    use super::ensure_complete;

    #[test]
    fn marks_are_told_from_comments() {
        for mark in [
            "  # ...",
            "# ... rest unchanged",
            "  ...",
            "  // ... existing code ...",
            "  env: ...",
            "  env: [...]",
            "  - ...",
            "  # (other fields unchanged)",
            "# keep your other keys as they are",
            "  # \u{2026}",
            "  spec: # ...",
            "# rest of the file",
            "# other containers...",
            "  # existing resources",
            "  {{/* ... */}}",
            "# omitted for brevity",
            "# ports, probes and resources unchanged",
        ] {
            let text = format!("a: 1\n{mark}\nb: 2\n");
            assert_eq!(ensure_complete(&text, 5, "").unwrap_err().line, 6, "{mark}");
            assert!(ensure_complete(&text, 5, mark).is_ok(), "{mark}");
        }
        for plain in [
            "...",
            "cpu: 2 # unchanged",
            "text: Loading...",
            "# Keep two pods up",
            "# Wait for the database...",
            "# an existing Secret is used",
            "# Example:\n# ...\n# a: b",
            "echo \"...\"",
            "# other teams read this",
        ] {
            assert!(ensure_complete(plain, 1, "").is_ok(), "{plain}");
        }
    }
}
