//! Without a project, decides which targets a change removes or breaks.
//!
//! Such a target is found only before the change, and all its objects then count as deleted. That is
//! wrong for one that was never deployed as a whole, or that only moves. Its edits are shown as text
//! instead, and count as not understood.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::Label;
use countersign_manifest::document::effect::Renderer;
use countersign_manifest::kustomization::{is_within, split};
use countersign_manifest::object;
use countersign_project::config::{Config, Target, TargetPath};
use countersign_project::environment_names::{environment_in, is_variant_folder};
use countersign_project::git::Difference;
use countersign_render::discovery::names::unique_name;
use countersign_render::discovery::repository::RepositoryFiles;
use countersign_setup::targets::init::root_modules::is_module_file;

use super::moved_targets;
use super::targets::{Side, retain_targets};

/// The changed files that may have had a target, and have none after the change.
pub(super) fn find_orphans(after: &Side, differences: &[Difference]) -> Vec<String> {
    let Side { files, discovery, .. } = after;
    let mut orphans = Vec::new();
    let mut unbuilt_directories = BTreeSet::new();
    for Difference { path, before, .. } in differences {
        if let Some(unbuilt) = discovery.unbuilt_entry_point_of(path) {
            unbuilt_directories.insert(unbuilt.entry.path.prefix());
            orphans.push(path.clone());
        } else if before.is_some() && may_be_deployed(path) && !discovery.reaches(path, files) {
            orphans.push(path.clone());
        }
    }
    for directory in unbuilt_directories {
        if becomes_input_of_script(&directory, files, differences) {
            orphans.retain(|path| !path.starts_with(&directory));
        }
    }
    orphans
}

/// A directory that keeps none of its files and gets a script now has templates for that script.
fn becomes_input_of_script(
    prefix: &str,
    files: &RepositoryFiles,
    differences: &[Difference],
) -> bool {
    let paths = Vec::from_iter(files.paths().filter(|path| path.starts_with(prefix)));
    paths.iter().any(|path| path.ends_with(".sh"))
        && paths
            .iter()
            .all(|path| differences.iter().any(|file| file.path == *path && file.before.is_none()))
}

/// Adds the old targets of the `orphans` to the side after the change.
pub(super) fn add(
    after: &mut Side,
    before: Side,
    mut orphans: Vec<String>,
    differences: &[Difference],
) {
    orphans.retain(|path| {
        !is_in_repaired_entry_point(path, &before, after)
            && !lies_beside_packages(path, &before, after)
    });
    let mut old_targets = before.config;
    let mut broken = orphans.iter().filter_map(|path| after.discovery.unbuilt_entry_point_of(path));
    if broken.any(|unbuilt| entry_points(&old_targets).any(|path| *path == unbuilt.entry.path)) {
        // What the broken entry point deploys only seems to stand alone now.
        retain_targets(&mut after.config, |target| {
            target.as_module().is_some()
                || entry_point(target).is_some()
                || old_targets.all_targets().any(|(.., old)| is_same_target(target, old))
        });
    } else if entry_points(&after.config).next().is_some()
        && orphans.iter().any(|path| path.contains("template"))
    {
        // Templates in the root that give way to a cluster's folder were never deployed.
        retain_targets(&mut old_targets, |target| {
            !entry_point(target).is_some_and(TargetPath::is_project)
        });
    }
    let moves = unedited_moves(differences);
    retain_targets(&mut old_targets, |target| match entry_point(target) {
        Some(root) => {
            !is_turned_on(root, &moves, after) && !joins_cluster(root, &before.files, &moves, after)
        }
        None => !is_split_up(target, &after.files),
    });
    drop_moved_entry_points(&mut after.config, &mut old_targets, differences, &moves);
    moved_targets::join(&mut after.config, &mut old_targets, differences);
    add_removed_targets(&mut after.config, old_targets, &orphans);
}

/// The files of such an entry point only seemed to stand alone before.
fn is_in_repaired_entry_point(path: &str, before: &Side, after: &Side) -> bool {
    let unbuilt = before.discovery.unbuilt_entry_point_of(path);
    unbuilt.is_some_and(|old| entry_points(&after.config).any(|path| *path == old.entry.path))
}

