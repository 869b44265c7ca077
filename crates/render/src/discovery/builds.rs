//! Finds the folders that Kustomize or Helm builds for deployment: the overlays and charts that
//! nothing else includes. Nothing is run, so the result is the same on every machine.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::Label;
use countersign_manifest::document::effect::Renderer;
use countersign_manifest::document::json::{list, text};
use countersign_manifest::kustomization::{self, is_within, resolve, split};
use countersign_manifest::object;
use countersign_project::config::{DirectoryTarget, TargetPath};
use countersign_project::environment_names::{
    environment_in, environment_of_folder, environment_of_variant, is_environment_name,
    is_variant_folder,
};
use serde_json::{Value, json};

use super::charts::{Chart, find_charts};
use super::names::MANIFESTS;
use super::repository::{RepositoryFiles, ancestors, ancestors_and_root};
use crate::gitops::source_prefix;

/// The default namespace of `kubectl`.
pub const DEFAULT_NAMESPACE: &str = "default";
/// Folders that keep parts for overlays elsewhere, whether or not each part is in use.
const LIBRARY_FOLDERS: [&str; 4] = ["base", "bases", "bundles", "components"];
/// Overlays that only hold what those beside them have in common.
const SHARED_OVERLAYS: [&str; 3] = ["base", "common", "shared"];
/// Folders whose overlays and charts show or test something. `test` is often an environment.
const SAMPLE_FOLDERS: [&str; 6] = ["docs", "example", "examples", "fixtures", "testdata", "tests"];

/// An overlay, or a chart with one set of values.
pub struct Build {
    /// Relative to the project.
    pub path: TargetPath,
    /// Kustomize or Helm.
    pub renderer: Renderer,
    /// The namespace that it sets.
    pub namespace: Option<Label>,
    pub(super) chart: Option<Chart>,
    /// The files and whole folders that it reads, from the repository root.
    pub(super) reads: BTreeSet<String>,
    /// Where its remote bases and charts come from, as entries of `allow`.
    pub sources: BTreeSet<String>,
}

impl Build {
    /// The target that plans what it builds.
    pub fn target(&self) -> DirectoryTarget {
        let mut target = DirectoryTarget::new(self.path.clone());
        target.namespace = self.namespace.clone().or_else(|| DEFAULT_NAMESPACE.parse().ok());
        target.render = Some(self.renderer);
        target.helm = self.chart.as_ref().map(Chart::options).unwrap_or_default();
        target
    }

    /// Its path, followed by the name of its values if the chart has several.
    pub fn full_name(&self) -> String {
        let folder = if self.path.is_project() { MANIFESTS } else { self.path.as_str() };
        match self.chart.as_ref().and_then(Chart::variant) {
            Some(variant) => format!("{folder}-{variant}"),
            None => folder.to_owned(),
        }
    }

    /// The environment that its path or its values suggest. The name of a chart suggests none.
    pub fn environment(&self) -> Option<Label> {
        match &self.chart {
            Some(chart) => (chart.variant().and_then(environment_of_variant))
                .or_else(|| environment_in(split(self.path.as_str()).0))
                .or_else(|| environment_of_folder(self.path.as_str())),
            None => environment_in(self.path.as_str()),
        }
    }

    /// Its values or its kustomization, relative to the project.
    pub fn example(&self, files: &RepositoryFiles) -> Option<String> {
        let names = ["values.yaml"].into_iter().chain(object::KUSTOMIZATION_NAMES);
        let mut paths = names.map(|name| format!("{}{name}", self.path.prefix()));
        paths.find(|path| files.contains(&format!("{}{path}", files.prefix())))
    }

    /// Whether it reads a file, given from the repository root.
    pub fn reads(&self, path: &str) -> bool {
        ancestors_and_root(path).any(|above| self.reads.contains(above))
    }

    /// Whether it reads anything in a folder, given from the repository root.
    pub fn reads_within(&self, folder: &str) -> bool {
        self.reads.iter().any(|path| is_within(path, folder) || is_within(folder, path))
    }
}

