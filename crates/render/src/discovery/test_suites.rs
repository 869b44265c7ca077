//! Tells a directory of tests from an environment that is called `test`.

use countersign_manifest::kustomization::split;
use countersign_project::environment_names::is_variant_folder;

use super::repository::ancestors;

/// The files that Chainsaw looks for.
const DEFINITIONS: [&str; 2] = ["chainsaw-test.yaml", "chainsaw-test.yml"];
const DIRECTORIES: [&str; 4] = [".chainsaw-test", "e2e", "test", "tests"];

/// The files that would each show that `path` belongs to a test suite. Its manifests are then inputs and
/// assertions, which nothing deploys. A definition may also lie beside what it tests, so the name of a
/// directory has to agree.
pub(crate) fn definitions_above(path: &str) -> impl Iterator<Item = String> {
    let folders = ancestors(path).take_while(|folder| ancestors(folder).any(is_named_for_tests));
    folders.flat_map(|folder| DEFINITIONS.map(|name| format!("{folder}/{name}")))
}

/// `overlays/test` is an environment.
fn is_named_for_tests(folder: &str) -> bool {
    let (above, name) = split(folder);
    DIRECTORIES.contains(&name) && !is_variant_folder(split(above).1)
}
