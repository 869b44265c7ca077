//! Finds out which files a cluster reads, without building most of its applications.
//!
//! Collecting the files of an application is cheap, and running Kustomize or Helm on them is not. The
//! output is only needed to find further applications. So an outline skips each build whose sources
//! cannot declare one. If a change touches no file of the outline, the cluster is not built.

use std::sync::{Arc, LazyLock};

use countersign_project::config::{DownloadConsent, Gitops};
use countersign_project::git::ObjectId;
use regex::bytes::Regex;
use serde_json::Value;

use super::RenderError;
use super::application::{Application, Kind};
use super::context::Context;
use super::discover::{Deployment, EntryPoint, Node};
use super::engine::Engine;
use super::failure::Built;
use super::helm::{Chart, Release};
use super::inputs::Inputs;
use super::kustomize::Place;
use super::output::Output;
use super::reads::Reads;
use super::tree::{Blob, Files, Tree};
use super::value::{Fields, digest};

/// Matches the API version of an application or source other than a HelmRelease, the label of a
/// cluster's Secret, and the fields by which a HelmRelease reaches this repository or another cluster.
const DECLARATION: &str = r"argoproj\.io/v1alpha1|argoproj\.io/secret-type|fluxcd\.controlplane\.io/v|(kustomize|source)\.(toolkit|extensions)\.fluxcd\.io/v|repoURL|ExternalArtifact|kubeConfig";

static WITHOUT_RELEASES: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(DECLARATION).ok());
static WITH_RELEASES: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(&format!(r"{DECLARATION}|helm\.toolkit\.fluxcd\.io/v")).ok());

/// Which applications are built.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Depth {
    /// All of them.
    Full,
    /// Those that may declare others.
    Outline,
}

/// The builds that an outline needs.
#[derive(Clone, Copy)]
pub(super) struct Outline {
    /// Whether a HelmRelease can get a chart, from this repository or by a download.
    follows_releases: bool,
}

impl Outline {
    fn new(settings: &Gitops, tree: &Tree) -> Self {
        let can_download = match settings.consent {
            DownloadConsent::Withheld => false,
            DownloadConsent::Listed => !settings.allow.is_empty() || !settings.mirrors.is_empty(),
            DownloadConsent::ListedAndEncrypted => true,
        };
        let has_charts = (tree.entries(""))
            .any(|(path, _)| path.ends_with("Chart.yaml") || path.ends_with(".tgz"));
        Self { follows_releases: can_download || has_charts }
    }

    fn needs(self, engine: &Engine, files: &Files) -> Built<bool> {
        let pattern = if self.follows_releases { &WITH_RELEASES } else { &WITHOUT_RELEASES };
        let Some(pattern) = pattern.as_ref() else { return Ok(true) };
        let entry = engine.entry(&digest(&(files, self.follows_releases)), "declares");
        engine.cached(&entry, || {
            engine.load(files.values())?;
            let mut texts = files.values().map(Blob::loaded);
            Ok(texts.any(|text| text.is_none_or(|text| pattern.is_match(text))))
        })
    }
}

impl Node {
    /// Whether it was built with values or APIs that a skipped application may provide.
    fn may_lack_inputs(&self) -> bool {
        let asks_others =
            !self.inputs.conditional.is_empty() || self.application.spec().has("valuesFrom");
        asks_others && self.output.is_some() && !self.inputs.is_skipped
    }
}

impl Engine {
    /// The applications of an entry point. With [`Depth::Outline`], most have no objects.
    pub(super) fn settle_to(
        &self,
        depth: Depth,
        entry: &EntryPoint,
        local: &Arc<Tree>,
    ) -> Built<Arc<Deployment>> {
        if depth == Depth::Outline {
            let mut context = Context::new(self, entry, local);
            context.outline = Some(Outline::new(&self.setup.settings, local));
            let outline = self.settle_in(context)?;
            if !outline.nodes.iter().any(Node::may_lack_inputs) {
                return Ok(outline);
            }
        }
        self.settle(entry, local)
    }

    /// Whether the change between two commits or trees, which edits `paths`, may affect an entry point.
    ///
    /// # Errors
    /// [`RenderError`].
    pub fn may_be_affected(
        &self,
        entry: &EntryPoint,
        sides: [&ObjectId; 2],
        paths: &[String],
    ) -> Result<bool, RenderError> {
        // An outline can overlook an application that a template spells in pieces. Only with signed
        // sources do the files of such an application still need approval.
        if !self.setup.signs_sources {
            return Ok(true);
        }
        let mut fingerprints = Vec::new();
        for commit in sides {
            let tree = self.conclude(self.local_tree(commit))?;
            let key = format!("outline {commit} {entry:?}");
            let outline =
                self.deployments.get_or(&key, || self.settle_to(Depth::Outline, entry, &tree));
            let outline = self.conclude(outline)?;
            let mut reads = Reads::default();
            for node in &outline.nodes {
                reads.add(&node.inputs, &tree);
            }
            // The comparison reports an entry point that reads nothing.
            if reads.paths().next().is_none() || paths.iter().any(|path| reads.reads(path)) {
                return Ok(true);
            }
            fingerprints.push(outline.nodes.iter().map(Node::fingerprint).collect::<Vec<_>>());
        }
        Ok(fingerprints.first() != fingerprints.last())
    }
}

impl Context<'_> {
    /// Builds `kustomization` as if it were the file in that folder, unless an outline can skip it.
    pub(super) fn kustomize(
        &self,
        application: &Application,
        place: Place<'_>,
        kustomization: Value,
        inputs: &mut Inputs,
    ) -> Built<Arc<Output>> {
        let overlay = self.engine.rewrite(place, kustomization, inputs);
        // The releases of the entry point itself tell a survey that it is one.
        if let Some(outline) = self.outline
            && application.kind != Kind::EntryPoint
            && !outline.needs(self.engine, &overlay.all_files())?
        {
            return self.skip(inputs);
        }
        let output = self.engine.build_overlay(&overlay).inspect_err(|_| inputs.widen())?;
        if place.tree.is_local {
            inputs.overlays.push(Arc::new(overlay));
        }
        Ok(output)
    }

    /// Renders the release of an application, unless an outline can skip it.
    pub(super) fn helm(
        &self,
        application: &Application,
        chart: &Chart,
        release: &Release,
        inputs: &mut Inputs,
    ) -> Built<Arc<Output>> {
        if let Some(outline) = self.outline {
            let used = self.engine.without_unused_files(chart, release, inputs)?;
            let mut files = release.invocation(used.as_deref().unwrap_or(chart)).files;
            // The spec has the parameters and the post-renderers. Only a part of it is searched,
            // because an Application always has a `repoURL`.
            let extras = (&release.parameters, application.spec().at("postRenderers"));
            files.insert(String::new(), Blob::new(serde_json::json!(extras).to_string()));
            if !outline.needs(self.engine, &files)? {
                return self.skip(inputs);
            }
        }
        self.engine.helm(chart, release, inputs)
    }

    fn skip(&self, inputs: &mut Inputs) -> Built<Arc<Output>> {
        inputs.is_skipped = true;
        self.engine.nothing()
    }
}
