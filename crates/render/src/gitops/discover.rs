//! Follows the rendered applications from an entry point.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use countersign_core::collect::CollectMap as _;
use countersign_manifest::document::effect::Renderer;
use countersign_manifest::kustomization::split;
use countersign_manifest::names::is_subdomain;
use countersign_plan::built::records::UnknownCause;
use countersign_project::config::{DirectoryTarget, HelmOptions, TargetPath};
use countersign_project::git::ObjectId;
use serde_json::{Value, json};

use super::application::{Application, Kind};
use super::context::Context;
use super::engine::{Engine, on_threads};
use super::failure::{Built, Failure};
use super::inputs::Inputs;
use super::kustomize::Place;
use super::output::{Output, parse_documents};
use super::prune::note_old_argo_cd;
use super::tree::{Tree, join, locate};
use super::value::Fields;
use super::{RenderError, argocd, flux};
use crate::discovery::names::label;

const MAX_APPLICATIONS: usize = 50_000;
const MAX_DEPTH: usize = 64;
/// An application may use values that a later one deploys. Each pass resolves one such step.
const MAX_PASSES: usize = 8;
/// The first outline runs few programs, and mostly waits for servers.
const PARALLEL_DOWNLOADS: usize = 8;

/// The folder that a controller is bootstrapped from.
#[derive(Clone, Debug)]
pub struct EntryPoint {
    /// Flux or Argo CD.
    pub controller: Renderer,
    /// The folder, relative to the project. For Argo CD, it may be a single file.
    pub path: TargetPath,
    /// The namespace of its objects that name none. Default: the controller's usual one.
    pub namespace: Option<String>,
    /// The cluster's capabilities, and the release if the folder is a chart.
    pub helm: HelmOptions,
}

impl EntryPoint {
    /// The entry point of a target; `None` if it is not built as a controller does.
    pub fn of(target: &DirectoryTarget) -> Option<Self> {
        Some(Self {
            controller: target.render.filter(|one| one.is_controller())?,
            path: target.path.clone(),
            namespace: target.namespace.as_ref().map(ToString::to_string),
            helm: target.helm.clone(),
        })
    }
}

/// An application, built as far as possible.
#[derive(Debug)]
pub(super) struct Node {
    pub(super) application: Application,
    pub(super) output: Option<Arc<Output>>,
    pub(super) inputs: Inputs,
    /// If there are gaps, the digest of everything that could affect them.
    pub(super) bound: BTreeMap<String, String>,
    /// Why there are gaps, if a review needs to know.
    pub(super) cause: Option<UnknownCause>,
}

/// All that an entry point deploys at one commit. Parents come before their children.
#[derive(Debug)]
pub struct Deployment {
    pub(super) nodes: Vec<Node>,
    /// The name of each known cluster, by its server.
    pub(super) cluster_names: BTreeMap<String, String>,
    /// The files that it was built from.
    pub(super) tree: Arc<Tree>,
    pub(super) entry: EntryPoint,
    /// Whether it starts at the place that a change points the controller's root at.
    pub(super) is_root_switched: bool,
}

impl Engine {
    /// Finds and builds the applications in a commit or tree.
    ///
    /// # Errors
    /// [`RenderError`], but not for a single application that cannot be built.
    pub fn discover(
        &self,
        entry: &EntryPoint,
        commit: &ObjectId,
    ) -> Result<Arc<Deployment>, RenderError> {
        self.conclude(self.local_tree(commit).and_then(|local| {
            self.deployments.get_or(&format!("{commit} {entry:?}"), || self.settle(entry, &local))
        }))
    }

    pub(super) fn settle(&self, entry: &EntryPoint, local: &Arc<Tree>) -> Built<Arc<Deployment>> {
        self.settle_in(Context::new(self, entry, local))
    }

    /// Builds all applications, until each has seen what the others deploy.
    pub(super) fn settle_in(&self, mut context: Context<'_>) -> Built<Arc<Deployment>> {
        let Context { entry, local, new_root, .. } = context;
        let deployment = |nodes, cluster_names| {
            let (tree, entry, is_root_switched) =
                (Arc::clone(local), entry.clone(), new_root.is_some());
            Ok(Arc::new(Deployment { nodes, cluster_names, tree, entry, is_root_switched }))
        };
        for _ in 0..MAX_PASSES {
            let Some(mut nodes) = context.pass() else { break };
            if context.finish_pass() {
                nodes.iter_mut().for_each(|node| self.bind_gaps(node, local));
                self.assign_failed_downloads(entry, &nodes);
                note_old_argo_cd(&mut nodes);
                let clusters = argocd::clusters::declared(&context, "").into_iter();
                return deployment(nodes, clusters.map(|one| (one.server, one.name)).collect_map());
            }
        }
        let mut root = Node { output: None, ..context.build(&context.root()) };
        root.inputs.record(local, "");
        root.inputs.gaps.insert(Failure::new("its applications generate each other without end"));
        self.bind_gaps(&mut root, local);
        deployment(vec![root], BTreeMap::new())
    }
}

