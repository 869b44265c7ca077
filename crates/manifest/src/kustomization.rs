//! Reads the file lists of a Kustomization and updates them when files are added or removed.
//! Source: Kustomize, `api/types/kustomization.go`.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::diagnostic::Problem;
use crate::{Limits, object, read, text};

/// Fields that list paths of resources.
const RESOURCE_FIELDS: [&str; 4] = ["resources", "bases", "components", "crds"];
/// Fields that list paths of files that modify or generate objects.
const PATCH_FIELDS: [&str; 5] =
    ["patchesStrategicMerge", "transformers", "generators", "validators", "configurations"];
/// Fields that list such files as maps with a `path`.
const PATCH_MAP_FIELDS: [&str; 3] = ["patches", "patchesJson6902", "replacements"];

/// The unresolved paths of patches and other files that modify objects instead of declaring them.
pub fn patches(kustomization: &Value) -> impl Iterator<Item = &str> {
    let plain =
        PATCH_FIELDS.iter().flat_map(|name| list(kustomization, name)).filter_map(Value::as_str);
    let by_path = PATCH_MAP_FIELDS.iter().flat_map(|name| list(kustomization, name));
    let by_path = by_path.filter_map(|item| item.get("path")?.as_str());
    // Skip inline patches.
    plain.chain(by_path).filter(|path| !path.contains('\n'))
}

/// The unresolved paths of the manifests and folders to build.
pub fn resources(kustomization: &Value) -> impl Iterator<Item = &str> {
    RESOURCE_FIELDS.iter().flat_map(|name| list(kustomization, name)).filter_map(Value::as_str)
}

/// Everything a Kustomization may load. Any entry can be a URL. Source: Kustomize,
/// `api/types/kustomization.go` and `api/internal/loader/fileloader.go`.
pub fn entries(value: &Value) -> Vec<String> {
    let mut found: Vec<String> =
        resources(value).chain(patches(value)).map(str::to_owned).collect();
    let text = |value: &Value| value.as_str().map(str::to_owned);
    found.extend(value.pointer("/openapi/path").and_then(text));
    for generator in ["configMapGenerator", "secretGenerator"] {
        found.extend(generator_inputs(value, generator).map(|input| input.path.to_owned()));
    }
    found
}

/// A file from which a Kustomization makes a ConfigMap or a Secret.
#[derive(Clone, Copy, Debug)]
pub struct GeneratorInput<'k> {
    /// Unresolved.
    pub path: &'k str,
    /// Whether it has lines of `NAME=value`. Otherwise all of it is one value.
    pub has_variables: bool,
}

/// The files of `configMapGenerator` or `secretGenerator`.
pub fn generator_inputs<'k>(
    kustomization: &'k Value,
    generator: &'k str,
) -> impl Iterator<Item = GeneratorInput<'k>> {
    list(kustomization, generator).flat_map(|entry| {
        let files = list(entry, "files").filter_map(Value::as_str).map(|file| {
            // `KEY=FILE` stores the file under another key.
            let path = file.split_once('=').map_or(file, |(_, path)| path);
            GeneratorInput { path, has_variables: false }
        });
        let envs = list(entry, "envs").chain(entry.get("env")).filter_map(Value::as_str);
        files.chain(envs.map(|path| GeneratorInput { path, has_variables: true }))
    })
}

/// Whether the Kustomization in `folder` does more than list what is in that folder, so that the
/// deployed objects are not simply those of its files.
pub fn transforms(folder: &str, kustomization: &Value) -> bool {
    const LISTING_FIELDS: [&str; 5] = ["apiVersion", "kind", "metadata", "resources", "bases"];
    let Some(fields) = kustomization.as_object() else { return false };
    // Flux has objects of the same kind, often in a file of the same name.
    if fields.contains_key("spec") {
        return false;
    }
    let is_own = |entry: &str| {
        !entry.contains("?ref=")
            && resolve(folder, entry).is_some_and(|path| is_within(&path, folder))
    };
    fields.keys().any(|name| !LISTING_FIELDS.contains(&name.as_str()))
        || !resources(kustomization).all(is_own)
}

/// The path in an entry of a file list.
fn entry_path(entry: &Value) -> Option<&str> {
    entry.as_str().or_else(|| entry.get("path")?.as_str())
}

