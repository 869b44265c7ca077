//! Leaves out the discovered targets that the repository shows not to be deployed. Their files are then shown
//! as text. An author could fake these signs, so the gate does not follow them.

use countersign_manifest::kustomization::{commented_items, resolve, split};
use countersign_manifest::object;
use countersign_project::config::{Config, Target};
use countersign_project::environment_names::environment_in;
use countersign_render::discovery::builds::is_sample;
use countersign_render::discovery::repository::{RepositoryFiles, ancestors_and_root};

use super::removed_targets;
use super::targets::{kustomization_in, overlay_path, retain_targets};

pub(super) fn drop_from(config: &mut Config, files: &RepositoryFiles) {
    retain_targets(config, |target| !is_commented_out(target, files));
    // Beside real targets, the Applications in `tests/` are the expected output of a chart.
    if config.all_targets().any(|(.., target)| !is_sample_entry_point(target)) {
        retain_targets(config, |target| !is_sample_entry_point(target));
    }
}

/// Below the top, the name of the root itself does not count: `clusters/docs` may be a cluster.
fn is_sample_entry_point(target: &Target) -> bool {
    removed_targets::entry_point(target).is_some_and(|path| match split(path.as_str()) {
        // Applications that make backups would be deployed by another root.
        ("", name) => is_sample(name) || name == "backup",
        (above, _) => is_sample(above),
    })
}

/// Whether a kustomization above an overlay or entry point has it only as a comment, which is how people turn one off.
fn is_commented_out(target: &Target, files: &RepositoryFiles) -> bool {
    let entry_point = removed_targets::entry_point(target).map(|path| path.as_str());
    let Some(directory) = overlay_path(target).or(entry_point) else { return false };
    // An environment is often deployed by itself.
    if environment_in(split(directory).1).is_some() {
        return false;
    }
    // The kustomization names the directory of an overlay, but a file of an entry point.
    let is_target = |item: &str| match entry_point {
        Some(_) => object::is_manifest_name(item) && split(item).0 == directory,
        None => item == directory,
    };
    ancestors_and_root(directory).skip(1).any(|above| {
        let text = kustomization_in(above, files).unwrap_or_default();
        commented_items(&text).filter_map(|item| resolve(above, item)).any(|item| is_target(&item))
    })
}
