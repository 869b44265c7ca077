//! Records what a build reads, so that a plan can bind it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use countersign_risk::objects::facts::Question;
use serde::Serialize;

use super::failure::{Built, Failure};
use super::helm::ChartRelease;
use super::kustomize::Overlay;
use super::tree::{Blob, Tree};
use super::vocabulary::Vocabulary;

/// What one application is built from.
#[derive(Clone, Debug, Default)]
pub(super) struct Inputs {
    /// Files and whole folders of this repository, including those that were sought in vain.
    pub(super) paths: BTreeSet<String>,
    /// Those of the `paths` that it only may read: a folder with the name of one in a repository that is
    /// not available, or the whole repository.
    pub(super) guessed_paths: BTreeSet<String>,
    /// The folders of its kustomizations. A build that failed may need any file in them.
    pub(super) nearby: BTreeSet<String>,
    /// The folders in `paths` that are charts which do not use `.Files`.
    pub(super) charts_without_files: BTreeSet<String>,
    /// Whether references could not be followed, so that they may lead to any file.
    pub(super) lost_track: bool,
    /// What was downloaded, by address.
    pub(super) downloads: BTreeMap<String, Download>,
    /// Digests of values from other objects, by their names.
    pub(super) values: BTreeMap<String, String>,
    /// Digests of inputs that the cluster may turn into other objects than a build here does.
    pub(super) conditional: BTreeSet<String>,
    /// The APIs from Git that its charts are told about.
    pub(super) apis: BTreeSet<String>,
    /// The name of a HelmRelease's chart. If the chart is unavailable, its address tells.
    pub(super) chart: Option<String>,
    /// Whether one cluster stands for all, so that nothing shows which of them a selector takes.
    pub(super) assumes_clusters: bool,
    /// The releases that were rendered, by namespace and name.
    pub(super) releases: BTreeMap<String, Arc<ChartRelease>>,
    /// Digests of the charts and values that Helm failed on.
    pub(super) failed_releases: BTreeSet<String>,
    /// Why parts were left out.
    pub(super) gaps: BTreeSet<Failure>,
    /// Why its releases cannot be installed, although they render.
    pub(super) refusals: BTreeSet<Refusal>,
    /// The kustomizations without any setting that Argo CD gives to Kustomize.
    pub(super) empty_kustomizations: BTreeSet<String>,
    /// The kinds and names of the objects that Flux skips, because they have no `apiVersion`.
    pub(super) without_api_version: BTreeSet<[String; 2]>,
    /// Whether one of several sources, or a dependency of a chart, was left out as a whole.
    pub(super) is_partial: bool,
    /// The digests of the builds that an outline had no need for. Their objects are missing.
    pub(super) skipped: Vec<String>,
    /// The ids of the values files of those builds, except empty ones.
    pub(super) skipped_values: BTreeSet<String>,
    /// The words in the sources of those builds.
    pub(super) vocabularies: Vec<Arc<Vocabulary>>,
    /// The objects of other applications that decide what it builds.
    pub(super) needs: BTreeSet<Question>,
    /// The ConfigMaps and Secrets that were sought in vain.
    pub(super) missing_values: BTreeSet<Question>,
    /// Whether Secrets have placeholders for values that a plugin would decrypt.
    pub(super) has_undecrypted_secrets: bool,
    /// URLs that could not be downloaded.
    pub(super) unavailable: BTreeSet<String>,
    /// Those of them that may mean this repository, because it has the path that was asked for.
    pub(super) aliases: BTreeSet<String>,
    /// The local kustomizations that Kustomize was run on.
    pub(super) overlays: Vec<Arc<Overlay>>,
}

/// Why a release that renders cannot be installed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(untagged)]
pub(super) enum Refusal {
    /// What the schema of the chart says about the values.
    Schema(String),
    /// Flux gives the output of Helm to Kustomize, which refuses a duplicate key.
    DuplicateKey { template: String, path: String },
}

/// A remote chart, base or file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Download {
    pub(super) digest: String,
    /// Whether the manifest names the digest, so that the controller gets the same bytes.
    pub(super) pinned: bool,
}

impl Inputs {
    pub(super) fn extend(&mut self, other: &Self) {
        let Self {
            paths,
            guessed_paths,
            nearby,
            charts_without_files,
            lost_track,
            downloads,
            values,
            conditional,
            apis,
            chart,
            assumes_clusters,
            releases,
            failed_releases,
            gaps,
            refusals,
            empty_kustomizations,
            without_api_version,
            is_partial,
            skipped,
            skipped_values,
            vocabularies,
            needs,
            missing_values,
            has_undecrypted_secrets,
            unavailable,
            aliases,
            overlays,
        } = other.clone();
        for path in paths {
            if guessed_paths.contains(&path) {
                self.guess(path);
            } else {
                self.guessed_paths.remove(&path);
                self.paths.insert(path);
            }
        }
        self.nearby.extend(nearby);
        self.charts_without_files.extend(charts_without_files);
        self.lost_track |= lost_track;
        self.downloads.extend(downloads);
        self.values.extend(values);
        self.conditional.extend(conditional);
        self.apis.extend(apis);
        self.chart = self.chart.take().or(chart);
        self.assumes_clusters |= assumes_clusters;
        self.releases.extend(releases);
        self.failed_releases.extend(failed_releases);
        self.gaps.extend(gaps);
        self.refusals.extend(refusals);
        self.empty_kustomizations.extend(empty_kustomizations);
        self.without_api_version.extend(without_api_version);
        self.is_partial |= is_partial;
        self.skipped.extend(skipped);
        self.skipped_values.extend(skipped_values);
        self.vocabularies.extend(vocabularies);
        self.needs.extend(needs);
        self.missing_values.extend(missing_values);
        self.has_undecrypted_secrets |= has_undecrypted_secrets;
        self.unavailable.extend(unavailable);
        self.aliases.extend(aliases);
        self.overlays.extend(overlays);
    }

    /// Whether all that was left out is a download or a plugin.
    pub(super) fn has_only_external_gaps(&self) -> bool {
        self.gaps.iter().all(|gap| gap.is_external())
    }

    /// Whether `path` is a chart whose side values files only count if a release names them. A build
    /// that failed may use any file of a chart.
    pub(super) fn ignores_side_values_of(&self, path: &str) -> bool {
        self.has_only_external_gaps() && self.charts_without_files.contains(path)
    }

    /// Records a file, or everything in a folder.
    pub(super) fn record(&mut self, tree: &Tree, path: &str) {
        if tree.is_local {
            self.guessed_paths.remove(path);
            self.paths.insert(path.to_owned());
            self.paths.extend(tree.submodules_around(path).cloned());
        }
    }

    /// Records a path of this repository that the build only may read.
    pub(super) fn guess(&mut self, path: String) {
        if self.paths.insert(path.clone()) {
            self.guessed_paths.insert(path);
        }
    }

    /// Records everything beside the kustomizations.
    pub(super) fn widen(&mut self) {
        self.paths.extend(self.nearby.iter().cloned());
    }

    /// Finds and records a file.
    pub(super) fn file(&mut self, tree: &Tree, path: &str) -> Built<Blob> {
        let real = tree.follow(path, self)?;
        self.record(tree, &real);
        tree.files.get(&real).cloned().ok_or_else(|| Failure::missing(path))
    }

    /// Records a failure, so that the other parts can still be built.
    pub(super) fn tolerate<T>(&mut self, part: Built<T>) -> Option<T> {
        part.map_err(|failure| self.gaps.insert(failure)).ok()
    }
}