/// Applications that only install remote charts are often applied one by one, from a plain directory with
/// values and notes. Then another file in it breaks no build.
fn lies_beside_packages(path: &str, before: &Side, after: &Side) -> bool {
    let Some(unbuilt) = after.discovery.unbuilt_entry_point_of(path) else { return false };
    let prefix = unbuilt.entry.path.prefix();
    let mut build_files = object::KUSTOMIZATION_NAMES.iter().chain(&["Chart.yaml"]);
    unbuilt.entry.controller == Renderer::Argocd
        && !before.discovery.has_applications_of_own_files()
        && !build_files.any(|name| after.files.contains(&format!("{prefix}{name}")))
        && after.files.contains(path)
        && [before, after]
            .iter()
            .all(|side| !side.files.text(path).unwrap_or_default().contains("argoproj.io"))
}

/// A file that gets another path, and keeps its content.
struct Move<'d> {
    from: &'d str,
    to: &'d str,
}

fn unedited_moves(differences: &[Difference]) -> Vec<Move<'_>> {
    let mut added: BTreeMap<_, Vec<&str>> = BTreeMap::new();
    for file in differences.iter().filter(|file| file.before.is_none()) {
        if let Some(content) = file.after.as_ref().and_then(|entry| entry.id.as_ref()) {
            added.entry(content).or_default().push(&file.path);
        }
    }
    let deleted = differences.iter().filter(|file| file.after.is_none());
    let moves = deleted.filter_map(|file| {
        let copies = added.get(file.before.as_ref()?.id.as_ref()?)?;
        let nearest = copies.iter().min_by_key(|copy| split(copy).0 != split(&file.path).0)?;
        Some(Move { from: &file.path, to: nearest })
    });
    moves.collect()
}