/// The table of countersign.toml for a target that was discovered.
pub fn target_lines(target: &DirectoryTarget, environment: &Label, name: &Label) -> Vec<String> {
    let mut lines = vec![
        format!("[environments.{environment}.targets.{name}]"),
        "kind = \"directory\"".to_owned(),
        format!("path = {}", json!(target.path)),
    ];
    if let Some(namespace) = &target.namespace {
        lines.push(format!("namespace = \"{namespace}\"   # for objects without a namespace"));
    }
    lines.extend(render_lines(target));
    lines
}

/// The lines that make a target plan what is built from its folder.
pub fn render_lines(target: &DirectoryTarget) -> Vec<String> {
    let mut lines = vec![format!("render = {}", json!(target.render))];
    if let Some(release) = &target.helm.release {
        lines.push(format!("helm.release = {}", json!(release)));
    }
    if !target.helm.values.is_empty() {
        lines.push(format!("helm.values = {}", json!(target.helm.values)));
    }
    lines
}

/// Which builds are wanted beside those that are deployed.
#[derive(Clone, Copy, Default)]
pub struct BuildSearch {
    /// Kustomizations that only list files.
    pub builds_lists: bool,
    /// Examples and tests.
    pub includes_samples: bool,
}

impl BuildSearch {
    /// The builds in `scope`, a folder of the project.
    pub fn find(self, files: &RepositoryFiles, scope: &TargetPath) -> Vec<Build> {
        let scope = format!("{}{}", files.prefix(), scope.prefix());
        let scope = scope.trim_end_matches('/');
        let is_candidate = |folder: &str| {
            is_within(folder, scope)
                && (folder == scope || !files.is_in_test_suite(folder))
                && (self.includes_samples
                    || !is_sample(folder.get(scope.len()..).unwrap_or_default()))
        };
        let overlays = Kustomizations::read(files).find_overlays(&is_candidate, self.builds_lists);
        with_charts(overlays, files, &is_candidate)
    }
}

/// The builds in `scope` that are deployed.
pub fn find_builds(files: &RepositoryFiles, scope: &TargetPath) -> Vec<Build> {
    BuildSearch::default().find(files, scope)
}

fn with_charts(
    mut builds: Vec<Build>,
    files: &RepositoryFiles,
    is_candidate: &dyn Fn(&str) -> bool,
) -> Vec<Build> {
    let mut charts = find_charts(files, is_candidate);
    // Kustomize inflates these charts itself, or deploys a remote one in their place.
    charts.retain(|chart| {
        let file = format!("{}{}Chart.yaml", files.prefix(), chart.path.prefix());
        !builds.iter().any(|overlay| {
            if overlay.path == chart.path {
                !overlay.sources.is_empty()
            } else {
                overlay.reads(&file)
            }
        })
    });
    // Take any other folder that is both for a chart.
    builds.retain(|overlay| !charts.iter().any(|chart| chart.path == overlay.path));
    builds.append(&mut charts);
    builds.sort_by(|a, b| a.path.cmp(&b.path));
    builds
}

/// Whether a folder is below one with a name like `examples`.
pub fn is_sample(folder: &str) -> bool {
    folder.split('/').any(|part| SAMPLE_FOLDERS.contains(&part))
}

/// The files and folders that any kustomization of the repository names.
pub fn kustomized_paths(files: &RepositoryFiles) -> BTreeSet<String> {
    let all = Kustomizations::read(files).by_folder;
    all.into_values().flat_map(|kustomization| kustomization.entries).collect()
}

