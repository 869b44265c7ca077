//! Finds out which files a cluster reads, without building most of its applications.
//!
//! Collecting the files of an application is cheap, and running Kustomize or Helm on them is not. The
//! output is only needed to find further applications. So an outline skips each build whose sources
//! cannot declare one, unless it is demanded. If a change touches no file of the outline, the cluster is
//! not built.

use std::collections::BTreeSet;
use std::sync::Arc;

use countersign_project::config::{DownloadConsent, Gitops};
use countersign_project::git::ObjectId;
use countersign_risk::objects::facts::Question;
use serde_json::{Value, json};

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
use super::tree::Tree;
use super::value::{Fields, digest};
use super::vocabulary::{self, Vocabulary};

/// The ids of the applications that an outline must build.
pub(crate) type Demand = BTreeSet<String>;

/// Which applications are built.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Depth {
    /// All of them.
    Full,
    /// Those that may declare others.
    Outline,
}

/// The builds that an outline needs.
#[derive(Clone, Copy, Debug)]
pub(super) struct Outline<'d> {
    /// Whether a HelmRelease counts as a further application.
    pub(super) follows_releases: bool,
    pub(super) demand: &'d Demand,
}

/// Whether a HelmRelease can get a chart, from this repository or by a download.
fn can_get_charts(settings: &Gitops, tree: &Tree) -> bool {
    let can_download = match settings.consent {
        DownloadConsent::Withheld => false,
        DownloadConsent::Listed => !settings.allow.is_empty() || !settings.mirrors.is_empty(),
        DownloadConsent::ListedAndEncrypted => true,
    };
    can_download
        || tree.entries("").any(|(path, _)| path.ends_with("Chart.yaml") || path.ends_with(".tgz"))
}

impl Outline<'_> {
    /// Skips the build with this digest, unless its files or `settings` may declare an application.
    fn skips(
        self,
        application: &Application,
        digest: String,
        files: Arc<Vocabulary>,
        settings: &[&[u8]],
        inputs: &mut Inputs,
    ) -> bool {
        // Only these parts of the spec get into the objects after the build.
        let spec = application.spec();
        let namespace = application.default_namespace();
        let added =
            json!([namespace, spec.at("postRenderers"), spec.at("commonMetadata")]).to_string();
        let mut settings = settings.to_vec();
        settings.push(added.as_bytes());
        let sources = [files, Arc::new(Vocabulary::of(settings))];
        let may_declare = sources
            .iter()
            .any(|source| source.has_declaration || (self.follows_releases && source.has_release));
        if !may_declare {
            inputs.skipped.push(digest);
            inputs.vocabularies.extend(sources);
        }
        !may_declare
    }
}

impl Node {
    pub(super) fn is_skipped(&self) -> bool {
        !self.inputs.skipped.is_empty()
    }

    /// Whether a skipped build may have an object that a question asks for.
    pub(super) fn may_answer(&self, question: &Question) -> bool {
        self.is_skipped() && vocabulary::may_answer(&self.inputs.vocabularies, question)
    }
}

impl Deployment {
    /// The number of applications that were not built.
    pub(crate) fn count_skipped(&self) -> usize {
        self.nodes.iter().filter(|node| node.is_skipped()).count()
    }

    /// Demands the skipped applications that may answer a question. Returns whether any is new.
    pub(super) fn demand_answers(
        &self,
        questions: &BTreeSet<Question>,
        demand: &mut Demand,
    ) -> bool {
        let known = demand.len();
        for node in self.nodes.iter().filter(|node| node.is_skipped()) {
            let id = node.application.id();
            if !demand.contains(&id)
                && let Some(question) = questions.iter().find(|question| node.may_answer(question))
            {
                tracing::debug!("rendering {id} for {question:?}");
                demand.insert(id);
            }
        }
        demand.len() > known
    }

    /// The same, but the narrow questions come first. Once a reference is found, nobody asks any more
    /// what else could create it.
    pub(crate) fn demand_next(
        &self,
        mut questions: BTreeSet<Question>,
        demand: &mut Demand,
    ) -> bool {
        let widest = BTreeSet::from_iter(questions.take(&Question::Everything));
        self.demand_answers(&questions, demand) || self.demand_answers(&widest, demand)
    }

    /// Demands those that may provide values or APIs to others. Returns whether any is new.
    pub(crate) fn demand_providers(&self, demand: &mut Demand) -> bool {
        let known = demand.len();
        loop {
            let mut questions = BTreeSet::new();
            for node in &self.nodes {
                // Even a skipped build needs its values, because they are part of its vocabulary.
                questions.extend(node.inputs.missing_values.iter().cloned());
                // Of several sources, only some may be skipped.
                let is_built = !node.is_skipped() || !node.inputs.releases.is_empty();
                if is_built || demand.contains(&node.application.id()) {
                    questions.extend(node.inputs.needs.iter().cloned());
                }
            }
            if !self.demand_answers(&questions, demand) {
                return demand.len() > known;
            }
        }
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
        if depth == Depth::Full {
            return self.settle(entry, local);
        }
        let follows_releases = can_get_charts(&self.setup.settings, local);
        let mut demand = Demand::new();
        loop {
            let outline =
                self.outline(entry, local, Outline { follows_releases, demand: &demand })?;
            if !outline.demand_providers(&mut demand) {
                return Ok(outline);
            }
        }
    }

    pub(super) fn outline(
        &self,
        entry: &EntryPoint,
        local: &Arc<Tree>,
        outline: Outline<'_>,
    ) -> Built<Arc<Deployment>> {
        self.deployments.get_or(&format!("{} {entry:?} {outline:?}", local.id), || {
            let mut context = Context::new(self, entry, local);
            context.outline = Some(outline);
            self.settle_in(context)
        })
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
            let outline = self.conclude(self.settle_to(Depth::Outline, entry, &tree))?;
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
        if let Some(outline) = self.outline_for(application) {
            let digest = overlay.digest();
            let files = self.engine.vocabulary(&digest, &overlay.all_files())?;
            if outline.skips(application, digest, files, &[], inputs) {
                return self.engine.nothing();
            }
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
        let engine = self.engine;
        if let Some(outline) = self.outline_for(application) {
            let used = engine.without_unused_files(chart, release, inputs)?;
            let chart = used.as_deref().unwrap_or(chart);
            let files = engine.vocabulary(chart.digest(), &chart.files)?;
            // `Helm` is the value of `.Release.Service`.
            let mut settings =
                vec![b"Helm".as_slice(), release.name.as_bytes(), release.namespace.as_bytes()];
            settings.extend(release.parameters.iter().map(|(_, assignment)| assignment.as_bytes()));
            for (key, file) in &release.file_parameters {
                settings.extend([key.as_bytes(), engine.bytes(file)?]);
            }
            for file in &release.values {
                settings.push(engine.bytes(file)?);
            }
            let digest = digest(&(chart.digest(), release));
            if outline.skips(application, digest, files, &settings, inputs) {
                for file in &release.values {
                    if engine.bytes(file)? != b"{}" {
                        inputs.skipped_values.insert(file.id().to_owned());
                    }
                }
                return engine.nothing();
            }
        }
        engine.helm(chart, release, inputs)
    }

    /// The outline, if it may skip an application.
    fn outline_for(&self, application: &Application) -> Option<Outline<'_>> {
        // The releases of the entry point itself tell a survey that it is one.
        self.outline.filter(|outline| {
            application.kind != Kind::EntryPoint && !outline.demand.contains(&application.id())
        })
    }
}
