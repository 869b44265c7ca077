//! Pulls artifacts from a registry, and chooses their tag and layer as the tool does that they are for.

use std::sync::Arc;

use countersign_core::document::ids::Digest;
use serde_json::Value;

use super::http::Place;
use super::registry::{Registry, json};
use super::{Fetched, Revision, address, archive, version};
use crate::gitops::engine::Engine;
use crate::gitops::failure::Built;
use crate::gitops::inputs::{Download, Inputs};
use crate::gitops::tree::Tree;
use crate::gitops::value::Fields;

/// The media type of the layer that holds a chart.
const CHART: &str = "application/vnd.cncf.helm.chart.content.v1.tar+gzip";
/// A deprecated one that Helm reads too.
const LEGACY_CHART: &str = "application/tar+gzip";
/// The most manifests that an image index may list.
const MAX_MANIFESTS: usize = 32;

/// Who pulls an artifact.
#[derive(Clone, Copy, Debug)]
pub(in crate::gitops) enum Puller<'m> {
    Helm,
    /// An OCIRepository, with the media type of its `layerSelector`.
    Flux(&'m str),
    /// An Application with an `oci://` source.
    ArgoCd,
}

impl<'m> Puller<'m> {
    /// Empty if any will do.
    fn media_type(self) -> &'m str {
        match self {
            Self::Helm => CHART,
            Self::Flux(media_type) => media_type,
            Self::ArgoCd => "",
        }
    }

    /// The layers that the puller may take. The controllers take the first that fits.
    fn layers(self, manifest: &Value) -> Vec<Value> {
        let fits = |layer: &&Value| match (self, layer.text("mediaType")) {
            // Helm sorts layers by digest, so the signature of a chart may come first.
            (Self::ArgoCd, found) => found.ends_with("tar") || found.ends_with("gzip"),
            (Self::Helm, found) => [CHART, LEGACY_CHART].contains(&found),
            (Self::Flux(wanted), found) => wanted.is_empty() || wanted == found,
        };
        let fitting = manifest.list("layers").iter().filter(fits).cloned();
        match self {
            Self::Helm => fitting.collect(),
            Self::Flux(_) | Self::ArgoCd => fitting.take(1).collect(),
        }
    }

    /// The layer of a manifest, or of one that an image index lists.
    fn find_layer(self, bytes: &[u8], registry: &Registry<'_>) -> Fetched<Value> {
        let top = json(bytes)?;
        let mut layers = self.layers(&top);
        for listed in self.manifests_in(&top)? {
            let manifest = json(&registry.by_digest("manifests", listed.text("digest"))?)?;
            if manifest.has("manifests") {
                return Err("its image index lists another index".to_owned());
            }
            layers.extend(self.layers(&manifest));
        }
        let first = layers.first().ok_or("it has no such layer")?;
        // Helm takes the one that arrives last.
        if layers.iter().any(|other| other.at("digest") != first.at("digest")) {
            return Err("it has several charts".to_owned());
        }
        Ok(first.clone())
    }

    /// The entries of an image index that are read. Flux takes one by its platform, as
    /// `go-containerregistry` does.
    fn manifests_in(self, index: &Value) -> Fetched<Vec<&Value>> {
        let is_default = |entry: &&Value| {
            let platform = ["platform/os", "platform/architecture"].map(|field| entry.text(field));
            !entry.has("platform") || platform == ["linux", "amd64"]
        };
        let all = index.list("manifests");
        match self {
            Self::Helm if all.len() > MAX_MANIFESTS => {
                Err("its image index is too long".to_owned())
            }
            Self::Helm => Ok(all.iter().collect()),
            Self::Flux(_) => Ok(Vec::from_iter(all.iter().find(is_default))),
            Self::ArgoCd => Ok(Vec::new()),
        }
    }

    fn tag(self, revision: Revision<'_>, registry: &Registry<'_>) -> Fetched<String> {
        let text = revision.text();
        let is_tag = match (self, revision) {
            (_, Revision::Range { .. }) => false,
            (Self::Flux(_), Revision::Name(_)) => true,
            (Self::Helm | Self::ArgoCd, Revision::Name(_)) => !version::is_range(text),
        };
        if is_tag {
            return Ok(text.to_owned());
        }
        let mut tags = registry.tags()?;
        // Helm and Flux skip a tag such as `4418`. To Argo CD, it is the version 4418.0.0.
        if matches!(self, Self::Helm) {
            tags.retain(|tag| tag == text || version::is_complete(tag));
        }
        revision.select(tags.iter().map(String::as_str)).map(str::to_owned)
    }
}

impl Engine {
    /// The files in the layer that `puller` takes. The tree's id starts with the digest of the manifest.
    pub(in crate::gitops) fn download_artifact(
        &self,
        url: &str,
        revision: Revision<'_>,
        puller: Puller<'_>,
        inputs: &mut Inputs,
    ) -> Built<Arc<Tree>> {
        self.download(url, revision.text(), &format!("{revision:?} {puller:?}"), inputs, |url| {
            let registry = Registry::new(self, &Place::allowed(url)?)?;
            let name = revision.text().rsplit('@').next().unwrap_or_default();
            let pinned = name.starts_with("sha256:");
            let bytes = if pinned {
                registry.by_digest("manifests", name)?
            } else {
                registry.manifest(&puller.tag(revision, &registry)?)?
            };
            let layer = puller.find_layer(&bytes, &registry)?;
            let packed = registry.by_digest("blobs", layer.text("digest"))?;
            let content = archive::read(&packed, self.setup.settings.max_download_bytes)?;
            let digest = Digest::of(&bytes);
            let id = format!("{digest} {}", puller.media_type());
            let is_chart = matches!(puller, Puller::Helm) || layer.text("mediaType") == CHART;
            let tree = match puller {
                _ if is_chart => Tree::of_files(id, archive::chart_root(content.into_files())),
                Puller::ArgoCd => {
                    let mut tree = Tree::of_files(format!("{id}links"), content.files);
                    tree.links = content.links;
                    tree
                }
                // Flux leaves symlinks out.
                Puller::Helm | Puller::Flux(_) => Tree::of_files(id, content.files),
            };
            Ok((tree, Download { digest: format!("sha256:{digest}"), pinned }))
        })
    }

    /// The archive of a chart that an index lists as `oci://HOST/NAME:TAG`. If that registry is not
    /// allowed, the chart or its manifest must have the `digest` in the index.
    pub(super) fn linked_chart(&self, link: &Place, digest: Option<&str>) -> Fetched<Vec<u8>> {
        let path = link.url.path();
        let (name, reference) = path
            .split_once('@')
            .or_else(|| path.rsplit_once(':'))
            .ok_or("its address in index.yaml has no tag")?;
        let mut repository = link.clone();
        repository.url.set_path(name.split(':').next().unwrap_or(name));
        let registry = Registry::new(self, &repository)?;
        let bytes = if reference.starts_with("sha256:") {
            registry.by_digest("manifests", reference)?
        } else {
            registry.manifest(reference)?
        };
        let layer = Puller::Helm.find_layer(&bytes, &registry)?;
        let layer = layer.text("digest");
        let listed = format!("sha256:{}", digest.unwrap_or_default().trim_start_matches("sha256:"));
        let is_listed = listed == layer || listed == format!("sha256:{}", Digest::of(&bytes));
        if link.named_from.is_some() && !is_listed {
            let how_to_allow = address::how_to_allow(link.url.as_str());
            return Err(format!("it does not have the digest in index.yaml; {how_to_allow}"));
        }
        registry.by_digest("blobs", layer)
    }
}
