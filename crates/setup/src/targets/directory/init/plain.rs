//! Finds the folders of manifests that are deployed as they are written.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::Label;
use countersign_directory::preview::{InventoryObject, ManifestInventory};
use countersign_manifest::kustomization::is_within;
use countersign_manifest::object;
use countersign_project::config::TargetPath;
use countersign_project::environment_names::environment_of_folder;
use countersign_render::discovery::builds::DEFAULT_NAMESPACE;
use countersign_render::discovery::repository::ancestors;
use serde_json::json;

/// Conventional names of manifest folders.
const COMMON_FOLDERS: [&str; 5] = ["manifests", "k8s", "kubernetes", "deploy", "base"];

/// A file must share more objects than this with other files to count as a variant.
const VARIANT_THRESHOLD: usize = 3;

/// A folder of manifests that nothing builds.
pub(super) struct PlainFolder {
    pub(super) path: TargetPath,
    namespace: Option<String>,
    /// Files that repeat the objects of others.
    exclude: Vec<String>,
    /// Subfolders that are targets themselves.
    inner: Vec<String>,
}

impl PlainFolder {
    /// `all` are the folders of all plain targets. Adds the reason for each file that it leaves out
    /// to `because`.
    pub(super) fn new(
        path: TargetPath,
        all: &[String],
        inventory: &ManifestInventory,
        because: &mut Vec<String>,
    ) -> Self {
        let others = all.iter().filter(|other| *other != path.as_str());
        let inner: Vec<&String> = others.filter(|other| is_below(other, path.as_str())).collect();
        let mut objects: Vec<&InventoryObject> = inventory.objects.iter().collect();
        objects.retain(|object| !inner.iter().any(|folder| is_below(&object.path, folder)));
        let variants = variant_files(&objects, path.as_str(), because);
        let pattern = |file: &String| Some(format!("/{}", file.strip_prefix(&path.prefix())?));
        Self {
            namespace: default_namespace(inventory, path.as_str()),
            exclude: variants.iter().filter_map(pattern).collect(),
            inner: inner.into_iter().filter_map(pattern).map(|folder| folder + "/").collect(),
            path,
        }
    }

    /// The environment that its path suggests.
    pub(super) fn environment(&self) -> Option<Label> {
        ancestors(self.path.as_str()).filter_map(environment_of_folder).last()
    }

    /// Whether a file of the project is one of its manifests.
    pub(super) fn includes(&self, file: &str) -> bool {
        file.strip_prefix(&self.path.prefix()).map(|below| format!("/{below}")).is_some_and(
            |below| {
                !self.exclude.contains(&below)
                    && !self.inner.iter().any(|folder| below.starts_with(folder))
            },
        )
    }

    /// The lines of a target for it.
    pub(super) fn target_lines(&self, environment: &Label, name: &Label) -> Vec<String> {
        let mut lines = vec![
            format!("[environments.{environment}.targets.{name}]"),
            "kind = \"directory\"".to_owned(),
            format!("path = {}", json!(self.path)),
        ];
        if let Some(namespace) = &self.namespace {
            lines.push(format!(
                "namespace = {}   # for manifests without a namespace",
                json!(namespace)
            ));
        }
        let excluded = [self.inner.as_slice(), &self.exclude].concat();
        if !excluded.is_empty() {
            let why = if self.inner.is_empty() {
                "variants of other files"
            } else {
                "other targets have these"
            };
            lines.push(format!("exclude = {}   # {why}", json!(excluded)));
        }
        lines
    }
}

pub(super) fn is_below(path: &str, folder: &str) -> bool {
    folder == "." || is_within(path, folder)
}

/// The folder that has the project's objects; `None` if there are none.
pub(super) fn common_folder(objects: &[&InventoryObject]) -> Option<String> {
    let top =
        |one: &&InventoryObject| one.path.split_once('/').map_or(".", |(top, _)| top).to_owned();
    let tops: BTreeSet<String> = objects.iter().map(top).collect();
    let usual =
        COMMON_FOLDERS.iter().find(|name| tops.contains(**name)).map(|name| (*name).to_owned());
    match (usual, tops.len()) {
        (_, 0) => None,
        (Some(usual), _) => Some(usual),
        (None, 1) => tops.into_iter().next(),
        (None, _) => Some(".".to_owned()),
    }
}