/// The directories of bases that kustomizations elsewhere include, each with one of those bases.
pub fn directories_of_bases(files: &RepositoryFiles) -> BTreeMap<String, String> {
    let all = Kustomizations::read(files).by_folder;
    let mut found = BTreeMap::new();
    for kustomization in all.values() {
        let folder = split(&kustomization.file).0;
        let entries = kustomization::resources(&kustomization.document);
        for base in entries.filter_map(|entry| resolve(folder, entry)) {
            let parent = split(&base).0.to_owned();
            if !files.contains(&base) && !parent.is_empty() && !is_within(folder, &parent) {
                found.insert(parent, base);
            }
        }
    }
    found
}

/// The overlays that others include, each with those others. Nothing in Git tells whether such an overlay
/// is also deployed by itself.
pub fn included_overlays(files: &RepositoryFiles) -> BTreeMap<String, Vec<String>> {
    let all = Kustomizations::read(files);
    let may_be_deployed = |folder: &&String| {
        let (above, name) = split(folder);
        let is_variant = is_variant_folder(split(above).1) && !SHARED_OVERLAYS.contains(&name);
        (is_variant || is_environment_name(name)) && all.is_overlay(folder)
    };
    let mut found = BTreeMap::<String, Vec<String>>::new();
    for (outer, kustomization) in &all.by_folder {
        for inner in kustomization.entries.iter().filter(may_be_deployed) {
            found.entry(inner.clone()).or_default().push(outer.clone());
        }
    }
    found
}

struct Kustomization {
    file: String,
    document: Value,
    /// The files and folders that it names, from the repository root.
    entries: Vec<String>,
}

/// All kustomizations of a repository. An overlay may include those outside the project.
struct Kustomizations<'f> {
    files: &'f RepositoryFiles,
    by_folder: BTreeMap<String, Kustomization>,
}

impl<'f> Kustomizations<'f> {
    fn read(files: &'f RepositoryFiles) -> Self {
        let mut by_folder = BTreeMap::new();
        for file in files.paths().filter(|path| object::is_kustomization_name(split(path).1)) {
            let (folder, _) = split(file);
            let document = files.document(file);
            // Flux has objects of the same kind, often in a file of the same name.
            if document.get("spec").is_some() {
                continue;
            }
            let mut named = kustomization::entries(&document);
            named.extend(local_charts(&document));
            let entries = named.iter().filter_map(|entry| resolve(folder, entry)).collect();
            let file = file.to_owned();
            by_folder.insert(folder.to_owned(), Kustomization { file, document, entries });
        }
        Self { files, by_folder }
    }

    fn find_overlays(&self, is_candidate: &dyn Fn(&str) -> bool, builds_lists: bool) -> Vec<Build> {
        let visible: BTreeSet<&str> = self.files.project_paths().collect();
        let candidates: Vec<(&str, &Kustomization)> = self
            .by_folder
            .iter()
            .map(|(folder, kustomization)| (folder.as_str(), kustomization))
            .filter(|(folder, own)| visible.contains(own.file.as_str()) && is_candidate(folder))
            .collect();
        let included: BTreeSet<&str> =
            candidates.iter().flat_map(|(_, own)| &own.entries).map(String::as_str).collect();
        let libraries = libraries(&candidates);
        let tops: Vec<&str> = candidates
            .iter()
            .filter(|(_, own)| text(&own.document, "/kind") != "Component")
            .map(|(folder, _)| *folder)
            .filter(|folder| !included.contains(folder) || self.is_environment(folder))
            .filter(|folder| !ancestors(folder).any(|above| libraries.contains(above)))
            .filter(|folder| !self.is_part_of_overlay(folder))
            .collect();
        // Mere lists of files deploy those files as they are, so they can do without Kustomize.
        let needs_kustomize = tops
            .iter()
            .flat_map(|top| self.with_included(top))
            .any(|(folder, own)| kustomization::transforms(folder, &own.document));
        tops.iter()
            .filter(|_| needs_kustomize || builds_lists)
            .filter_map(|top| self.build(top))
            .collect()
    }

