//! Lets an agent edit a file of which it was shown placeholders. Its edit is made to the text that it
//! saw. A placeholder is never a wildcard, with which a value could be guessed letter by letter.

use countersign_commands::evidence::source_files::masked_source;
use countersign_project::workflow_error::WorkflowError;
use countersign_snippets::edit::diff::FileDiff;
use countersign_target::evidence::has_placeholder;
use similar::{DiffTag, TextDiff};

use super::Resolver;

/// How the placeholders of a hidden value and of the data of a Secret begin.
const PLACEHOLDERS: [&str; 2] = ["<hidden", "(secret "];

impl Resolver<'_, '_, '_> {
    /// The text as the agent was shown it; `None` if the caller is no agent, or nothing is hidden.
    fn shown_text(&mut self, path: &str, text: &str) -> Option<String> {
        masked_source(path, text, self.session.user().masker()?).filter(|shown| shown != text)
    }

    /// The text of a file for a pattern, which could otherwise probe or copy a hidden value.
    pub(super) fn text_for_pattern(&mut self, path: &str, text: Option<String>) -> String {
        let text = text.unwrap_or_default();
        self.shown_text(path, &text).unwrap_or(text)
    }

    /// The text of a file that a diff was made against: with placeholders if it fits only that.
    pub(super) fn text_for_diff(&mut self, path: &str, diff: &FileDiff) -> Option<String> {
        let text = self.files.read(path)?;
        if diff.apply(&text).is_ok() {
            return Some(text);
        }
        Some(self.shown_text(path, &text).filter(|shown| diff.apply(shown).is_ok()).unwrap_or(text))
    }

    /// Puts the hidden values of a file back into the lines that its `edited` text keeps.
    pub(super) fn restore_hidden_values(
        &mut self,
        path: &str,
        edited: String,
    ) -> Result<String, WorkflowError> {
        if self.session.user().masker().is_none() {
            return Ok(edited);
        }
        let current = self.files.read(path).unwrap_or_default();
        let restored = match self.shown_text(path, &current) {
            Some(shown) if PLACEHOLDERS.iter().any(|start| edited.contains(start)) => {
                restore(&current, &shown, &edited)
            }
            Some(_) | None => edited,
        };
        let is_new = |line: &str| has_placeholder(line) && !current.lines().any(|old| old == line);
        if restored.lines().any(is_new) {
            return Err(self.refuse(
                format!("{path} would have a placeholder in place of a hidden value"),
                "keep the lines of a hidden value as they are and where they are, or remove them",
            ));
        }
        Ok(restored)
    }
}

/// `edited` with the lines of `real` in place of those of `shown` that it keeps. A placeholder in a
/// line that was moved or changed stays, so that no value gets to a place where it would be shown.
fn restore(real: &str, shown: &str, edited: &str) -> String {
    let real_lines: Vec<&str> = real.split_inclusive('\n').collect();
    // For each line that was shown, the text that it stands for.
    let mut originals: Vec<String> = Vec::new();
    for operation in TextDiff::from_lines(shown, real).ops() {
        let (_, in_shown, in_real) = operation.as_tag_tuple();
        let lines = real_lines.get(in_real).unwrap_or_default();
        match in_shown.len() {
            count if count == lines.len() => {
                originals.extend(lines.iter().map(|line| (*line).to_owned()));
            }
            // One placeholder for a value of several lines.
            1 => originals.push(lines.concat()),
            count => originals.extend(split_among(lines, shown, in_shown.start, count)),
        }
    }
    // Without a place for each real line, the placeholders stay and the edit is refused.
    if originals.concat() != real {
        return edited.to_owned();
    }
    let edited_lines: Vec<&str> = edited.split_inclusive('\n').collect();
    let mut restored = String::with_capacity(edited.len());
    for operation in TextDiff::from_lines(shown, edited).ops() {
        let (tag, in_shown, in_edited) = operation.as_tag_tuple();
        for (offset, line) in edited_lines.get(in_edited).unwrap_or_default().iter().enumerate() {
            let original = originals.get(in_shown.start + offset).filter(|_| tag == DiffTag::Equal);
            restored.push_str(original.map_or(*line, String::as_str));
        }
    }
    restored
}

/// Divides real lines among `count` adjacent lines that were shown from `first` on. Each of those begins
/// like its first real line, up to its placeholder. Empty if that does not tell them apart.
fn split_among(lines: &[&str], shown: &str, first: usize, count: usize) -> Vec<String> {
    let mut starts = shown.lines().skip(first).take(count).map(start_before_placeholder).peekable();
    let mut parts: Vec<String> = Vec::new();
    for line in lines {
        let begins_part = starts.next_if(|start| {
            parts.is_empty() || (!start.trim().is_empty() && line.starts_with(start))
        });
        match parts.last_mut().filter(|_| begins_part.is_none()) {
            Some(part) => part.push_str(line),
            None => parts.push((*line).to_owned()),
        }
    }
    if parts.len() == count { parts } else { Vec::new() }
}

fn start_before_placeholder(line: &str) -> &str {
    let end = PLACEHOLDERS.iter().filter_map(|marker| line.find(marker)).min();
    line.get(..end.unwrap_or(line.len())).unwrap_or(line).trim_end_matches(['"', '\'', ' '])
}

#[cfg(test)]
mod tests {
    use super::restore;

    const REAL: &str = "a: one\nb: |\n  two\n  three\nc: four\nd: 1\n";
    const SHOWN: &str = "a: <hidden 1>\nb: <hidden 2>\nc: <hidden 3>\nd: 1\n";

    #[test]
    fn kept_lines_get_their_values_and_removed_ones_take_theirs_along() {
        let edited = |from: &str, to: &str| restore(REAL, SHOWN, &SHOWN.replace(from, to));
        assert_eq!(edited("d: 1", "d: 2"), REAL.replace("d: 1", "d: 2"));
        assert_eq!(edited("b: <hidden 2>\n", ""), "a: one\nc: four\nd: 1\n");
        assert_eq!(edited("a: <hidden 1>\n", ""), REAL.replace("a: one\n", ""));
    }

    #[test]
    fn a_copied_or_changed_line_keeps_its_placeholder() {
        for edited in [format!("{SHOWN}a: <hidden 1>\n"), SHOWN.replace("c: <", "greeting: <")] {
            assert!(restore(REAL, SHOWN, &edited).contains("<hidden"), "{edited}");
        }
    }
}
