//! Strings and paths of which only parts are known.

use std::collections::BTreeSet;

use countersign_manifest::kustomization::{is_within, resolve, split};
use regex::Regex;

/// Stands for any text.
pub(super) const ANY: char = '\u{0}';
/// Stands for any text without a `/`.
pub(super) const ANY_NAME: char = '\u{2}';
/// Stands for the repository's folder.
pub(super) const TOP: char = '\u{1}';

/// More possible values than this count as unknown.
const MAX_TEXTS: usize = 1024;
/// Longer strings count as unknown.
const MAX_TEXT_BYTES: usize = 64 << 10;

/// The strings that an expression may contain.
pub(super) type Texts = BTreeSet<String>;

pub(super) fn unknown() -> Texts {
    [ANY.to_string()].into()
}

pub(super) fn is_known(text: &str) -> bool {
    !text.contains([ANY, ANY_NAME])
}

/// The value of an expression that gives a path of the repository.
pub(super) fn anchored(path: &str) -> Texts {
    [format!("{TOP}/{path}")].into()
}

/// Every way to join one string of each part.
pub(super) fn concatenate(parts: impl IntoIterator<Item = Texts>) -> Texts {
    parts.into_iter().fold([String::new()].into(), |starts: Texts, ends| {
        let fits = (1..=MAX_TEXTS).contains(&(starts.len() * ends.len()))
            && starts.iter().chain(&ends).all(|text| text.len() < MAX_TEXT_BYTES);
        let ends = if fits { ends } else { unknown() };
        starts
            .iter()
            .flat_map(|start| ends.iter().map(move |end| format!("{start}{end}")))
            .collect()
    })
}

/// Replaces the wildcards of a glob with placeholders that match at least as much.
pub(super) fn from_glob(glob: &str) -> String {
    let glob = glob.replace("**/", "**").replace("**", &ANY.to_string());
    let glob = glob.replace(['*', '?'], &ANY_NAME.to_string());
    match glob.split_once(['{', '[']).zip(glob.rsplit_once(['}', ']'])) {
        Some(((start, _), (_, end))) => format!("{start}{ANY}{end}"),
        None => glob,
    }
}

/// The repository path that a string names in `folder`; `None` if it is outside the repository.
pub(super) fn to_path(folder: &str, text: &str) -> Option<String> {
    match text.rsplit_once(TOP) {
        Some((_, path)) => resolve("", path.trim_start_matches('/')),
        None if text.is_empty() || text.starts_with('~') => None,
        None => resolve(folder, text),
    }
}

/// A set of repository paths.
#[derive(Clone, Debug)]
pub struct PathPattern {
    /// The longest path that contains all matches.
    pub base: String,
    text: String,
    /// `None` if `base` decides alone.
    regex: Option<Regex>,
    is_recursive: bool,
}

impl PathPattern {
    /// A recursive pattern also matches everything in a folder that it names.
    pub fn new(text: &str, is_recursive: bool) -> Self {
        let Some((start, _)) = text.split_once([ANY, ANY_NAME]) else {
            return Self {
                base: text.to_owned(),
                text: text.to_owned(),
                regex: None,
                is_recursive,
            };
        };
        let body = regex::escape(text).replace(ANY, ".*").replace(ANY_NAME, "[^/]*");
        let end = if is_recursive { "(/|$)" } else { "$" };
        let regex = Regex::new(&format!("(?s)^{body}{end}")).ok();
        let is_recursive = is_recursive || regex.is_none();
        Self { base: split(start).0.to_owned(), text: text.to_owned(), regex, is_recursive }
    }

    /// Whether no part of the path is unknown.
    pub fn is_exact(&self) -> bool {
        self.text == self.base
    }

    /// Whether a path is in the set.
    pub fn matches(&self, path: &str) -> bool {
        is_within(path, &self.base)
            && match &self.regex {
                Some(regex) => regex.is_match(path),
                None => self.is_recursive || path == self.base,
            }
    }

    /// Whether something in this folder may match.
    pub fn may_match_in(&self, folder: &str) -> bool {
        let is_deeper =
            self.text.contains(ANY) || self.text.matches('/').count() > folder.matches('/').count();
        (is_within(&self.base, folder) && self.base != folder)
            || (self.is_recursive && self.matches(folder))
            || (self.regex.is_some() && is_deeper && is_within(folder, &self.base))
    }

    /// The pattern as a glob.
    pub fn display(&self) -> String {
        match self.text.as_str() {
            "" => ".".to_owned(),
            text => text.replace(ANY, "**").replace(ANY_NAME, "*"),
        }
    }
}
