//! Finds files that mention a changed object but could not be read as objects, so that their effect
//! on it is unknown.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::ResourceId;
use countersign_manifest::diagnostic::Problem;
use countersign_manifest::document::effect::UnreadFile;
use countersign_manifest::document::json::at;
use countersign_manifest::{kustomization, text};
use countersign_risk::objects::observed::ObservedChange;
use serde_json::Value;

use super::tree::Tree;
use super::word_search::WordMatcher;

/// The paths of label selectors.
const SELECTORS: [&str; 4] = [
    "/spec/selector/matchLabels",
    "/spec/selector",
    "/spec/podSelector/matchLabels",
    "/spec/podSelector",
];

/// Shorter label values, such as `v1`, are too common to search for.
const MIN_LABEL_LENGTH: usize = 3;

/// Returns the unread files that mention the changes, sorted by path.
pub(super) fn find_files(tree: &mut Tree, changes: &[ObservedChange]) -> Vec<UnreadFile> {
    let words: BTreeSet<&str> = changes
        .iter()
        .filter(|change| change.before != change.after)
        .flat_map(search_words)
        .collect();
    let words = WordMatcher::new(words);
    tree.parse(|bytes| words.is_match(bytes));
    let mut found: BTreeMap<String, String> = BTreeMap::new();
    let mut add = |path: &str, cause: String| _ = found.entry(path.to_owned()).or_insert(cause);
    for file in &tree.files {
        let Some(content) = &file.content else { continue };
        if let Some(list) = &file.patch_of {
            if words.is_match(&file.bytes) {
                add(&file.path, format!("{list} has it change objects of other files"));
            }
            continue;
        }
        let of_span = |span: &std::ops::Range<usize>| file.bytes.get(span.clone());
        let other =
            content.others.iter().find(|one| of_span(&one.span).is_some_and(|b| words.is_match(b)));
        if let Some(other) = other {
            add(&file.path, other.cause.to_string());
        }
        let homeless = content
            .objects
            .iter()
            .find(|one| !Tree::has_required_namespace(&tree.with_default_namespace(&one.named)));
        if let Some(one) = homeless.filter(|_| words.is_match(&file.bytes)) {
            let (kind, name) = (&one.named.kind, &one.named.name);
            let cause = format!("{kind} {name} has no namespace, and the target sets none");
            add(&file.path, Problem::new(cause).at(one.line, 1).to_string());
        }
    }
    for closed in &tree.skipped {
        if closed.known.as_ref().is_none_or(|known| words.is_match(known.as_bytes())) {
            add(&closed.path, closed.cause.clone());
        }
    }
    for (path, bytes) in tree.kustomizations.iter().filter(|(_, bytes)| words.is_match(bytes)) {
        if let Err(problem) = kustomization::first_document(bytes) {
            add(path, problem.to_string());
        }
    }
    found.into_iter().map(|(path, cause)| UnreadFile { path, cause }).collect()
}

/// Describes an unparsable file or a symlink that may contain an object that was not found.
pub(super) fn describe_candidate(tree: &Tree, id: &ResourceId) -> Option<String> {
    let name = WordMatcher::new([id.name.as_str()]);
    let file = tree.files.iter().find_map(|file| {
        let cause = match &file.content {
            Some(content) => content.others.first()?.cause.to_string(),
            None => text::utf8(&file.bytes).err()?.to_string(),
        };
        let named = name.is_match(&file.bytes) || name.is_match(file.path.as_bytes());
        named.then(|| format!("{} is not a manifest: {cause}", file.path))
    });
    let closed = || tree.skipped.iter().find(|one| path_mentions(&one.path, id));
    file.or_else(|| closed().map(|one| format!("{} is {}", one.path, one.cause)))
}

/// Whether a path contains an object's name or namespace.
fn path_mentions(path: &str, id: &ResourceId) -> bool {
    path.contains(&id.name) || (!id.namespace.is_empty() && path.contains(&id.namespace))
}

/// The name of a changed object and the label values in its selectors.
fn search_words(change: &ObservedChange) -> BTreeSet<&str> {
    let sides = [&*change.before, &*change.after];
    let selectors = sides.into_iter().flat_map(|object| {
        SELECTORS.iter().filter_map(move |pointer| at(object, pointer)?.as_object())
    });
    let values = selectors.flat_map(|labels| labels.values()).filter_map(Value::as_str);
    let telling = |value: &&str| {
        // Numbers, such as versions, match too much.
        let letters = value.bytes().any(|letter| letter.is_ascii_alphabetic());
        letters && value.len() >= MIN_LABEL_LENGTH && !matches!(*value, "true" | "false")
    };
    values.filter(telling).chain([change.resource.name.as_str()]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cluster_scoped_object_matches_only_by_name() {
        let id = "/Namespace//shop".parse().unwrap();
        assert!(path_mentions("shop.yaml", &id));
        assert!(!path_mentions("other.yaml", &id));
    }
}
