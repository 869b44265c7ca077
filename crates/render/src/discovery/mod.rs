//! Finds what a repository deploys: overlays, charts, and the entry points of Flux and Argo CD.

pub mod builds;
mod charts;
pub mod names;
pub mod repository;
pub(crate) mod test_suites;
mod undeclared;

pub use self::undeclared::Undeclared;

use self::builds::is_sample;
use self::repository::RepositoryFiles;

/// Only a file with one of these can declare an application.
const CONTROLLER_GROUPS: [&str; 4] = [
    "argoproj.io/v1alpha1",
    "kustomize.toolkit.fluxcd.io",
    "helm.toolkit.fluxcd.io",
    "fluxcd.controlplane.io/",
];

/// Whether any manifest may declare an application. Following them runs programs, so ask this first.
pub fn may_have_applications(files: &RepositoryFiles) -> bool {
    let is_yaml = |path: &&str| path.ends_with(".yaml") || path.ends_with(".yml");
    let paths = || files.project_paths().filter(is_yaml).filter(|path| !is_sample(path));
    files.read_ahead(paths());
    let mut texts = paths().filter_map(|path| files.text(path));
    texts.any(|text| CONTROLLER_GROUPS.iter().any(|group| text.contains(group)))
}
