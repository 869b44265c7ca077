//! Finds the settings that make more of a repository buildable: its plugins, and the other
//! repositories that have its applications.

use std::collections::{BTreeMap, BTreeSet};

use countersign_manifest::kustomization::first_document;
use countersign_manifest::object;
use countersign_manifest::source_url::is_same_repository;
use countersign_project::config::GitopsPlugin;
use countersign_project::git::redact_urls;

use super::application::Kind;
use super::argocd::{self, plugin};
use super::discover::{Deployment, Node};
use super::engine::Engine;
use super::tree::{Tree, join, locate};
use super::value::{Fields, UNKNOWN};

impl Engine {
    /// Declares the plugins that only run Kustomize in all their definitions. The manifests must be
    /// loaded.
    pub(super) fn declare_kustomize_plugins(&mut self, tree: &Tree) -> BTreeSet<String> {
        let mut plugins: BTreeMap<String, bool> = BTreeMap::new();
        let manifests = tree.files.iter().filter(|(path, _)| object::is_manifest_name(path));
        for bytes in manifests.filter_map(|(_, blob)| blob.loaded()) {
            let text = String::from_utf8_lossy(bytes);
            if text.contains("generate:")
                && ["cmp:", "ConfigManagementPlugin"].iter().any(|word| text.contains(word))
            {
                for (name, is_kustomize) in plugin::definitions(bytes) {
                    *plugins.entry(name).or_insert(true) &= is_kustomize;
                }
            }
        }
        plugins.retain(|_, is_kustomize| *is_kustomize);
        for name in plugins.keys() {
            self.setup
                .settings
                .plugins
                .insert(name.clone(), GitopsPlugin::Kustomize(BTreeMap::new()));
        }
        plugins.into_keys().collect()
    }

    /// Declares helm-secrets if an application has a file of values for it. The manifests must be loaded.
    pub(super) fn declare_helm_secrets(&mut self, tree: &Tree) -> bool {
        let manifests = tree.files.iter().filter(|(path, _)| object::is_manifest_name(path));
        let mut texts = manifests.filter_map(|(_, blob)| str::from_utf8(blob.loaded()?).ok());
        let is_used = texts.any(|text| {
            text.contains("valueFiles")
                && (text.contains("secrets://") || text.contains("secrets+"))
        });
        self.setup.settings.helm_secrets |= is_used;
        is_used
    }

    /// The values files of a chart that has an Application for itself among its templates.
    pub(super) fn values_by_own_application(
        &self,
        tree: &Tree,
        chart: &str,
    ) -> Option<Vec<String>> {
        let templates = join(chart, "templates");
        tree.entries(&templates).find_map(|(_, blob)| {
            let application = first_document(self.bytes(blob).ok()?).ok()??;
            let source = argocd::sources(application.at("spec")).iter().find(|source| {
                source.has("path")
                    && locate("", source.text("path")).is_ok_and(|path| path == chart)
            })?;
            let files = source.list("helm/valueFiles").iter();
            let paths = files.filter_map(|file| locate(chart, file.as_str()?).ok());
            Some(paths.filter(|path| tree.files.contains_key(path)).collect())
        })
    }

    /// The other Git repositories of the applications that were not built.
    pub(super) fn unread_repositories(&self, deployment: &Deployment) -> BTreeSet<String> {
        let unbuilt = deployment.nodes.iter().filter(|node| node.output.is_none());
        let urls = unbuilt.flat_map(|node| {
            git_urls(node).into_iter().filter(|url| !node.inputs.aliases.contains(*url))
        });
        let is_own = |url: &str| {
            self.setup.settings.repositories.iter().any(|own| is_same_repository(own, url))
        };
        urls.filter(|url| !is_own(url) && !url.contains(UNKNOWN)).map(redact_urls).collect()
    }
}

/// The URLs from which an application wants a folder.
fn git_urls(node: &Node) -> Vec<&str> {
    let spec = node.application.spec();
    match node.application.kind {
        Kind::Application => {
            let folders =
                argocd::sources(spec).iter().filter(|source| source.text("chart").is_empty());
            let urls = folders.map(|source| source.text("repoURL"));
            urls.filter(|url| !url.is_empty() && !url.starts_with("oci://")).collect()
        }
        Kind::Kustomization if spec.text("sourceRef/kind") == "GitRepository" => {
            node.inputs.unavailable.iter().map(String::as_str).collect()
        }
        Kind::Kustomization
        | Kind::EntryPoint
        | Kind::HelmRelease
        | Kind::ResourceSet
        | Kind::ApplicationSet => Vec::new(),
    }
}

impl Deployment {
    /// The downloaded repositories in which applications are declared that read this one.
    pub(super) fn application_repositories(&self) -> BTreeSet<String> {
        let mut found = BTreeSet::new();
        for node in self.nodes.iter().filter(|node| !node.inputs.paths.is_empty()) {
            let parent = |child: &Node| self.nodes.get(child.application.parent?);
            for above in std::iter::successors(parent(node), |child| parent(child)) {
                let commits = above
                    .inputs
                    .downloads
                    .iter()
                    .filter(|(_, download)| download.digest.starts_with("git:"));
                // A download is named by its URL and revision.
                found.extend(
                    commits.filter_map(|(name, _)| name.split(' ').next()).map(str::to_owned),
                );
            }
        }
        found
    }
}
