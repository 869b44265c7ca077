//! Finds the file that an answer means by a path, which is often only the end of the real one.

use std::collections::BTreeSet;
use std::path::Path;

use countersign_manifest::kustomization::{is_within, resolve, split};
use countersign_snippets::Location;

use super::Resolver;

impl Resolver<'_, '_, '_> {
    /// What a path means if it is complete: from the working folder, the project or the repository.
    pub(super) fn exact_paths(&self, typed: &str) -> Vec<String> {
        if typed.starts_with('/') {
            let inner = Path::new(typed).strip_prefix(self.project).ok();
            return inner.and_then(|inner| resolve("", inner.to_str()?)).into_iter().collect();
        }
        let from_top = typed.strip_prefix(&self.files.prefix).and_then(|inner| resolve("", inner));
        let is_literal = self.args.is_intercepted();
        let all = [resolve(&self.folder, typed), resolve("", typed), from_top];
        all.into_iter().take(if is_literal { 1 } else { 3 }).flatten().collect()
    }

    /// Whether `typed` can be the end of `path`. A shell takes no such liberty.
    pub(super) fn ends_with(&self, path: &str, typed: &str) -> bool {
        !self.args.is_intercepted()
            && path
                .strip_suffix(typed.trim_start_matches("./").trim_end_matches('/'))
                .is_some_and(|rest| rest.ends_with('/'))
    }

    /// The existing files that a path can mean.
    pub(super) fn existing_files(&self, typed: &str) -> Vec<String> {
        if let Some(exact) =
            self.exact_paths(typed).into_iter().find(|path| self.files.exists(path))
        {
            return vec![exact];
        }
        let found: Vec<String> =
            self.files.paths().filter(|path| self.ends_with(path, typed)).cloned().collect();
        let edited = prefer(found, |path| self.files.edits().any(|file| file.path == *path));
        prefer(edited, |path| self.sources.contains(path))
    }

    /// As [`Self::existing_files`]. Of several, those in a folder that the text names.
    pub(super) fn files_named(&self, typed: &str, location: &Location) -> Vec<String> {
        let folders: Vec<String> =
            location.folders.iter().flat_map(|folder| self.exact_paths(folder)).collect();
        prefer(self.existing_files(typed), |path| {
            folders.iter().any(|folder| is_within(path, folder))
        })
    }

    /// The place of a new file, if its folder is one that a target is made from.
    pub(super) fn new_file(&self, typed: &str) -> Option<String> {
        let folders: BTreeSet<&str> = self.sources.iter().map(|path| split(path).0).collect();
        let (folder, name) = split(typed.trim_start_matches("./"));
        let is_read = |path: &String| {
            let folder = split(path).0;
            let mut own = self
                .targets
                .iter()
                .filter_map(|one| one.2.source_folder())
                .filter(|own| !own.is_project());
            folders.contains(folder)
                || self.files.kustomization_in(split(folder).0).is_some()
                || own.any(|own| is_within(path, own.as_str()))
        };
        let is_code = name.ends_with(".tf") || name.ends_with(".tofu");
        // A bare name says nothing about its folder, unless a shell is in that folder.
        let exact = self
            .exact_paths(typed)
            .into_iter()
            .find(is_read)
            .filter(|_| !folder.is_empty() || !self.folder.is_empty() || is_code);
        let others: Vec<String> = match folder {
            "" if is_code => self
                .targets
                .iter()
                .filter(|one| one.2.as_module().is_some())
                .filter_map(|one| Some(one.2.source_folder()?.prefix()))
                .collect(),
            "" => Vec::new(),
            _ => folders
                .iter()
                .filter(|known| self.ends_with(known, folder))
                .map(|known| format!("{known}/"))
                .collect(),
        };
        exact.or_else(|| match others.as_slice() {
            [only] => Some(format!("{only}{name}")),
            _ => None,
        })
    }
}

/// Keeps the items that pass a test, if any does.
pub(super) fn prefer<T>(mut items: Vec<T>, test: impl Fn(&T) -> bool) -> Vec<T> {
    if items.iter().any(&test) {
        items.retain(test);
    }
    items
}

/// `a, b, c and 2 more`
pub(super) fn list_some<'n>(names: impl IntoIterator<Item = &'n String>) -> String {
    let names: Vec<&str> = names.into_iter().map(String::as_str).collect();
    match names.split_at_checked(5) {
        Some((first, rest @ [_, ..])) => format!("{} and {} more", first.join(", "), rest.len()),
        _ => names.join(", "),
    }
}
