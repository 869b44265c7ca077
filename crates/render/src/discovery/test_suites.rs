//! Tells a directory of tests from an environment that is called `test`.

use super::repository::ancestors;

/// The files that Chainsaw and `kyverno test` look for.
const DEFINITIONS: [&str; 3] = ["chainsaw-test.yaml", "chainsaw-test.yml", "kyverno-test.yaml"];
const DIRECTORIES: [&str; 5] = [".chainsaw-test", ".kyverno-test", "e2e", "test", "tests"];

/// The files that would each show that `path` belongs to a test suite. Its manifests are then inputs and
/// assertions, which nothing deploys. A definition may also lie beside the policy that it tests, so the
/// name of a directory has to agree.
pub(crate) fn definitions_above(path: &str) -> impl Iterator<Item = String> {
    let is_for_tests = |folder: &&str| folder.split('/').any(|name| DIRECTORIES.contains(&name));
    let folders = ancestors(path).take_while(is_for_tests);
    folders.flat_map(|folder| DEFINITIONS.map(|name| format!("{folder}/{name}")))
}
