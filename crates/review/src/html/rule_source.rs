//! Finds the source of the rule behind a policy finding.

use std::collections::BTreeMap;

use super::super::sanitize::{TextKind, sanitize};

/// Source lines shown per rule.
const MAX_SOURCE_LINES: usize = 40;

/// The source of each policy file, keyed by `bundle/path`.
pub type PolicySources = BTreeMap<String, String>;

pub(super) struct SourceLine {
    pub(super) number: usize,
    pub(super) text: String,
    /// Whether the finding points at this line.
    pub(super) named: bool,
}

/// The rule that begins at this line, with the comments above it.
pub(super) fn source(text: &str, line: u32) -> Vec<SourceLine> {
    let lines: Vec<&str> = text.lines().collect();
    let at = usize::try_from(line).ok().and_then(|line| line.checked_sub(1));
    let Some(at) = at.filter(|at| *at < lines.len()) else { return Vec::new() };
    let is_comment = |line: &&&str| line.starts_with('#');
    let above = lines.get(..at).unwrap_or_default().iter().rev().take_while(is_comment).count();
    // A rule ends at an unindented closing bracket, or where the next rule begins.
    let rest = lines.get(at + 1..).unwrap_or_default();
    let inner = |line: &&&str| line.starts_with([' ', '\t']) || line.is_empty();
    let mut below = rest.iter().take_while(inner).count();
    if rest.get(below).is_some_and(|line| line.starts_with(['}', ')', ']'])) {
        below += 1;
    }
    let first = at - above;
    let shown =
        lines.iter().enumerate().skip(first).take((above + 1 + below).min(MAX_SOURCE_LINES));
    let mut shown: Vec<SourceLine> = shown
        .map(|(index, text)| SourceLine {
            number: index + 1,
            text: sanitize(text, TextKind::Source, usize::MAX).replace("\\t", "    "),
            named: index == at,
        })
        .collect();
    while shown.last().is_some_and(|line| line.text.is_empty()) {
        shown.pop();
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::source;

    #[test]
    fn a_rule_is_shown_from_its_comments_to_its_end() {
        let text = "package a\n\n# Why.\ndeny contains \"no\" if {\n\tinput.x\n\n\tinput.y\n}\n\nwarn := 1\n";
        let numbers = |line| source(text, line).iter().map(|line| line.number).collect::<Vec<_>>();
        assert_eq!(numbers(4), [3, 4, 5, 6, 7, 8]);
        assert_eq!(numbers(10), [10]);
        assert!(source(text, 11).is_empty() && source(text, 0).is_empty());
    }
}
