//! Reads the words around a block: which file it is for, and how it is meant. They only ever choose
//! between readings of the block. Where they do not, the answer is refused.

use std::sync::LazyLock;

use regex::{Regex, RegexSet};

use super::Location;

/// How many paths of one text are considered.
const MAX_PATHS: usize = 20;

static PATH: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(r"(?-u)[\w./@+-]*\w\.(?:ya?ml|json|tf|tofu|tfvars|hcl|tpl|tftpl|template|conf|cfg|ini|toml|properties|sh|py|sql|txt|md|rego|xml|env)\b").ok()
});

/// In the order of the members of [`Cues`].
static CUES: LazyLock<Option<RegexSet>> = LazyLock::new(|| {
    RegexSet::new([
        concat!(
            r"(?im)(?:^|[.!?]\s)[\W\d]*(?:or\b|alternative|option (?:[2-9b-e])\b|another (?:option|way|approach)|otherwise|optional|to (?:undo|revert|roll ?back|clean ?up|tear ?down))",
            r"|(?:^|[.!?]\s)[\W\d]*if\b(?:[^.\n]|\.\S)*\z|\binstead\W*\z|\(optional\)",
        ),
        r"(?i)\b(?:full|complete|whole|entire)\b[^\n]{0,40}(?:file|manifest|version|ya?ml|\.tf|config|template)|\breplace the (?:file|contents)",
        r"(?i)\b(?:remov|delet)(?:e|es|ed|ing)\b|\bno longer\b|\breplace the (?:file|contents)",
        r"(?i)\b(?:add|adds|append|another|additional)\b",
        r"(?i)\b(?:output|should (?:see|show|print|get)|renders?|rendered|produces?|results? in|currently|expected)\b(?:[^.\n]|\.\S)*\z",
        r"(?i)\A\W*(?:(?:\w+ ){0,3}(?:to|with|into)(?: this)?|after|becomes|new)\W*\z",
        r"(?im)(?:^|[.!?]\s)[\W\d]*(?:but |please )?(?:avoid|(?:do\W+not|don.t|never)\W+(?:apply|do|run|use))\b(?:[^.\n]|\.\S)*\z",
    ])
    .ok()
});

/// What the words before a block say about it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Cues {
    /// "Alternatively", "If you prefer": it is not meant together with what came before.
    pub is_alternative: bool,
    /// "The complete file".
    pub is_whole: bool,
    /// "Remove", "replace the file": what it leaves out may be meant to go.
    pub removes: bool,
    /// "Add".
    pub adds: bool,
    /// "This renders": it shows a state, and may ask for nothing.
    pub is_illustration: bool,
    /// "With:": it takes the place of the previous block.
    pub replaces_previous: bool,
    /// "Do not run this": it may be the opposite of what is meant.
    pub warns: bool,
}

impl Cues {
    pub(super) fn of(lead: &str) -> Self {
        let Some(found) = CUES.as_ref().map(|cues| cues.matches(lead.trim())) else {
            return Self::default();
        };
        let [is_alternative, is_whole, removes, adds, is_illustration, replaces_previous, warns] =
            std::array::from_fn(|index| found.matched(index));
        Self { is_alternative, is_whole, removes, adds, is_illustration, replaces_previous, warns }
    }
}

fn paths(text: &str) -> Vec<String> {
    let found = PATH.iter().flat_map(|path| path.find_iter(text)).map(|one| one.as_str());
    found.filter(|path| !path.starts_with("//")).take(MAX_PATHS).map(str::to_owned).collect()
}

/// The path that is all that a line says, as in `# File: base/web.yaml (new)`.
pub(in crate::intake) fn only_path(line: &str) -> Option<String> {
    let text = line
        .trim_matches(|c: char| c.is_whitespace() || "#*`:".contains(c))
        .trim_start_matches("// ");
    let text = ["File:", "file:", "Path:", "path:"]
        .iter()
        .fold(text, |text, label| text.trim_start_matches(label))
        .trim();
    let path = paths(text).into_iter().next()?;
    text.strip_prefix(&path)
        .filter(|rest| rest.is_empty() || rest.trim_start().starts_with('('))
        .is_some()
        .then_some(path)
}

/// The files that a fence's `info` and the text before it name.
pub(super) fn locate(info: &str, lead: &str, earlier: &[String]) -> Location {
    let (before, last) = lead.trim_end().rsplit_once("\n\n").unwrap_or(("", lead));
    let mentioned =
        [paths(last), paths(before), earlier.iter().rev().take(MAX_PATHS).cloned().collect()];
    Location { named: paths(info).pop(), mentioned }
}

/// Splits a block at comments that name a file. Returns the offset, path and text of each part.
pub(super) fn split_files(text: &str) -> Vec<(u32, Option<String>, String)> {
    let mut parts = vec![(0, None, String::new())];
    let mut may_start = true;
    for (offset, line) in (1_u32..).zip(text.split_inclusive('\n')) {
        let is_comment = line.starts_with("# ") || line.starts_with("// ");
        match (only_path(line).filter(|_| is_comment && may_start), parts.last_mut()) {
            (Some(path), _) => parts.push((offset, Some(path), String::new())),
            (None, Some((_, _, part))) => part.push_str(line),
            (None, None) => {}
        }
        may_start = matches!(line.trim_end(), "" | "---");
    }
    let count = parts.len();
    for (_, _, part) in parts.iter_mut().take(count - 1) {
        *part = format!("{}\n", part.trim_end().trim_end_matches("---").trim_end());
    }
    parts.retain(|(_, _, part)| !part.trim().is_empty());
    parts
}

/// In a transcript, blanks the output and removes the `$ ` before each command.
pub(super) fn strip_prompts(text: &str) -> String {
    if !text.trim_start().starts_with("$ ") {
        return text.to_owned();
    }
    let (mut continues, mut is_document) = (false, false);
    let line = |line: &str| {
        let kept = match line.strip_prefix("$ ") {
            Some(command) => {
                is_document = command.contains("<<");
                command
            }
            None if continues || is_document => line.strip_prefix("> ").unwrap_or(line),
            None => "",
        };
        continues = kept.ends_with(['\\', '|']);
        is_document &= !matches!(kept, "EOF" | "END");
        format!("{kept}\n")
    };
    text.lines().map(line).collect()
}
