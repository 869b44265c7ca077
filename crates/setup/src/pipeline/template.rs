//! Fills in templates. Their syntax leaves that of shells and workflows alone:
//!
//! - `@NAME@` is replaced. Alone on its line, it is a block that gets the line's indentation.
//! - Lines between `#if flag` or `#if !flag` and `#end` depend on the flag.

use std::collections::{BTreeMap, BTreeSet};

/// The text of a file in `templates/`.
macro_rules! template {
    ($name:literal) => {
        include_str!(concat!("templates/", $name))
    };
}
pub(super) use template;

/// What templates are filled in with.
#[derive(Default)]
pub(super) struct Values {
    pub(super) flags: BTreeSet<&'static str>,
    texts: BTreeMap<&'static str, String>,
}

impl Values {
    pub(super) fn set(&mut self, name: &'static str, text: impl Into<String>) {
        self.texts.insert(name, text.into());
    }

    /// Defines a name as another template, filled in with what is set so far.
    pub(super) fn include(&mut self, name: &'static str, template: &str) {
        self.set(name, self.render(template));
    }

    pub(super) fn render(&self, template: &str) -> String {
        let (mut text, mut conditions) = (String::new(), Vec::new());
        for line in template.lines() {
            if let Some(flag) = line.strip_prefix("#if ") {
                conditions.push(
                    self.flags.contains(flag.trim_start_matches('!')) != flag.starts_with('!'),
                );
            } else if line == "#end" {
                conditions.pop();
            } else if conditions.iter().all(|holds| *holds) {
                self.push_line(line, &mut text);
            }
        }
        text
    }

    fn push_line(&self, line: &str, text: &mut String) {
        let name = line.trim_start().strip_prefix('@').and_then(|rest| rest.strip_suffix('@'));
        if let Some(block) = name.and_then(|name| self.texts.get(name)) {
            let indentation = line.strip_suffix(line.trim_start()).unwrap_or_default();
            let indent = |line: &str| format!("{indentation}{line}").trim_end().to_owned() + "\n";
            return text.extend(block.lines().map(indent));
        }
        // One pass, so that a value is never taken for a name.
        let mut rest = line;
        while let Some((before, after)) = rest.split_once('@') {
            let known = after
                .split_once('@')
                .and_then(|(name, more)| Some((self.texts.get(name)?.as_str(), more)));
            let (value, more) = known.unwrap_or(("@", after));
            text.extend([before, value]);
            rest = more;
        }
        text.extend([rest, "\n"]);
    }
}