fn list<'v>(value: &'v Value, name: &str) -> impl Iterator<Item = &'v Value> {
    value.get(name).and_then(Value::as_array).into_iter().flatten()
}

/// Parses a Kustomization. Kustomize reads only the first document; `None` if there is none.
///
/// # Errors
/// The first [`Problem`] if the file cannot be parsed.
pub fn first_document(bytes: &[u8]) -> Result<Option<Value>, Problem> {
    let documents = read::documents(text::utf8(bytes)?, &Limits::default());
    let unread = |problems: Vec<Problem>| {
        problems.into_iter().next().unwrap_or_else(|| Problem::new("not YAML"))
    };
    Ok(documents.map_err(unread)?.into_iter().next().map(|document| document.value))
}

/// Whether `path` is `folder` or is inside it. The empty folder is the root.
pub fn is_within(path: &str, folder: &str) -> bool {
    folder.is_empty()
        || path.strip_prefix(folder).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Splits a path into its folder and file name.
pub fn split(path: &str) -> (&str, &str) {
    path.rsplit_once('/').unwrap_or(("", path))
}

/// Resolves an entry of the Kustomization in `folder` to a root-relative path. Returns `None` for
/// URLs and for paths outside the root.
pub fn resolve(folder: &str, entry: &str) -> Option<String> {
    if entry.starts_with('/') || entry.contains("://") {
        return None;
    }
    let mut parts: Vec<&str> = folder.split('/').filter(|part| !part.is_empty()).collect();
    for part in entry.split('/') {
        match part {
            "" | "." => {}
            ".." => _ = parts.pop()?,
            part => parts.push(part),
        }
    }
    Some(parts.join("/"))
}

/// The Kustomization of `folder` once files are added and removed.
pub fn with_updated_lists(
    folder: &str,
    value: &Value,
    added: &BTreeSet<&str>,
    removed: &BTreeSet<&str>,
) -> Value {
    let mut next = value.clone();
    let Value::Object(members) = &mut next else { return next };
    let gone = |entry: &Value| {
        let path = entry_path(entry).and_then(|path| resolve(folder, path));
        path.is_some_and(|path| removed.contains(path.as_str()))
    };
    for name in RESOURCE_FIELDS.iter().chain(&PATCH_FIELDS).chain(&PATCH_MAP_FIELDS) {
        let Some(Value::Array(entries)) = members.get_mut(*name) else { continue };
        let before = entries.len();
        entries.retain(|entry| !gone(entry));
        // Keep `resources`: Kustomize rejects a file without any fields as empty.
        if entries.is_empty() && before > 0 && *name != "resources" {
            members.remove(*name);
        }
    }
    let new: Vec<&str> =
        added.iter().copied().filter(|path| should_list(folder, value, path)).collect();
    if !new.is_empty() {
        let entries = members.entry("resources").or_insert_with(|| Value::Array(Vec::new()));
        if entries.is_null() {
            *entries = Value::Array(Vec::new());
        }
        if let Value::Array(entries) = entries {
            entries.extend(new.into_iter().map(|path| Value::from(relative(folder, path))));
        }
    }
    next
}

/// Returns `after` with the entries for added and removed files reverted. The result equals
/// `before` if the edit did nothing else, apart from reordering entries.
pub fn revert_file_entries(
    folder: &str,
    (before, after): (&Value, &Value),
    added: &BTreeSet<&str>,
    removed: &BTreeSet<&str>,
) -> Value {
    let mut kept = after.clone();
    let Value::Object(members) = &mut kept else { return kept };
    let is_of = |files, entry: &Value| refers_to_any(folder, entry, files);
    for name in RESOURCE_FIELDS {
        let old: Vec<&Value> = list(before, name).collect();
        let new: Vec<&Value> = list(after, name).collect();
        let stays = |entry: &&&Value| new.contains(*entry) || is_of(removed, entry);
        let comes = |entry: &&&Value| !old.contains(*entry) && !is_of(added, entry);
        let entries: Vec<Value> = old
            .iter()
            .filter(stays)
            .chain(new.iter().filter(comes))
            .map(|entry| (*entry).clone())
            .collect();
        match before.get(name) {
            None if entries.is_empty() => _ = members.remove(name),
            Some(before) if entries.is_empty() && old.is_empty() => {
                members.insert(name.to_owned(), before.clone());
            }
            Some(_) | None => _ = members.insert(name.to_owned(), Value::Array(entries)),
        }
    }
    kept
}

/// Whether an entry of the Kustomization in `folder` refers to one of `files`, or to a folder whose
/// Kustomization is among them.
fn refers_to_any(folder: &str, entry: &Value, files: &BTreeSet<&str>) -> bool {
    let path = entry_path(entry).and_then(|path| resolve(folder, path));
    path.is_some_and(|path| {
        let builds = |file: &&str| {
            let (above, name) = split(file);
            above == path && object::is_kustomization_name(name)
        };
        files.contains(path.as_str()) || files.iter().any(builds)
    })
}

/// The entries of a Kustomization that are out of date after files were added or removed.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct FileListMismatch {
    /// Entries for removed files.
    pub listed: Vec<String>,
    /// New manifests that are not listed although their siblings are.
    pub unlisted: Vec<String>,
}

