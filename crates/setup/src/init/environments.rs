//! Proposes the table of each environment: its place in the order of applies, and `paths`, which tells
//! the verifier whose quorum a file needs.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::Label;
use countersign_manifest::kustomization::{is_within, resolve, split};
use countersign_manifest::object::is_kustomization_name;
use countersign_project::config::{Config, TargetPath};
use countersign_render::discovery::repository::{RepositoryFiles, ancestors};

use crate::targets::init::not_deployed::escape;
use crate::usual_order::usually_before;

/// How the names of the files of a module end.
const MODULE_FILES: [&str; 5] = [".tf", ".tf.json", ".tfvars", ".tofu", ".hcl"];

/// Puts a table before the targets of each environment, if there are several.
pub(super) fn add_to(mut targets: String, config: &Config, files: &RepositoryFiles) -> String {
    if config.environments.len() < 2 {
        return targets;
    }
    for (name, paths) in paths_by_environment(config, files) {
        let mut lines = String::new();
        let patterns = patterns_of(&paths);
        if !patterns.is_empty() {
            lines += "# Other files need the approvers of every environment.\n";
            lines += &format!("paths = {}\n", toml_list(patterns));
        }
        let earlier = usually_before(name, config);
        if !earlier.is_empty() {
            lines += "# `ci merged` applies those first. This does not order Flux or Argo CD.\n";
            lines += &format!("after = {}\n", toml_list(earlier));
        }
        if let Some(start) = targets.find(&format!("[environments.{name}.targets."))
            && !lines.is_empty()
        {
            targets.insert_str(start, &format!("[environments.{name}]\n{lines}\n"));
        }
    }
    targets
}

fn toml_list(texts: impl Into<serde_json::Value>) -> String {
    texts.into().to_string().replace("\",\"", "\", \"")
}

/// A file that no pattern matches needs all quorums, so only what clearly belongs to fewer is listed.
fn paths_by_environment<'c>(
    config: &'c Config,
    files: &RepositoryFiles,
) -> BTreeMap<&'c Label, BTreeSet<String>> {
    let mut paths = BTreeMap::new();
    for name in config.environments.keys() {
        paths.insert(name, own_paths(name, config, files));
    }
    let (of_modules, of_manifests): (Vec<&Label>, Vec<&Label>) =
        config.environments.keys().partition(|name| has_only_modules(name, config));
    if of_modules.is_empty() || of_manifests.is_empty() {
        return paths;
    }

    // An overlay called `dev` does not belong to root modules called `dev`, nor does a shared base.
    let manifests = manifest_directories(files);
    for name in of_modules {
        let modules = inputs_of(name, config, files);
        paths
            .entry(name)
            .or_default()
            .retain(|path| modules.contains(path) || !manifests.contains(path.as_str()));
    }
    let own = paths.clone();
    for name in of_manifests {
        let of_others =
            own.iter().filter(|(other, _)| **other != name).flat_map(|(_, paths)| paths);
        let shared = manifests.iter().filter(|directory| {
            !of_others.clone().any(|path| is_within(path, directory) || is_within(directory, path))
        });
        paths.entry(name).or_default().extend(shared.map(|directory| (*directory).to_owned()));
    }
    paths
}

fn has_only_modules(environment: &Label, config: &Config) -> bool {
    let mut targets = config.all_targets().filter(|(name, ..)| *name == environment);
    targets.all(|(.., target)| target.as_module().is_some())
}

/// The directories of the project that have manifests at any depth, and no file of a module.
fn manifest_directories(files: &RepositoryFiles) -> BTreeSet<&str> {
    let manifests = files
        .project_paths()
        .filter(|path| is_kustomization_name(split(path).1) || files.is_manifest(path));
    let mut directories: BTreeSet<&str> =
        manifests.flat_map(|path| ancestors(path).skip(1)).collect();
    let of_modules =
        files.paths().filter(|path| MODULE_FILES.iter().any(|end| path.ends_with(end)));
    for directory in of_modules.flat_map(ancestors) {
        directories.remove(directory);
    }
    directories
}

/// What only the targets of this environment name, and the directories that have its name.
fn own_paths(environment: &Label, config: &Config, files: &RepositoryFiles) -> BTreeSet<String> {
    let others = config.environments.keys().filter(|other| *other != environment);
    let of_others: BTreeSet<String> =
        others.flat_map(|other| inputs_of(other, config, files)).collect();
    let mut own = inputs_of(environment, config, files);
    own.retain(|folder| !of_others.iter().any(|path| is_within(path, folder)));
    // Flux and Argo CD reach directories such as `apps/prod` from the one that a target names.
    let named = files.paths().filter_map(|path| {
        let end =
            format!("/{path}").find(&format!("/{environment}/"))? + environment.as_str().len();
        path.get(..end).map(str::to_owned)
    });
    own.extend(named);
    own
}

fn patterns_of(own: &BTreeSet<String>) -> Vec<String> {
    let is_outermost =
        |path: &&String| !own.iter().any(|other| other != *path && is_within(path, other));
    own.iter().filter(is_outermost).map(|path| format!("/{}", escape(path))).collect()
}

/// The directories and values files that an environment's targets name, from the repository root.
fn inputs_of(environment: &Label, config: &Config, files: &RepositoryFiles) -> BTreeSet<String> {
    let mut inputs = BTreeSet::new();
    for (.., target) in config.all_targets().filter(|(name, ..)| *name == environment) {
        let built = target.render_settings();
        let values = built.iter().flat_map(|settings| &settings.helm.values).map(String::as_str);
        let paths = target.source_folder().map(TargetPath::as_str).into_iter().chain(values);
        inputs.extend(paths.filter_map(|path| resolve(files.prefix(), path)));
    }
    inputs
}