/// Narrows a folder down to one of its subfolders where those are variants of each other, because a
/// plan could not tell which of them is meant.
pub(super) fn choose_variant(
    mut folder: String,
    objects: &[&InventoryObject],
    because: &mut Vec<String>,
) -> String {
    loop {
        let (mut ids, mut children) = (BTreeMap::new(), BTreeMap::<String, BTreeSet<_>>::new());
        for one in objects.iter().filter(|one| is_below(&one.path, &folder)) {
            let id = one.resource.id();
            *ids.entry(id.clone()).or_insert(0_usize) += 1;
            let start = if folder == "." { 0 } else { folder.len() + 1 };
            let rest = one.path.get(start..).unwrap_or_default();
            if let Some((child, _)) = rest.split_once('/') {
                let child = one.path.get(..start + child.len()).unwrap_or_default();
                children.entry(child.to_owned()).or_default().insert(id);
            }
        }
        let several = ids.values().filter(|count| **count > 1).count();
        if several * 2 <= ids.len() {
            return folder;
        }
        let most = children.iter().max_by_key(|(name, ids)| (ids.len(), std::cmp::Reverse(*name)));
        // The variants may be files instead.
        let Some((most, _)) = most.filter(|(_, most)| most.len() * 2 > ids.len()) else {
            return folder;
        };
        if children.len() > 1 {
            because.push(format!(
                "the directories in {folder} have the same objects, and {most} has the most; name another with --manifests PATH"
            ));
        }
        folder.clone_from(most);
    }
}

/// Finds files whose objects mostly duplicate those of files with shorter paths.
fn variant_files(
    objects: &[&InventoryObject],
    folder: &str,
    because: &mut Vec<String>,
) -> Vec<String> {
    let mut files = BTreeMap::<&str, BTreeSet<_>>::new();
    for one in objects.iter().filter(|one| is_below(&one.path, folder)) {
        files.entry(&one.path).or_default().insert(one.resource.id());
    }
    let mut files: Vec<_> = files.into_iter().collect();
    files.sort_by_key(|(path, _)| (path.len(), *path));
    let mut seen = BTreeSet::new();
    let mut found = Vec::new();
    for (path, ids) in files {
        let again = ids.iter().filter(|id| seen.contains(*id)).count();
        if again > VARIANT_THRESHOLD && again * 2 > ids.len() {
            because.push(format!("{path} is left out: its objects are in another file, too"));
            found.push(path.to_owned());
        } else {
            seen.extend(ids);
        }
    }
    found
}

/// The default namespace for a folder, if it needs one.
fn default_namespace(found: &ManifestInventory, folder: &str) -> Option<String> {
    let named_nowhere = |one: &&InventoryObject| {
        let (group, kind) = (one.resource.group(), one.resource.kind.as_str());
        one.resource.namespace.is_empty() && object::is_cluster_scoped(group, kind) == Some(false)
    };
    let beneath = |path: &str| is_below(path, folder);
    let builds = found.builds.iter().filter(|build| !build.namespace.is_empty());
    let own = builds.clone().find(|build| build.folder == folder);
    if own.is_none() && !found.objects.iter().filter(named_nowhere).any(|one| beneath(&one.path)) {
        return None;
    }
    let related = builds.filter(|build| beneath(&build.folder) || is_below(folder, &build.folder));
    let all: BTreeSet<&str> = related.map(|build| build.namespace.as_str()).collect();
    let only = all.first().filter(|_| all.len() == 1).copied();
    Some(own.map(|build| build.namespace.as_str()).or(only).unwrap_or(DEFAULT_NAMESPACE).to_owned())
}

/// Picks a manifest for the first edit. It must have no Secrets and no duplicated objects.
pub(super) fn example_manifest(found: &ManifestInventory, target: &PlainFolder) -> Option<String> {
    let objects: Vec<&InventoryObject> =
        found.objects.iter().filter(|one| target.includes(&one.path)).collect();
    let mut counts = BTreeMap::new();
    for one in &objects {
        *counts.entry(one.resource.id()).or_insert(0_usize) += 1;
    }
    let mut files = BTreeMap::<&str, bool>::new();
    for one in &objects {
        let good = counts.get(&one.resource.id()) == Some(&1) && !one.resource.is_secret();
        *files.entry(&one.path).or_insert(true) &= good;
    }
    // Sort folders like `_cluster` last, because a first change rarely belongs there.
    let last = |path: &str| path.split('/').any(|part| part.starts_with('_'));
    let mut good: Vec<&str> =
        files.into_iter().filter_map(|(path, ok)| ok.then_some(path)).collect();
    good.sort_by_key(|path| (last(path), path.matches('/').count(), *path));
    good.first().map(|path| (*path).to_owned())
}
