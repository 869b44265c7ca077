//! Derives the environment and target name of root modules from common folder layouts.

use std::collections::BTreeMap;

use countersign_core::document::ids::Label;
use countersign_project::environment_names::{
    environment_in, environment_of_variant, is_environment_name,
};
use countersign_render::discovery::names::{label, unique_name};

/// Words that identify a folder as an environment.
const ENVIRONMENTS: [&str; 30] = [
    "acc",
    "acceptance",
    "beta",
    "canary",
    "common",
    "demo",
    "dev",
    "develop",
    "development",
    "global",
    "integration",
    "management",
    "mgmt",
    "nonprod",
    "perf",
    "preprod",
    "preview",
    "prd",
    "prod",
    "production",
    "qa",
    "sandbox",
    "shared",
    "staging",
    "stage",
    "stg",
    "test",
    "testing",
    "tst",
    "uat",
];

/// Folders that only group other folders.
const GROUPING_FOLDERS: [&str; 14] = [
    "account",
    "accounts",
    "aws",
    "deployments",
    "env",
    "environment",
    "environments",
    "envs",
    "infra",
    "infrastructure",
    "live",
    "stacks",
    "terraform",
    "tofu",
];

/// The environment that `FOLDER/VARIANT` suggests.
pub(super) fn environment_of(path: &str) -> Option<Label> {
    let (folder, variant) = path.rsplit_once('/').unwrap_or((path, ""));
    environment_of_variant(variant).or_else(|| environment_in(&format!("{folder}/")))
}

/// The environment and name of each module that a search has found: the shortest end of its path
/// that no other of the environment has, or `main` if its path says no more than the environment.
pub(super) fn in_environments(
    paths: &[&str],
    environment_of: &dyn Fn(&str) -> Label,
    main: &Label,
) -> Vec<(Label, Label)> {
    let is_telling = |part: &&str| {
        !matches!(*part, "" | ".")
            && !is_environment_name(part)
            && !GROUPING_FOLDERS.contains(&part.to_lowercase().as_str())
    };
    let modules: Vec<(Label, Vec<&str>)> = paths
        .iter()
        .map(|path| (environment_of(path), path.split('/').filter(is_telling).collect()))
        .collect();
    let mut placed: Vec<(Label, Label)> = Vec::new();
    for (environment, parts) in &modules {
        let is_unique = |end: &&[&str]| {
            modules.iter().filter(|(other, its)| other == environment && its.ends_with(end)).count()
                == 1
        };
        let mut ends = (0..parts.len()).rev().filter_map(|start| parts.get(start..));
        let name =
            label(&ends.find(is_unique).unwrap_or(parts).join("-")).unwrap_or_else(|| main.clone());
        let is_taken = |name: &Label| {
            name.as_str() == "rules"
                || placed.iter().any(|(other, its)| other == environment && its == name)
        };
        let name = unique_name(name.as_str(), is_taken).unwrap_or(name);
        placed.push((environment.clone(), name));
    }
    placed
}

/// Returns the environment and name for each path that the user has listed. One that suggests no
/// environment is its own. The name is empty if the environment suffices.
pub(super) fn from_paths(paths: &[&str]) -> Vec<(String, String)> {
    let split: Vec<ModulePath<'_>> = paths.iter().map(|path| ModulePath::parse(path)).collect();
    let mut found: Vec<(String, String)> = Vec::new();
    for (at, one) in split.iter().enumerate() {
        let others: Vec<&ModulePath<'_>> = split
            .iter()
            .enumerate()
            .filter(|(other, two)| *other != at && two.environment == one.environment)
            .map(|(_, two)| two)
            .collect();
        let end = |of: &ModulePath<'_>, count: usize| {
            of.rest.get(of.rest.len().saturating_sub(count)..).unwrap_or_default().join("-")
        };
        // Use the shortest unique suffix.
        let counts = 1..=one.rest.len().max(1);
        let name = counts
            .map(|count| (end(one, count), count))
            .find(|(name, count)| others.iter().all(|two| end(two, *count) != *name));
        let name = name.map_or_else(|| one.rest.join("-"), |(name, _)| name);
        found.push(match one.environment {
            Some(environment) => (environment.to_owned(), name),
            None => (name, String::new()),
        });
    }
    // Different paths can still yield the same name, such as `a-b/c` and `a/b-c`.
    let mut seen: BTreeMap<(String, String), usize> = BTreeMap::new();
    for one in &mut found {
        let count = seen.entry(one.clone()).or_default();
        *count += 1;
        if *count > 1 {
            let (environment, name) = &mut *one;
            let part = if name.is_empty() { environment } else { name };
            part.push_str(&format!("-{count}"));
        }
    }
    found
}

/// A module path, split into its environment and the remaining segments.
struct ModulePath<'p> {
    environment: Option<&'p str>,
    /// The segments that identify the module.
    rest: Vec<&'p str>,
}

impl<'p> ModulePath<'p> {
    fn parse(path: &'p str) -> Self {
        let parts: Vec<&str> = path.split('/').filter(|part| !part.is_empty()).collect();
        let is_environment = |part: &&str| {
            let lower = part.to_lowercase();
            lower.split(['-', '_', '.']).any(|word| ENVIRONMENTS.contains(&word))
        };
        let at = parts.iter().position(is_environment);
        let rest = parts.iter().enumerate().filter(|(index, part)| {
            Some(*index) != at && !GROUPING_FOLDERS.contains(&part.to_lowercase().as_str())
        });
        let rest: Vec<&str> = rest.map(|(_, part)| *part).collect();
        let rest = if rest.is_empty() && at.is_none() { parts.clone() } else { rest };
        Self { environment: at.and_then(|at| parts.get(at).copied()), rest }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn modules_are_named_after_their_folders() {
        for (paths, expected) in [
            (&["environments/dev", "environments/prod"][..], &["dev/", "prod/"][..]),
            (
                &["stage/data/mysql", "stage/web", "prod/data/mysql"],
                &["stage/mysql", "stage/web", "prod/mysql"],
            ),
            (&["live/prod/eu/vpc", "live/prod/us/vpc"], &["prod/eu-vpc", "prod/us-vpc"]),
            (&["web/envs/acme-prod", "db/envs/acme-prod"], &["acme-prod/web", "acme-prod/db"]),
            (&["network", "cluster"], &["network/", "cluster/"]),
            (&["a/x", "b/x"], &["a-x/", "b-x/"]),
            (&["prod/a-b/c", "prod/a/b-c", "prod/d/c"], &["prod/a-b-c", "prod/b-c", "prod/d-c"]),
            (&["prod", "prod/dns"], &["prod/", "prod/dns"]),
        ] {
            let found: Vec<String> = super::from_paths(paths)
                .into_iter()
                .map(|(environment, name)| format!("{environment}/{name}"))
                .collect();
            assert_eq!(found, expected, "{paths:?}");
        }
    }
}
