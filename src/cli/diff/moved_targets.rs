//! Without a project, follows an overlay or a chart to the directory that a change moves it to.
//!
//! As two targets, all its objects would seem to go and come.

use std::collections::BTreeSet;

use countersign_manifest::document::effect::Renderer;
use countersign_manifest::kustomization::split;
use countersign_project::config::{Config, DirectoryTarget};
use countersign_project::environment_names::is_variant_folder;
use countersign_project::git::Difference;
use countersign_render::discovery::repository::ancestors;

use super::targets::retain_targets;

/// Directories that only sort a repository. Any other name may be that of a region, a cluster or a tenant.
const SORTING_NAMES: [&str; 12] = [
    "applications",
    "apps",
    "charts",
    "deploy",
    "deployments",
    "helm",
    "infra",
    "infrastructure",
    "k8s",
    "kubernetes",
    "kustomize",
    "manifests",
];

/// Joins each target that only `before` has with its successor in `after`.
pub(super) fn join(after: &mut Config, before: &mut Config, differences: &[Difference]) {
    let [mut gone, mut new] = [&*before, &*after].map(|config| {
        Vec::from_iter(
            config.all_targets().filter_map(|(.., target)| target.as_directory().cloned()),
        )
    });
    let [old_paths, new_paths] = [&gone, &new]
        .map(|targets| Vec::from_iter(targets.iter().map(|target| target.path.clone())));
    gone.retain(|target| !new_paths.contains(&target.path));
    new.retain(|target| !old_paths.contains(&target.path));

    for old in &gone {
        let mut successors = new.iter().filter(|new| is_move(old, new, differences));
        let (Some(successor), None) = (successors.next(), successors.next()) else { continue };
        if gone.iter().filter(|other| is_move(other, successor, differences)).count() > 1 {
            continue;
        }
        retain_targets(before, |target| target.as_directory() != Some(old));
        let targets = after.environments.values_mut().flat_map(|own| own.targets.values_mut());
        let mut directories = targets.filter_map(|target| target.as_directory_mut());
        if let Some(directory) = directories.find(|directory| *directory == successor) {
            directory.moved_from = Some(Box::new(old.clone()));
        }
    }
}

/// What a review assumes about the targets that move, also if none of their objects changes.
pub(super) fn assumptions(config: &Config) -> impl Iterator<Item = String> {
    config.all_targets().filter_map(|(.., target)| {
        let new = target.as_directory()?;
        let old = &new.moved_from.as_ref()?.path;
        Some(format!("{}/ takes the place of {old}/ in the same cluster", new.path))
    })
}

/// Whether the path names the same application and place, and files of the old one arrive in the new one.
fn is_move(old: &DirectoryTarget, new: &DirectoryTarget, differences: &[Difference]) -> bool {
    let [old_values, new_values] =
        [old, new].map(|target| target.helm.values.iter().map(|file| split(file).1));
    let is_alike = matches!(old.render, Some(Renderer::Kustomize | Renderer::Helm))
        && old.render == new.render
        && telling_names(old).eq(telling_names(new))
        && old_values.eq(new_values);
    if !is_alike {
        return false;
    }
    let [old_prefix, new_prefix] = [old, new].map(|target| target.path.prefix());
    let deleted = differences.iter().filter(|file| file.after.is_none());
    let added = differences.iter().filter(|file| file.before.is_none());
    let left = BTreeSet::from_iter(deleted.filter_map(|file| file.path.strip_prefix(&old_prefix)));
    let arrived = BTreeSet::from_iter(added.filter_map(|file| file.path.strip_prefix(&new_prefix)));
    !left.is_disjoint(&arrived)
}

/// The directory itself, and those above it that do not only sort. In `clusters/infra`, that is a cluster.
fn telling_names(target: &DirectoryTarget) -> impl Iterator<Item = &str> {
    let path = target.path.as_str();
    ancestors(path).filter_map(move |folder| {
        let (above, name) = split(folder);
        let only_sorts = is_variant_folder(name) || SORTING_NAMES.contains(&name);
        (folder == path || is_variant_folder(split(above).1) || !only_sorts).then_some(name)
    })
}