/// Compares the file lists of a Kustomization with the added and removed files.
pub fn check_file_lists(
    folder: &str,
    kustomization: &Value,
    added: &BTreeSet<&str>,
    removed: &BTreeSet<&str>,
) -> FileListMismatch {
    let names = RESOURCE_FIELDS.iter().chain(&PATCH_FIELDS).chain(&PATCH_MAP_FIELDS);
    let entries = names.flat_map(|name| list(kustomization, name));
    let gone = entries
        .filter(|one| refers_to_any(folder, one, removed) && !refers_to_any(folder, one, added));
    let path = |entry: &Value| entry_path(entry).unwrap_or_default().to_owned();
    let manifest = |path: &&&str| {
        let name = split(path).1;
        object::is_manifest_name(name) && !object::is_kustomization_name(name)
    };
    let new = added.iter().filter(manifest).filter(|one| should_list(folder, kustomization, one));
    FileListMismatch {
        listed: gone.map(path).collect(),
        unlisted: new.map(|path| (*path).to_owned()).collect(),
    }
}

/// Whether the Kustomization in `folder` should list `path` but does not yet: the file is in that
/// folder, or its siblings are listed.
pub fn should_list(folder: &str, kustomization: &Value, path: &str) -> bool {
    let (own, _) = split(path);
    if !is_within(own, folder) {
        return false;
    }
    let mut beside = own == folder;
    for entry in resources(kustomization) {
        let Some(entry) = resolve(folder, entry) else { continue };
        if entry == path {
            return false;
        }
        let (above, name) = split(&entry);
        beside |= above == own && object::is_manifest_name(name);
    }
    beside
}

/// Makes a path relative to `folder`.
fn relative<'p>(folder: &str, path: &'p str) -> &'p str {
    match folder {
        "" => path,
        folder => path.strip_prefix(folder).map_or(path, |rest| rest.trim_start_matches('/')),
    }
}

/// The items of lists that the text of a kustomization has only as comments.
pub fn commented_items(kustomization: &str) -> impl Iterator<Item = &str> {
    kustomization
        .lines()
        .filter_map(|line| line.trim().strip_prefix('#')?.trim().strip_prefix("- "))
        .filter_map(|item| item.split(['#', '(']).next())
        .map(str::trim_end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_is_a_path_beneath_the_root_or_nothing() {
        for (folder, entry, path) in [
            ("", "web.yaml", Some("web.yaml")),
            ("prod", "./web.yaml", Some("prod/web.yaml")),
            ("prod", "../base", Some("base")),
            ("prod", "../../base", None),
            ("prod", "/etc", None),
            ("", "https://example.org/x.yaml", None),
        ] {
            assert_eq!(resolve(folder, entry).as_deref(), path, "{folder} {entry}");
        }
    }

    #[test]
    fn only_generator_files_have_a_key() {
        let kustomization = serde_json::json!({
            "resources": ["https://host/repo?ref=base", "env=prod/x.yaml"],
            "configMapGenerator": [{"files": ["key=a.txt"], "envs": ["env=prod/b.env"]}],
        });
        assert_eq!(
            entries(&kustomization),
            ["https://host/repo?ref=base", "env=prod/x.yaml", "a.txt", "env=prod/b.env"]
        );
    }
}