/// A file that only needed another name to be deployed was turned off before, and no entry point.
fn is_turned_on(root: &TargetPath, moves: &[Move<'_>], after: &Side) -> bool {
    moves.iter().any(|Move { from, to }| {
        [from, to].iter().all(|path| split(path).0 == root.as_str())
            && after.discovery.reaches(to, &after.files)
            && after.discovery.unbuilt_entry_point_of(to).is_none()
    })
}

/// Whether all files of a root move within their environment, to where another root deploys them.
fn joins_cluster(
    root: &TargetPath,
    old_files: &RepositoryFiles,
    moves: &[Move<'_>],
    after: &Side,
) -> bool {
    let is_own = |path: &str| is_within(path, root.as_str());
    let moved = Vec::from_iter(moves.iter().filter(|file| is_own(file.from)));
    let is_deployed = |file: &&Move<'_>| {
        after.discovery.reaches(file.to, &after.files) || !after.files.is_manifest(file.to)
    };
    // `clusters/east` is a cluster of its own, whatever happens to its files.
    !is_variant_folder(split(split(root.as_str()).0).1)
        && moved.len() == old_files.paths().filter(|path| is_own(path)).count()
        && moved.iter().all(|file| environment_in(file.from) == environment_in(file.to))
        && moved.iter().all(is_deployed)
}

fn may_be_deployed(path: &str) -> bool {
    object::is_manifest_name(path) || is_module_file(path) || path.ends_with(".hcl")
}

/// Whether an overlay has lost its kustomization, while the directories below it keep theirs.
fn is_split_up(target: &Target, files: &RepositoryFiles) -> bool {
    let overlay = target.as_directory().filter(|own| own.render == Some(Renderer::Kustomize));
    let Some(prefix) = overlay.map(|overlay| overlay.path.prefix()) else { return false };
    let below = files.paths().filter_map(|path| path.strip_prefix(&prefix)).map(split);
    let mut kustomizations =
        below.filter(|(_, name)| object::is_kustomization_name(name)).peekable();
    kustomizations.peek().is_some() && kustomizations.all(|(directory, _)| !directory.is_empty())
}

/// A root whose files all move to others is still the same cluster. As several targets, its objects would
/// seem to go and come.
fn drop_moved_entry_points(
    after: &mut Config,
    before: &mut Config,
    differences: &[Difference],
    moves: &[Move<'_>],
) {
    let names_below = |directory: &TargetPath, is_wanted: fn(&Difference) -> bool| {
        let prefix = directory.prefix();
        let files =
            differences.iter().filter(|file| is_wanted(file) && file.path.starts_with(&prefix));
        BTreeSet::from_iter(files.map(|file| split(&file.path).1))
    };
    let mut moved = Vec::new();
    for old in entry_points(before).filter(|old| entry_points(after).all(|kept| kept != *old)) {
        let left = names_below(old, |file| file.after.is_none());
        let mut arrived = names_below(old, |file| file.before.is_none());
        let mut involved = vec![old.clone()];
        for new in entry_points(after) {
            let mut added = names_below(new, |file| file.before.is_none());
            // A file that gets another name counts under its old one.
            let renamed = moves.iter().filter(|file| {
                file.from.starts_with(&old.prefix()) && file.to.starts_with(&new.prefix())
            });
            added.extend(renamed.map(|file| split(file.from).1));
            if environment_in(old.as_str()) == environment_in(new.as_str())
                && !added.is_disjoint(&left)
            {
                arrived.extend(added);
                involved.push(new.clone());
            }
        }
        if involved.len() > 1 && left.is_subset(&arrived) {
            moved.append(&mut involved);
        }
    }
    let is_moved =
        |path: &TargetPath| moved.iter().any(|root| is_within(path.as_str(), root.as_str()));
    for config in [before, after] {
        retain_targets(config, |target| {
            target.as_directory().is_none_or(|directory| !is_moved(&directory.path))
        });
    }
}

/// Applications that move from a root which stays to a place that nothing deploys are out of use. They
/// would seem to be the root of a new cluster.
pub(super) fn drop_retired_entry_points(
    config: &mut Config,
    files: &RepositoryFiles,
    differences: &[Difference],
) {
    let moves = unedited_moves(differences);
    if moves.is_empty() {
        return;
    }
    let roots = Vec::from_iter(entry_points(config).cloned());
    let arrived = BTreeSet::from_iter(moves.iter().map(|file| file.to));
    let has_only_arrivals = |root: &TargetPath| {
        let mut own = files.paths().filter(|path| is_within(path, root.as_str())).peekable();
        own.peek().is_some() && own.all(|path| arrived.contains(path))
    };
    let (arrivals, others): (Vec<_>, Vec<_>) =
        roots.iter().partition(|root| has_only_arrivals(root));
    let is_retired = |root: &TargetPath| {
        let environment = environment_in(root.as_str());
        arrivals.contains(&root)
            && !is_variant_folder(split(split(root.as_str()).0).1)
            && others.iter().any(|other| environment_in(other.as_str()) == environment)
    };
    retain_targets(config, |target| !entry_point(target).is_some_and(is_retired));
}

/// Adds the targets from before the change that had one of the `orphans`, and are gone.
fn add_removed_targets(config: &mut Config, before: Config, orphans: &[String]) {
    for (environment, name, target) in before.all_targets() {
        let folder = target.source_folder().map(|folder| folder.prefix()).unwrap_or_default();
        let has_lost_file =
            orphans.iter().any(|path| is_within(path, folder.trim_end_matches('/')));
        if !has_lost_file || config.all_targets().any(|(.., other)| is_same_target(target, other)) {
            continue;
        }
        let is_taken = |name: &Label| config.all_targets().any(|(_, taken, _)| taken == name);
        // Its path tells the reader more than a number behind the name of another target.
        let name = unique_name(if is_taken(name) { &folder } else { name.as_str() }, is_taken);
        let targets = &mut config.environments.entry(environment.clone()).or_default().targets;
        targets.extend(name.map(|name| (name, target.clone())));
    }
    config.gitops.helm_secrets |= before.gitops.helm_secrets;
    config.gitops.allow.extend(before.gitops.allow);
    config.gitops.repositories.extend(before.gitops.repositories);
}

fn is_same_target(one: &Target, other: &Target) -> bool {
    let variant = |target: &Target| {
        target.as_directory().map(|folder| (folder.helm.values.clone(), folder.destination.clone()))
    };
    one.source_folder() == other.source_folder() && variant(one) == variant(other)
}

/// The path of a target that Flux or Argo CD starts from.
pub(super) fn entry_point(target: &Target) -> Option<&TargetPath> {
    let directory = target.as_directory()?;
    directory.render?.is_controller().then_some(&directory.path)
}

pub(super) fn entry_points(config: &Config) -> impl Iterator<Item = &TargetPath> {
    config.all_targets().filter_map(|(.., target)| entry_point(target))
}
