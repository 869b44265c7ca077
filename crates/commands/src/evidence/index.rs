//! A short list of what there is, from which a model chooses what to look up.

use std::collections::BTreeMap;

use countersign_manifest::kustomization::{is_within, split};
use countersign_target::evidence::{Fact, FactSet, Source, Topic};

use super::{Inspector, unqualified};

/// The size of the first list of files, and of one that is asked for.
const INDEX_BYTES: usize = 3_000;
const LISTING_BYTES: usize = 12_000;

/// A word of the question that is in more paths than this names no application.
const MAX_PATHS_PER_WORD: usize = 30;

/// These facts are findings, or exist only for some objects of their kind.
const NOT_COUNTED: [&str; 7] =
    ["exposed", "fields", "networkpolicy", "pod", "problem", "risk", "users"];
/// Evidence cuts longer lines.
const LINE_BYTES: usize = 300;

impl Inspector<'_> {
    /// Counts the objects that have a fact, and lists the files.
    pub(super) fn add_index(&self, findings: &mut FactSet) {
        let mut kinds = BTreeMap::<&str, usize>::new();
        for fact in findings.facts.iter().filter(|fact| fact.source == Source::Objects) {
            if let Some((kind, _)) = unqualified(&fact.id).split_once('/')
                && !NOT_COUNTED.contains(&kind)
            {
                *kinds.entry(kind).or_default() += 1;
            }
        }
        let counts = wrap("", kinds.iter().map(|(kind, count)| format!("{kind} {count}")));
        let named = self.paths_in_question();
        let files = self.listing("", INDEX_BYTES);
        // A short list has each name already.
        let named =
            if named.iter().all(|path| files.iter().any(|line| line.contains(split(path).1))) {
                Vec::new()
            } else {
                named
            };
        let parts = [
            list_fact("objects", "how many there are of each kind", counts),
            list_fact("files", &format!("{} files", self.sources.len()), files),
            list_fact(
                "files-in-question",
                "their paths have a word of the question",
                summarize(&named, INDEX_BYTES / 2),
            ),
        ];
        findings.facts.extend(parts.into_iter().filter(|fact| !fact.details.is_empty()));
    }

    /// Lists the files in a folder, at any depth.
    pub(super) fn add_listing(&self, folder: &str, found: &mut FactSet) {
        let id = format!("files/{folder}");
        let lines = self.listing(folder, LISTING_BYTES);
        if lines.is_empty() {
            found.record_failure(id, "these targets are made from no file there");
        } else {
            found.facts.push(list_fact(&id, "by directory", lines));
        }
    }

    fn listing(&self, folder: &str, max_bytes: usize) -> Vec<String> {
        let paths = self.sources.keys().filter(|path| is_within(path, folder));
        summarize(&paths.map(String::as_str).collect::<Vec<_>>(), max_bytes)
    }

    fn paths_in_question(&self) -> Vec<&str> {
        let question = self.question.text.to_lowercase();
        let words = question.split(|letter: char| !letter.is_alphanumeric() && letter != '-');
        let mut named = Vec::new();
        for word in words.filter(|word| word.len() > 2) {
            let paths =
                self.sources.keys().filter(|path| path.split(['/', '.']).any(|part| part == word));
            let paths: Vec<&str> = paths.map(String::as_str).collect();
            if paths.len() <= MAX_PATHS_PER_WORD {
                named.extend(paths);
            }
        }
        named.sort_unstable();
        named.dedup();
        named
    }
}

/// Names are sent with the objects. Only the text of a file is evidence of the kind `files`.
pub(super) fn list_fact(id: &str, line: &str, details: Vec<String>) -> Fact {
    Fact { details, ..Fact::new(Topic::Index, Source::Objects, id, line) }
}

/// Lists paths by directory, as deep as fits. A deeper directory has the number of its files.
fn summarize(paths: &[&str], max_bytes: usize) -> Vec<String> {
    let deepest = paths.iter().map(|path| path.split('/').count()).max().unwrap_or_default();
    for depth in (1..=deepest).rev() {
        let mut folders = BTreeMap::<&str, BTreeMap<&str, usize>>::new();
        for path in paths {
            let end = path.match_indices('/').nth(depth - 1).map_or(path.len(), |(at, _)| at);
            let (start, below) = path.split_at(end);
            let (folder, name) = split(start);
            *folders.entry(folder).or_default().entry(name).or_default() +=
                usize::from(!below.is_empty());
        }
        let mut lines = Vec::new();
        for (folder, entries) in folders {
            let entries = entries.into_iter().map(|(name, files)| match files {
                0 => name.to_owned(),
                _ => format!("{name}/ ({files})"),
            });
            lines.extend(wrap(
                &format!("in {}: ", if folder.is_empty() { "." } else { folder }),
                entries,
            ));
        }
        if lines.iter().map(String::len).sum::<usize>() <= max_bytes {
            return lines;
        }
    }
    paths
        .first()
        .map(|_| "too many to list; a search also finds paths".to_owned())
        .into_iter()
        .collect()
}

/// Joins items into lines that each begin with `lead`.
pub(super) fn wrap(lead: &str, items: impl Iterator<Item = String>) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for item in items {
        match lines.last_mut().filter(|line| line.len() + item.len() < LINE_BYTES) {
            Some(line) => line.push_str(&format!(", {item}")),
            None => lines.push(format!("{lead}{item}")),
        }
    }
    lines
}