    /// Whether it is an overlay such as `staging`, which is deployed although `prod` includes it.
    fn is_environment(&self, folder: &str) -> bool {
        let (above, name) = split(folder);
        is_environment_name(name)
            && !ancestors_and_root(above).any(|outer| self.includes(outer, folder))
            && self.is_overlay(folder)
            && !self.is_stage_of_clusters(folder)
    }

    /// Whether it lies outside `clusters/`, and a cluster of its environment includes it.
    fn is_stage_of_clusters(&self, folder: &str) -> bool {
        let is_cluster = |path: &str| path.split('/').any(|name| name == "clusters");
        let is_of_stage = |cluster: &str| environment_in(cluster) == environment_in(folder);
        let mut includers = self.by_folder.keys().filter(|outer| self.includes(outer, folder));
        !is_cluster(folder) && includers.any(|outer| is_cluster(outer) && is_of_stage(outer))
    }

    /// Whether it builds on a kustomization outside its own folder.
    fn is_overlay(&self, folder: &str) -> bool {
        let mut entries = self.by_folder.get(folder).into_iter().flat_map(|own| &own.entries);
        entries.any(|entry| !is_within(entry, folder) && self.by_folder.contains_key(entry))
    }

    fn includes(&self, outer: &str, inner: &str) -> bool {
        self.by_folder.get(outer).is_some_and(|own| own.entries.iter().any(|entry| entry == inner))
    }

    /// Whether it lies inside `overlays/NAME`, which then has chosen to leave it out.
    fn is_part_of_overlay(&self, folder: &str) -> bool {
        ancestors(folder).skip(1).any(|above| {
            self.by_folder.contains_key(above) && split(split(above).0).1 == "overlays"
        })
    }

    /// A kustomization and all that it includes, by folder.
    fn with_included(&self, top: &str) -> BTreeMap<&str, &Kustomization> {
        let mut reached = BTreeMap::new();
        let mut open = vec![top];
        while let Some(folder) = open.pop() {
            if let Some((folder, own)) = self.by_folder.get_key_value(folder)
                && reached.insert(folder.as_str(), own).is_none()
            {
                open.extend(own.entries.iter().map(String::as_str));
            }
        }
        reached
    }

    fn build(&self, top: &str) -> Option<Build> {
        let reached = self.with_included(top);
        let mut reads = BTreeSet::new();
        for own in reached.values() {
            reads.insert(own.file.clone());
            let files = own.entries.iter().filter(|entry| !self.by_folder.contains_key(*entry));
            reads.extend(files.cloned());
        }
        Some(Build {
            path: TargetPath::try_from(self.files.in_project(top)?.to_owned()).ok()?,
            renderer: Renderer::Kustomize,
            namespace: text(&reached.get(top)?.document, "/namespace").parse().ok(),
            chart: None,
            reads,
            sources: reached.values().flat_map(|own| remote_sources(&own.document)).collect(),
        })
    }
}

/// The folders with a name like `base` from which a kustomization outside them includes something.
fn libraries<'k>(kustomizations: &[(&str, &'k Kustomization)]) -> BTreeSet<&'k str> {
    let mut found = BTreeSet::new();
    for (folder, own) in kustomizations {
        let above = own.entries.iter().flat_map(|entry| ancestors(entry));
        found.extend(above.filter(|library| {
            LIBRARY_FOLDERS.contains(&split(library).1) && !is_within(folder, library)
        }));
    }
    found
}

/// Where a kustomization expects the charts that it inflates.
fn local_charts(document: &Value) -> impl Iterator<Item = String> {
    let home = match text(document, "/helmGlobals/chartHome") {
        "" => "charts",
        home => home,
    };
    list(document, "/helmCharts")
        .iter()
        .map(move |chart| format!("{home}/{}", text(chart, "/name")))
}

/// Where a kustomization's remote bases and charts come from.
fn remote_sources(document: &Value) -> impl Iterator<Item = String> {
    let charts = list(document, "/helmCharts").iter().map(|chart| text(chart, "/repo"));
    kustomization::resources(document).chain(charts).filter_map(source_prefix)
}
