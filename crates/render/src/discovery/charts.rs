//! Finds the charts that are deployed by themselves, and the values that each is deployed with.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_manifest::document::effect::Renderer;
use countersign_manifest::document::json::{list, text};
use countersign_manifest::kustomization::{is_within, resolve, split};
use countersign_project::config::is_production;
use countersign_project::config::{HelmOptions, TargetPath};
use countersign_project::environment_names::environment_of_variant;
use serde_json::Value;

use super::builds::Build;
use super::names::label;
use super::repository::{RepositoryFiles, ancestors};
use crate::gitops::source_prefix;

/// Helm refuses longer names of releases.
const MAX_RELEASE_LENGTH: usize = 53;
/// Files such as `values.example.yaml` describe the values.
const NO_DEPLOYMENTS: [&str; 3] = ["example", "sample", "schema"];

/// How a chart is rendered.
pub(super) struct Chart {
    release: String,
    values: Option<ValuesFile>,
}

/// A file such as `values-prod.yaml`.
struct ValuesFile {
    /// Relative to the project.
    path: String,
    /// `prod`
    variant: String,
}

impl Chart {
    pub(super) fn variant(&self) -> Option<&str> {
        self.values.as_ref().map(|values| values.variant.as_str())
    }

    pub(super) fn options(&self) -> HelmOptions {
        HelmOptions {
            release: Some(self.release.clone()),
            values: self.values.iter().map(|file| file.path.clone()).collect(),
            ..HelmOptions::default()
        }
    }
}

/// A build for each chart and set of values. Subcharts and libraries are part of other charts.
pub(super) fn find_charts(
    files: &RepositoryFiles,
    is_candidate: &dyn Fn(&str) -> bool,
) -> Vec<Build> {
    let charts: BTreeMap<&str, Value> = files
        .project_paths()
        .filter(|path| split(path).1 == "Chart.yaml" && is_candidate(split(path).0))
        .map(|path| (split(path).0, files.document(path)))
        .collect_map();
    let dependencies: BTreeSet<String> =
        charts.iter().flat_map(|(folder, chart)| local_dependencies(folder, chart)).collect();
    let mut builds = Vec::new();
    for (folder, metadata) in &charts {
        let is_nested = charts.keys().any(|outer| outer != folder && is_within(folder, outer));
        if is_nested || text(metadata, "/type") == "library" {
            continue;
        }
        let path = files.in_project(folder).map(|path| TargetPath::try_from(path.to_owned()));
        let Some(Ok(path)) = path else { continue };
        let own_files: Vec<&str> = files.paths().filter(|path| is_within(path, folder)).collect();
        let mut reads = BTreeSet::from([(*folder).to_owned()]);
        reads.extend(local_dependencies(folder, metadata));
        let sets = value_sets(folder, &own_files, files);
        // Another chart includes this one, and no values of its own say that it is deployed alone.
        if dependencies.contains(*folder) && sets.iter().all(Option::is_none) {
            continue;
        }
        for values in sets {
            builds.push(Build {
                path: path.clone(),
                renderer: Renderer::Helm,
                namespace: None,
                chart: Some(Chart { release: release_name(metadata), values }),
                reads: reads.clone(),
                sources: remote_sources(metadata, &own_files),
            });
        }
    }
    builds
}

fn release_name(metadata: &Value) -> String {
    let name: String = text(metadata, "/name").chars().take(MAX_RELEASE_LENGTH).collect();
    label(&name).map_or_else(|| "release".to_owned(), |name| name.to_string())
}

/// The folders of the dependencies that are named by `file://`.
fn local_dependencies(folder: &str, metadata: &Value) -> Vec<String> {
    let repositories = list(metadata, "/dependencies").iter().map(|one| text(one, "/repository"));
    repositories.filter_map(|url| resolve(folder, url.strip_prefix("file://")?)).collect()
}

/// Where the dependencies come from that are not in `charts/`.
fn remote_sources(metadata: &Value, own_files: &[&str]) -> BTreeSet<String> {
    let is_vendored = |name: &str| {
        own_files.iter().flat_map(|path| ancestors(path)).any(|path| {
            let (above, entry) = split(path);
            split(above).1 == "charts" && entry.starts_with(name)
        })
    };
    list(metadata, "/dependencies")
        .iter()
        .filter(|dependency| !is_vendored(text(dependency, "/name")))
        .filter_map(|dependency| source_prefix(text(dependency, "/repository")))
        .collect()
}

/// The values files beside a chart, each of which is a deployment; `None` for its defaults alone.
fn value_sets(
    folder: &str,
    own_files: &[&str],
    files: &RepositoryFiles,
) -> Vec<Option<ValuesFile>> {
    let mut sets = Vec::new();
    for path in own_files {
        let below = path.get(folder.len()..).unwrap_or_default().trim_start_matches('/');
        if let Some((variant, path)) = values_variant(below).zip(files.in_project(path)) {
            sets.push(Some(ValuesFile { path: path.to_owned(), variant: variant.to_owned() }));
        }
    }
    // With a file for each environment, the defaults are not deployed, and often cannot be built.
    // Without a name they would count as production, so a file for production replaces them too.
    let has_production = sets.iter().flatten().any(|values| {
        environment_of_variant(&values.variant).is_some_and(|name| is_production(&name))
    });
    if sets.len() < 2 && !has_production {
        sets.insert(0, None);
    }
    sets
}

/// `prod` for `values-prod.yaml`, `values.prod.yaml`, `values/prod.yaml` or `prod-values.yaml`.
fn values_variant(path_in_chart: &str) -> Option<&str> {
    let stem = path_in_chart.strip_suffix(".yaml").or(path_in_chart.strip_suffix(".yml"))?;
    let after =
        stem.strip_prefix("values").and_then(|rest| rest.strip_prefix(['-', '.', '_', '/']));
    let before = stem.strip_suffix("values").and_then(|rest| rest.strip_suffix(['-', '.', '_']));
    after.or(before).filter(|variant| !variant.contains('/') && !NO_DEPLOYMENTS.contains(variant))
}
