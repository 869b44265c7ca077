//! Proposes the table of each environment: its place in the order of applies, and `paths`, which tells
//! the verifier whose quorum a file needs.

use std::collections::BTreeSet;

use countersign_core::document::ids::Label;
use countersign_manifest::kustomization::{is_within, resolve};
use countersign_project::config::{Config, TargetPath};
use countersign_render::discovery::repository::RepositoryFiles;

use crate::targets::init::not_deployed::escape;
use crate::usual_order::usually_before;

/// Puts a table before the targets of each environment, if there are several.
pub(super) fn add_to(mut targets: String, config: &Config, files: &RepositoryFiles) -> String {
    if config.environments.len() < 2 {
        return targets;
    }
    for name in config.environments.keys() {
        let mut lines = String::new();
        let patterns = patterns_of(name, config, files);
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

/// A file that no pattern matches needs all quorums, so only what clearly belongs to one environment is listed.
fn patterns_of(environment: &Label, config: &Config, files: &RepositoryFiles) -> Vec<String> {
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
