//! Refuses values that the reader of an answer is meant to fill in, such as `<new-tag>`.

use std::sync::LazyLock;

use countersign_project::workflow_error::WorkflowError;
use regex::Regex;

use super::Resolver;

/// A setting or an item whose value has a word in angle brackets. In `List<String>` and
/// `(?<name>...)`, the brackets are syntax.
static PLACEHOLDER: LazyLock<Option<Regex>> = LazyLock::new(|| {
    let setting = r#"^\s*(?:-|(?:- )?[\w./"-]+(?::| *=))"#;
    Regex::new(&format!(r#"{setting}(?: [^#<]*?)??[ "':/=.@-]<([A-Za-z][\w -]*)>"#)).ok()
});

/// The first placeholder in the lines of `text` that `original` lacks.
fn find_new<'t>(text: &'t str, original: &str) -> Option<&'t str> {
    let pattern = PLACEHOLDER.as_ref()?;
    text.lines().find_map(|line| {
        let name = pattern.captures(line)?.get(1)?.as_str();
        // Markup closes its tags, and a hidden value has a check of its own.
        let tag = name.split(' ').next().unwrap_or(name);
        let is_literal = text.contains(&format!("</{tag}>")) || name.starts_with("hidden");
        (!is_literal && !original.contains(&format!("<{name}>"))).then_some(name)
    })
}

impl Resolver<'_, '_, '_> {
    pub(super) fn ensure_filled_in(&self, text: &str, original: &str) -> Result<(), WorkflowError> {
        match find_new(text, original).filter(|_| !self.args.is_intercepted()) {
            None => Ok(()),
            Some(name) => Err(self.refuse(
                format!("<{name}> is a placeholder"),
                "write the value in its place; if it is meant literally, edit the file and run `countersign plan`",
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::find_new;

    #[test]
    fn placeholders_are_told_from_syntax() {
        for line in [
            "image: web:<tag>",
            "- --host=<tag>",
            "- value: \"<tag>\"",
            "a = \"<tag>\"",
            "a: <tag>",
            "a: <b>x</b>\nimage: web:<tag>",
        ] {
            assert_eq!(find_new(line, ""), Some("tag"), "{line}");
            assert_eq!(find_new(line, line), None, "{line}");
        }
        for line in [
            "a: <b>x</b>",
            "a: (?<ip>.*)",
            "a: List<String>",
            "a: 1 # or <tag>",
            "a: b <c@d.example>",
            "<<: *base",
        ] {
            assert_eq!(find_new(line, ""), None, "{line}");
        }
    }
}
