//! Chooses the path for a new object, following the folder's existing layout.

use std::collections::BTreeSet;

use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::kustomization::{self, split};
use countersign_manifest::{builtin_kinds, object};
use countersign_target::values::join_path;

use super::tree::Tree;

/// How many file names are sampled to detect the naming convention.
const NAME_SAMPLE_SIZE: usize = 200;

/// How a folder is laid out.
pub(super) struct Layout {
    /// Folders that contain files, shallowest first.
    folders: Vec<String>,
    /// Whether the target's root folder contains objects or a Kustomization.
    is_flat: bool,
    /// Kustomizations, by their folders.
    kustomizations: Vec<(String, serde_json::Value)>,
    paths: BTreeSet<String>,
}

impl Layout {
    pub(super) fn detect(tree: &mut Tree) -> Self {
        let paths: BTreeSet<String> = tree.files.iter().map(|file| file.path.clone()).collect();
        let all = paths.iter().chain(tree.kustomizations.keys());
        let folders: BTreeSet<(usize, String)> = all
            .map(|path| split(path).0)
            .map(|folder| (folder.matches('/').count(), folder.to_owned()))
            .collect();
        let lists = tree.kustomizations.iter().filter_map(|(path, bytes)| {
            Some((split(path).0.to_owned(), kustomization::first_document(bytes).ok()??))
        });
        let lists: Vec<_> = lists.collect();
        let is_flat =
            lists.iter().any(|(folder, _)| folder.is_empty()) || tree.has_top_level_objects();
        let folders = folders.into_iter().map(|(_, folder)| folder).collect();
        Self { folders, is_flat, kustomizations: lists, paths }
    }

    /// The path of the file for a new object.
    pub(super) fn path_for(&self, resource: &ResourceRef) -> String {
        let default = object::default_path(resource);
        let (space, name) = split(&default);
        let of_space = |folder: &&String| folder.rsplit('/').next() == Some(space);
        let folder = match self.folders.iter().find(of_space) {
            Some(folder) => folder.as_str(),
            None if self.is_flat => "",
            None => space,
        };
        let folder = self.deployed_folder(folder);
        let name =
            if self.names_kind_last(folder) { kind_last(resource, name) } else { name.to_owned() };
        join_path(folder, &name)
    }

    /// Returns `folder`, or the folder of the nearest Kustomization above it if that lists no files
    /// in `folder`. An unlisted file would not be deployed.
    fn deployed_folder<'f>(&'f self, folder: &'f str) -> &'f str {
        let above =
            self.kustomizations.iter().filter(|(of, _)| kustomization::is_within(folder, of));
        let Some((of, list)) = above.max_by_key(|(of, _)| of.len()) else { return folder };
        if kustomization::should_list(of, list, &join_path(folder, "new")) { folder } else { of }
    }

    /// Whether a folder's files are named with the kind last, as in `web-service.yaml`.
    fn names_kind_last(&self, folder: &str) -> bool {
        let beside =
            self.paths.iter().filter(|path| split(path).0 == folder).take(NAME_SAMPLE_SIZE);
        let (mut first, mut last) = (0, 0);
        for path in beside {
            let name = split(path).1.to_lowercase();
            let stem = name.split('.').next().unwrap_or_default();
            let is_kind = |part: Option<&str>| part.is_some_and(builtin_kinds::is_kind_in_any_case);
            first += usize::from(is_kind(stem.split('-').next()));
            last += usize::from(is_kind(stem.rsplit('-').next()) && stem.contains('-'));
        }
        last > first
    }
}

/// `kind-name.yaml` as `name-kind.yaml`.
fn kind_last(resource: &ResourceRef, name: &str) -> String {
    let kind = resource.kind.to_lowercase();
    let rest = name.strip_prefix(&kind).and_then(|rest| rest.strip_prefix('-'));
    let stem = rest.and_then(|rest| rest.strip_suffix(".yaml"));
    stem.map_or_else(|| name.to_owned(), |stem| format!("{stem}-{kind}.yaml"))
}
