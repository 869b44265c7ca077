//! Finds the files that the words around a block name.

use std::sync::LazyLock;

use regex::Regex;

use super::{Location, wording};

/// How many paths of one text are considered.
const MAX_PATHS: usize = 20;

const OLD_VERSION: [&str; 5] = ["before", "old", "from", "change this", "replace this"];
const NEW_VERSION: [&str; 6] = ["after", "new", "to", "to this", "with", "with this"];

static PATH: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(r"(?-u)[\w./@+-]*\w\.(?:ya?ml|json|tf|tofu|tfvars|hcl|tpl|tftpl|template|conf|cfg|ini|toml|properties|sh|py|sql|txt|md|rego|xml|env)\b").ok()
});

/// A code span with a folder: `envs/qa` or `base/`.
static FOLDER: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(r"`((?:[\w.-]+/)+[\w-]*)`").ok());

/// The folders that a text names.
pub(super) fn folders(text: &str) -> Vec<String> {
    let found = FOLDER.iter().flat_map(|pattern| pattern.find_iter(text)).take(MAX_PATHS);
    found.map(|span| span.as_str().trim_matches('`').trim_end_matches('/').to_owned()).collect()
}

fn paths(text: &str) -> Vec<String> {
    let found = PATH.iter().flat_map(|path| path.find_iter(text)).map(|one| one.as_str());
    found.filter(|path| !path.starts_with("//")).take(MAX_PATHS).map(str::to_owned).collect()
}

/// The path that is all that a line says, as in `# File: base/web.yaml (new)`.
pub(crate) fn only_path(line: &str) -> Option<String> {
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

/// The files that a fence's `info` and the text before it name. A file that is named only in one of
/// the `sparing` clauses is not the block's.
pub(super) fn locate(info: &str, lead: &str, earlier: &[String], sparing: &[String]) -> Location {
    let lead = sparing.iter().fold(lead.to_owned(), |lead, clause| lead.replace(clause, " "));
    let (before, last) = lead.trim_end().rsplit_once("\n\n").unwrap_or(("", &lead));
    let sentence = wording::last_sentence(last);
    // The sentence that leads into the block knows best.
    let (nearest, near) = match paths(sentence) {
        own if own.is_empty() => (paths(last), paths(before)),
        own => (own, paths(&lead)),
    };
    Location {
        named: paths(info).pop(),
        mentioned: [nearest, near, earlier.iter().rev().take(MAX_PATHS).cloned().collect()],
        folders: folders(&lead),
        sentence: sentence.to_owned(),
        sparing: sparing.to_vec(),
    }
}

impl Location {
    /// Whether the sentence before the block has the path or name of this file.
    pub fn names(&self, path: &str) -> bool {
        self.named.is_some() || paths(&self.sentence).iter().any(|typed| is_end_of(typed, path))
    }

    /// Whether the answer says to leave this file or one of its folders alone.
    pub fn spares(&self, path: &str) -> bool {
        let is_about = |clause: &String| match paths(clause).as_slice() {
            [] => path.split('/').rev().skip(1).any(|folder| has_word(clause, folder)),
            typed => typed.iter().any(|typed| is_end_of(typed, path)),
        };
        !self.names(path) && self.sparing.iter().any(is_about)
    }

    /// Whether the sentence before the block has a folder of this file that `other` is not in.
    pub fn hints_at(&self, path: &str, other: &str) -> bool {
        let mut folders = path.split('/').rev().skip(1);
        folders.any(|own| has_word(&self.sentence, own) && !other.split('/').any(|one| one == own))
    }
}

fn is_end_of(typed: &str, path: &str) -> bool {
    format!("/{path}").ends_with(&format!("/{}", typed.trim_start_matches("./")))
}

/// Whether a text has the name of a folder. "Production" counts for `prod`.
fn has_word(text: &str, folder: &str) -> bool {
    let folder = folder.to_lowercase();
    let is_folder =
        |word: &String| *word == folder || (folder.len() > 3 && word.starts_with(&folder));
    wording::words(text).iter().any(is_folder)
}

/// Whether a line is a comment with nothing but one of these labels.
fn is_label(line: &str, labels: &[&str]) -> bool {
    let comment = line.trim_start().strip_prefix('#').or(line.trim_start().strip_prefix("//"));
    comment.is_some_and(|text| labels.contains(&wording::words(text).join(" ").as_str()))
}

/// Splits a block at comments that name a file, and at `# Before` and `# After`.
/// Returns the offset, path and text of each part.
pub(super) fn split_files(text: &str) -> Vec<(u32, Option<String>, String)> {
    let mut parts = vec![(0, None, String::new())];
    let mut may_start = true;
    let has_label = |labels: &[&str]| text.lines().any(|line| is_label(line, labels));
    let has_versions = has_label(&OLD_VERSION) && has_label(&NEW_VERSION);
    for (offset, line) in (1_u32..).zip(text.split_inclusive('\n')) {
        let is_comment = line.starts_with("# ") || line.starts_with("// ");
        match (only_path(line).filter(|_| is_comment && may_start), parts.last_mut()) {
            (Some(path), _) => parts.push((offset, Some(path), String::new())),
            (None, Some((_, path, _)))
                if has_versions
                    && (is_label(line, &OLD_VERSION) || is_label(line, &NEW_VERSION)) =>
            {
                let path = path.clone();
                parts.push((offset, path, String::new()));
            }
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