impl Context<'_> {
    /// The entry point's path in the repository.
    pub(super) fn folder(&self) -> String {
        join(self.engine.setup.prefix.trim_end_matches('/'), &self.entry.path.prefix())
    }

    fn root(&self) -> Application {
        let usual = if self.entry.controller == Renderer::Flux { "flux-system" } else { "argocd" };
        let namespace = self.entry.namespace.as_deref().unwrap_or(usual);
        let object = json!({"metadata": {"namespace": namespace}});
        Application::in_own_cluster(Kind::EntryPoint, object, None)
    }

    /// Builds all applications; `None` if there are too many.
    fn pass(&mut self) -> Option<Vec<Node>> {
        let nodes = self.walk(None)?;
        let Some(manager) = self.installer_of_root_chart(&nodes) else { return Some(nodes) };
        // Its values count, and not the chart's defaults, unless it is a second installation.
        let managed = self.walk(Some(&manager))?;
        let is_reached = managed.iter().any(|node| node.deploys(&manager));
        Some(if is_reached { managed } else { nodes })
    }

    /// Goes level by level. A `manager` takes the place of the entry point.
    fn walk(&mut self, manager: Option<&Application>) -> Option<Vec<Node>> {
        let (mut nodes, mut open, mut seen) = (Vec::new(), vec![self.root()], BTreeSet::new());
        let is_first_outline = self.outline.is_some_and(|outline| outline.demand.is_empty());
        let threads = if is_first_outline { PARALLEL_DOWNLOADS } else { 1 };
        for _ in 0..MAX_DEPTH {
            let total = Some(nodes.len() + open.len()).filter(|all| *all <= MAX_APPLICATIONS)?;
            // Releases wait, because their sources and values often come from a Kustomization.
            let mut level: Vec<_> =
                open.extract_if(.., |one| one.kind != Kind::HelmRelease).collect();
            if level.is_empty() {
                level = std::mem::take(&mut open);
            }
            let count = AtomicUsize::new(nodes.len() + 1);
            let built = on_threads(threads, &level, |one| {
                let (at, path) = (count.fetch_add(1, Ordering::Relaxed), &self.entry.path);
                self.engine.progress(&format!("rendering {path}: application {at} of {total}"));
                self.build(one)
            });
            for mut node in built {
                let children = self.children(&mut node, nodes.len(), manager).into_iter();
                open.extend(children.filter(|one| seen.insert((one.id(), one.spec().to_string()))));
                nodes.push(node);
            }
            if open.is_empty() {
                return Some(nodes);
            }
        }
        None
    }

    fn children(
        &mut self,
        node: &mut Node,
        position: usize,
        manager: Option<&Application>,
    ) -> Vec<Application> {
        let (parent, Some(output)) = (&node.application, &node.output) else { return Vec::new() };
        self.add(parent, output);
        let child = |written: &Value| {
            let (kind, mut object, home) =
                (Kind::of(written)?, written.clone(), parent.destination.clone());
            let namespace = written.text_or("metadata/namespace", parent.default_namespace());
            object.slot("metadata").put("namespace", namespace);
            let destination = match kind {
                Kind::Application => argocd::clusters::destination(self, &home, written),
                Kind::Kustomization | Kind::HelmRelease => {
                    let other = written.text_or("spec/kubeConfig/configMapRef/name", &home);
                    written.text_or("spec/kubeConfig/secretRef/name", other).to_owned()
                }
                Kind::EntryPoint | Kind::ResourceSet | Kind::ApplicationSet => home.clone(),
            };
            let parent = Some(position);
            Some(Application { kind, object, home, destination, parent, has_old_argo_cd: false })
        };
        let children: Vec<Application> = output.controls.iter().filter_map(child).collect();
        if parent.kind == Kind::EntryPoint
            && let Some(new_root) = self.new_root
        {
            self.add(parent, &new_root.source);
            node.output = None;
            node.inputs.gaps.clear();
            return vec![new_root.application.clone()];
        }
        if parent.kind == Kind::EntryPoint
            && let Some(own) =
                manager.or_else(|| children.iter().find(|one| self.manages_entry_point(one)))
        {
            // Its patches and variables decide what the folder deploys.
            node.output = None;
            node.inputs.gaps.clear();
            return vec![own.clone()];
        }
        children
    }

    fn names_entry_folder(&self, one: &Application) -> bool {
        let path = one.spec().text_or("path", one.spec().text("source/path"));
        matches!(one.kind, Kind::Kustomization | Kind::Application)
            && locate("", path.trim_start_matches('/')) == Ok(self.folder())
            && !argocd::directory::picks_files(one.spec().at("source"))
            && one.destination == one.home
    }

    /// The application further down that installs the chart which is the entry point.
    fn installer_of_root_chart(&self, nodes: &[Node]) -> Option<Application> {
        let is_chart = self.local.contains(&join(&self.folder(), "Chart.yaml"));
        if !self.engine.setup.reads_more || !is_chart || nodes.first()?.output.is_none() {
            return None;
        }
        let installer = nodes.iter().find(|node| {
            node.application.kind == Kind::Application
                && self.names_entry_folder(&node.application)
                && !node.inputs.paths.is_empty()
        })?;
        Some(Application { parent: Some(0), ..installer.application.clone() })
    }

    /// Whether this application deploys the entry point's folder, including itself.
    fn manages_entry_point(&self, one: &Application) -> bool {
        if !self.names_entry_folder(one) {
            return false;
        }
        let Node { output, inputs, .. } = self.build(one);
        let is_it = |other: &Value| {
            Kind::of(other) == Some(one.kind) && other.text("metadata/name") == one.name()
        };
        !inputs.paths.is_empty() && output.is_some_and(|output| output.controls.iter().any(is_it))
    }

    pub(super) fn build(&self, application: &Application) -> Node {
        let mut inputs = Inputs::default();
        let built = match application.kind {
            Kind::EntryPoint => self.build_entry_point(application, &mut inputs),
            Kind::Kustomization => flux::kustomization::build(self, application, &mut inputs),
            Kind::HelmRelease => flux::release::build(self, application, &mut inputs),
            Kind::ResourceSet => flux::resource_set::build(self, application, &mut inputs),
            Kind::Application => argocd::application::build(self, application, &mut inputs),
            Kind::ApplicationSet => argocd::set::build(self, application, &mut inputs),
        };
        let output = inputs.tolerate(built);
        let cause = (application.kind == Kind::EntryPoint && output.is_none())
            .then(|| self.why_entry_point_fails())
            .flatten();
        Node { application: application.clone(), output, inputs, bound: BTreeMap::new(), cause }
    }

    fn why_entry_point_fails(&self) -> Option<UnknownCause> {
        let setup = &self.engine.setup;
        let is_missing = |path: &String| {
            locate(&setup.prefix, path).is_ok_and(|path| !self.local.contains(&path))
        };
        // Stored plans of format 2 are compared with new builds, and have no cause.
        (setup.signs_sources && self.entry.helm.values.iter().any(is_missing))
            .then_some(UnknownCause::MissingTargetValues)
    }

    fn build_entry_point(&self, root: &Application, inputs: &mut Inputs) -> Built<Arc<Output>> {
        let Self { engine, entry, local: tree, .. } = *self;
        let folder = &tree.follow(&self.folder(), inputs)?;
        let place = Place { tree, folder };
        if !tree.contains(folder) {
            return engine.nothing();
        }
        if tree.contains(&join(folder, "Chart.yaml")) {
            let file = |path: &String| inputs.file(tree, &locate(&engine.setup.prefix, path)?);
            let values = entry.helm.values.iter().map(file).collect::<Built<_>>();
            let chart = engine.chart(place, inputs)?;
            let name = Some(split(folder).1).filter(|name| !name.is_empty()).unwrap_or("root");
            // Helm refuses a release that is named after a directory such as `_root`.
            let valid = label(name).filter(|_| engine.setup.reads_more && !is_subdomain(name));
            let name = valid.as_ref().map_or(name, |label| label.as_str());
            let name = entry.helm.release.as_deref().unwrap_or(name);
            let mut release = engine.release(name, root.namespace(), &entry.helm);
            release.values = values?;
            self.add_apis(root, &chart, &mut release, inputs)?;
            return engine.helm(&chart, &release, inputs);
        }
        if entry.controller == Renderer::Flux {
            let tree = &flux::source::artifact(engine, tree, &Value::Null, inputs)?;
            return flux::kustomization::kustomize(self, root, Place { tree, folder }, inputs);
        }
        if tree.files.contains_key(folder) {
            let file = inputs.file(tree, folder)?;
            return engine
                .step(&("file", &file), |_| parse_documents(folder, engine.bytes(&file)?));
        }
        match tree.kustomization(folder) {
            Some(_) => self.kustomize(root, place, engine.kustomization(place, inputs)?, inputs),
            None => argocd::directory::build(engine, place, &Value::Null, inputs),
        }
    }
}
