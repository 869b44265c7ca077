//! Removes a model's reasoning from its answer, because it holds drafts that the model rejected.

use std::borrow::Cow;

use countersign_manifest::diagnostic::Problem;

const TAGS: [&str; 6] = ["think", "thinking", "thought", "reasoning", "scratchpad", "analysis"];

/// Blanks what is between reasoning tags, so that line numbers stay. An opening tag counts at the
/// start of a line outside of fences, where no YAML value can have it.
///
/// # Errors
/// The reasoning never ends.
pub fn strip_reasoning(text: &str) -> Result<Cow<'_, str>, Problem> {
    if !TAGS.iter().any(|tag| text.contains(&format!("{tag}>"))) {
        return Ok(Cow::Borrowed(text));
    }
    let (mut kept, mut fenced) = (String::with_capacity(text.len()), false);
    let mut open: Option<(String, u32)> = None;
    for (number, line) in (1_u32..).zip(text.split_inclusive('\n')) {
        if open.is_none() && !fenced {
            let starts = |start: &str| {
                TAGS.into_iter().find(|tag| line.starts_with(&format!("{start}{tag}>")))
            };
            open = starts("<").map(|tag| (format!("</{tag}>"), number));
            // Some chat templates put the opening tag into the prompt.
            if let Some(tag) = starts("</") {
                kept.retain(|letter| letter == '\n');
                open = Some((format!("</{tag}>"), number));
            }
        }
        match open.as_ref().map(|(end, _)| line.split_once(end.as_str())) {
            Some(None) => kept.push('\n'),
            Some(Some((_, rest))) => {
                fenced = rest.trim_start().starts_with("```");
                kept.push_str(rest.trim_start_matches(' '));
                open = None;
            }
            None => {
                fenced ^= line.starts_with("```") || line.starts_with("~~~");
                kept.push_str(line);
            }
        }
    }
    match open {
        None if kept == text => Ok(Cow::Borrowed(text)),
        None => Ok(Cow::Owned(kept)),
        Some((end, line)) => {
            Err(Problem::new(format!("the reasoning has no {end}, so there is no answer"))
                .at(line, 1)
                .hint("the answer was cut off; ask again with a higher token limit"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reasoning_is_blanked_and_values_are_kept() {
        for (text, kept) in [
            ("<think>\n```\ndraft\n</think>\nyes\n", "\n\n\n\nyes\n"),
            ("draft\n</think>\nyes\n", "\n\nyes\n"),
            ("<thinking>draft</thinking> yes", "yes"),
            ("a: |\n  <think>x</think>\n", "a: |\n  <think>x</think>\n"),
            ("```xml\n<think>\n```\n", "```xml\n<think>\n```\n"),
        ] {
            assert_eq!(strip_reasoning(text).unwrap(), kept);
        }
        assert_eq!(strip_reasoning("a\n<think>\ndraft\n").unwrap_err().line, 2);
    }
}
