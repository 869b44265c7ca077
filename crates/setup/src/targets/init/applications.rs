//! Finds applications that live among manifests, such as `src/web` with its `k8s` directory. Their code
//! and lock files reach a cluster only through an image, whose new tag people sign.

use std::collections::{BTreeMap, BTreeSet};

use countersign_manifest::kustomization::{is_within, split};
use countersign_render::discovery::repository::ancestors;

use super::file_kind::{FileKind, extension, is_build_file, related_build_files};

/// Pipelines run what is in directories of this name.
pub(super) const SCRIPTS_FOLDER: &str = "scripts";

/// A directory with a build file.
#[derive(Default)]
pub(super) struct Application<'f> {
    /// Patterns for the names of its code and its build files.
    pub(super) names: BTreeSet<String>,
    /// Its subdirectories with scripts, or with something that is deployed.
    pub(super) gated: BTreeSet<&'f str>,
}

/// The outermost applications, by their directories. `used` has what targets are known to read.
pub(super) fn find<'f>(
    kinds: &BTreeMap<&'f str, FileKind>,
    used: &BTreeSet<String>,
) -> BTreeMap<&'f str, Application<'f>> {
    // A chart, a module or a kustomization can read whatever lies below it.
    let reading: BTreeSet<&str> = (kinds.iter())
        .filter(|(path, kind)| **kind == FileKind::Deployed && !only_builds_images(split(path).1))
        .map(|(path, _)| split(path).0)
        .chain(used.iter().map(String::as_str))
        .collect();
    let is_free = |folder: &&str| {
        !folder.is_empty()
            && !ancestors(folder)
                .any(|above| reading.contains(above) || split(above).1 == SCRIPTS_FOLDER)
    };
    let with_build_file =
        kinds.keys().map(|path| split(path)).filter(|(_, name)| is_build_file(name));
    let folders: BTreeSet<&str> =
        with_build_file.map(|(folder, _)| folder).filter(is_free).collect();

    let mut found: BTreeMap<&str, Application<'_>> = BTreeMap::new();
    for (path, kind) in kinds {
        let Some(folder) = ancestors(path).filter(|above| folders.contains(above)).last() else {
            continue;
        };
        let application = found.entry(folder).or_default();
        let (parent, name) = split(path);
        let scripts = ancestors(parent).find(|above| split(above).1 == SCRIPTS_FOLDER);
        if scripts.is_some() || ancestors(parent).any(|above| reading.contains(above)) {
            let subfolder = ancestors(parent).find(|above| split(above).0 == folder);
            application.gated.extend(scripts.or(subfolder));
        } else if is_build_file(name) {
            application.names.extend(related_build_files(name).map(str::to_owned));
        } else if *kind == FileKind::Code {
            application.names.insert(format!("*.{}", extension(name).to_lowercase()));
        }
    }
    for application in found.values_mut() {
        let gated = application.gated.clone();
        application
            .gated
            .retain(|inner| !gated.iter().any(|outer| outer != inner && is_within(inner, outer)));
    }
    found
}

/// These deploy only the manifests that they name.
fn only_builds_images(name: &str) -> bool {
    name.starts_with("skaffold.") || name == "Tiltfile"
}
