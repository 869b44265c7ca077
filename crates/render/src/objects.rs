//! Splits rendered output into one file per object.

use std::collections::{BTreeMap, BTreeSet};

use countersign_manifest::diagnostic::Problem;
use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::kustomization::first_document;
use countersign_manifest::{Limits, emit, object, read};
use serde_json::Value;

use crate::RenderError;
use crate::gitops::parse_output;

/// The name of the object that starts in `line`.
pub(super) fn resource_of(object: &Value, line: u32) -> Result<ResourceRef, RenderError> {
    ResourceRef::from_object(object).ok_or_else(|| {
        let problem = Problem::new("a document lacks `apiVersion`, `kind` or `metadata.name`");
        RenderError::Manifests(problem.at(line, 1))
    })
}

/// Returns the text of each object by file path. The result is deterministic.
pub(super) fn split(output: &[u8]) -> Result<BTreeMap<String, String>, RenderError> {
    let (text, documents) = parse_output(output)?;
    let mut files = BTreeMap::new();
    let mut seen = BTreeSet::new();
    for document in documents {
        // A list is named after its first item. The target supplies missing namespaces.
        let named =
            object::list_items(&document.value).map_or(Some(&document.value), |all| all.first());
        let Some(named) = named else { continue };
        let resource = resource_of(named, document.line)?;
        let path = free_path(&resource, &files);
        let written = text.get(document.span.clone()).map(strip_header).unwrap_or_default();
        let written = trim_end(written, &document.value);
        if !seen.insert(resource.id()) || files.insert(path, written).is_some() {
            return Err(RenderError::DuplicateObject(object::display_id(&resource.id())));
        }
    }
    Ok(files)
}

/// A plan refuses a text that gains a duplicate key, so it gets what Helm sends.
pub(super) fn resolve_new_duplicate_keys(
    before: &BTreeMap<String, String>,
    after: &mut BTreeMap<String, String>,
) {
    for (path, text) in after {
        let old = before.get(path);
        if old != Some(text)
            && let Some(resolved) = without_duplicate_keys(text)
            && old.is_none_or(|old| without_duplicate_keys(old).is_none())
        {
            *text = resolved;
        }
    }
}

/// A built object with the last value of each key, as Helm sends it; `None` if it has no key twice.
pub fn without_duplicate_keys(text: &str) -> Option<String> {
    read::find_duplicate_key(text, &Limits::default())?;
    Some(emit::document(&first_document(text.as_bytes()).ok()??))
}

/// The path for an object beside these files.
pub(super) fn free_path(resource: &ResourceRef, files: &BTreeMap<String, String>) -> String {
    let path = object::default_path(resource);
    if !files.contains_key(&path) {
        return path;
    }
    // Two API groups have a kind with this name.
    let group = resource.api_version.split('/').next().unwrap_or_default();
    path.replace(".yaml", &format!(".{group}.yaml"))
}

/// Whether only `helm test` creates an object. Helm's `--skip-tests` would also drop a hook that runs
/// at other events, too.
pub(super) fn is_helm_test(text: &str) -> bool {
    let is_test = |event: &str| matches!(event.trim(), "test" | "test-success");
    first_document(text.as_bytes()).ok().flatten().is_some_and(|object| {
        crate::annotation(&object, "helm.sh/hook").is_some_and(|all| all.split(',').all(is_test))
    })
}

/// JSON that every YAML parser reads back unchanged, whatever characters its strings have.
pub fn ascii_json(value: &Value) -> String {
    let mut text = String::new();
    for c in format!("{value}\n").chars() {
        match u32::from(c) {
            code @ 0x7f..=0xffff => text.push_str(&format!("\\u{code:04x}")),
            _ => text.push(c),
        }
    }
    text
}

/// Strips the document marker and Helm's `# Source:` comment.
fn strip_header(document: &str) -> String {
    let noise = |line: &&str| {
        line.trim().is_empty() || line.trim_end() == "---" || line.starts_with("# Source: ")
    };
    document.split_inclusive('\n').skip_while(noise).collect()
}

/// Ends a document with a single newline, unless that changes a block scalar at its end.
fn trim_end(text: String, value: &Value) -> String {
    let trimmed = format!("{}\n", text.trim_end());
    if trimmed == text || !text.contains(['|', '>']) {
        return trimmed;
    }
    let documents = read::documents(&trimmed, &Limits::default()).unwrap_or_default();
    if documents.first().is_some_and(|one| one.value == *value) { trimmed } else { text }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duplicate_is_refused_unless_its_group_differs() {
        let object = |api| format!("---\napiVersion: {api}\nkind: A\nmetadata:\n  name: a\n");
        let both = |a, b| split([object(a), object(b)].concat().as_bytes());
        assert!(matches!(both("v1", "v1"), Err(RenderError::DuplicateObject(_))));
        assert_eq!(both("v1", "example.com/v1").unwrap().len(), 2);
    }

    #[test]
    fn trailing_whitespace_is_kept_if_it_is_part_of_a_value() {
        let start = "apiVersion: v1\nkind: A\nmetadata:\n  name: a\ntext: ";
        for (end, expected) in
            [("|+\n  a\n\n", "|+\n  a\n\n"), ("|\n  a \n", "|\n  a \n"), ("|\n  a\n\n", "|\n  a\n")]
        {
            let files = split(format!("{start}{end}").as_bytes()).unwrap();
            assert_eq!(files["_cluster/a-a.yaml"], format!("{start}{expected}"));
        }
    }
}
