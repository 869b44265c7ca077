//! Follows each application from one commit to the next, to find out what its controller deletes.
//!
//! Controllers work independently and in no order. An owner that loses an object may prune it before
//! another takes it over, and may build a new commit while it still has its old settings.

use std::collections::BTreeMap;

use countersign_plan::built::marks::Cause;
use serde_json::Value;

use super::application::{Application, ENTRY_POINT, Kind};
use super::capabilities::apis_of;
use super::discover::{Deployment, Node};
use super::engine::Engine;
use super::failure::Built;
use super::flux;
use super::last_sync::Dropped;
use super::prune::{is_permanent_namespace, is_untracked_definition, when_dropped, when_removed};
use super::tree::locate;
use super::value::Fields;

/// The two sides of a change.
pub(super) struct Transition<'d> {
    pub(super) before: &'d Deployment,
    pub(super) after: &'d Deployment,
    /// The new applications by id. Several parents may deploy different versions of one.
    by_id: BTreeMap<String, Vec<&'d Node>>,
    /// What each removed application may prune before it is deleted, by its address.
    last_syncs: BTreeMap<*const Node, Dropped>,
    /// By cluster and API, whether a definition that leaves Git stays in the cluster.
    kept_apis: BTreeMap<[String; 2], bool>,
    /// Whether the change removes the folder that the controller's root points at.
    pub(super) is_root_missing: bool,
    /// As in the set-up of the engine. Without it, builds must equal those of earlier releases.
    reads_more: bool,
}

/// What an owner does with an object that it loses.
#[derive(Debug)]
pub(super) enum Fate {
    /// The object stays in the cluster, for this reason.
    LeftBehind(String),
    Deleted,
    /// The diff does not show why it may be deleted.
    AtRisk(Risk),
}

/// Why an object may be deleted.
#[derive(Clone, Debug)]
pub(super) struct Risk {
    pub(super) cause: Cause,
    /// The id of the application that the cause is about.
    pub(super) owner: String,
}

impl Risk {
    pub(super) fn new(cause: Cause, owner: &Node) -> Self {
        Self { cause, owner: owner.application.id() }
    }
}

impl<'d> Transition<'d> {
    pub(super) fn new(
        engine: &Engine,
        before: &'d Deployment,
        after: &'d Deployment,
    ) -> Built<Self> {
        let mut by_id: BTreeMap<String, Vec<&Node>> = BTreeMap::new();
        for node in &after.nodes {
            by_id.entry(node.application.id()).or_default().push(node);
        }
        // An application that starts to manage the entry point's folder is what has applied it so far.
        if let Some(root) = after.root_application() {
            by_id.insert(ENTRY_POINT.to_owned(), vec![root]);
        }
        let is_root_missing = engine.loses_root(before, after);
        let mut transition = Self {
            before,
            after,
            by_id,
            last_syncs: BTreeMap::new(),
            kept_apis: BTreeMap::new(),
            is_root_missing,
            reads_more: engine.setup.reads_more,
        };
        transition.last_syncs = transition.find_last_syncs(engine)?;
        if transition.reads_more {
            transition.kept_apis = transition.find_kept_apis(engine)?;
        }
        Ok(transition)
    }

    fn find_last_syncs(&self, engine: &Engine) -> Built<BTreeMap<*const Node, Dropped>> {
        let removed = self.before.nodes.iter().filter(|old| self.successors(old).is_empty());
        let edited: Vec<&Node> = removed.filter(|old| !self.has_same_inputs(old)).collect();
        if edited.is_empty() {
            return Ok(BTreeMap::new());
        }
        let context = engine.context_between(self.before, self.after);
        let last_sync = |old: &Node| Ok((std::ptr::from_ref(old), context.dropped_by(old)?));
        edited.into_iter().map(last_sync).collect()
    }

    /// The same application after the change.
    pub(super) fn successors(&self, old: &Node) -> &[&'d Node] {
        self.by_id.get(&old.application.id()).map_or(&[], Vec::as_slice)
    }

    pub(super) fn parent(&self, old: &Node) -> Option<&'d Node> {
        self.before.nodes.get(old.application.parent?)
    }

    /// What happens to an object of `owner` that it lacks after the change.
    pub(super) fn fate(&self, object: &Value, owner: &Node) -> Fate {
        if is_permanent_namespace(object) {
            return Fate::LeftBehind("the API server refuses to delete it".to_owned());
        }
        match self.successors(owner) {
            [] => self.fate_with_removed_owner(object, owner),
            [new] if has_new_gap(owner, new) => Fate::AtRisk(Risk::new(Cause::Unbuilt, owner)),
            [new] => self.fate_with_remaining_owner(object, owner, new),
            _ => Fate::Deleted,
        }
    }

    fn fate_with_remaining_owner(&self, object: &Value, old: &Node, new: &Node) -> Fate {
        if self.reads_more && is_untracked_definition(object, &old.application) {
            return left_behind(old, "Argo CD does not track definitions");
        }
        let controller = self.before.entry.controller;
        let Some(setting) = when_dropped(object, &new.application, controller) else {
            return match self.unbuilt_provider(old, new) {
                Some(provider) => Fate::AtRisk(Risk::new(Cause::Unbuilt, provider)),
                None if self.only_loses_kept_apis(old, new) => {
                    left_behind(old, "the API that its chart asks for stays in the cluster")
                }
                None => Fate::Deleted,
            };
        };
        if let Some(risk) = self.recreation_risk(object, old) {
            return Fate::AtRisk(risk);
        }
        // If only the new settings drop the object, they bring their guard with them.
        let was_guarded = when_dropped(object, &old.application, controller).is_some();
        if was_guarded || self.has_same_inputs(old) {
            left_behind(old, setting)
        } else {
            Fate::AtRisk(Risk::new(Cause::GuardTooLate, old))
        }
    }

    fn fate_with_removed_owner(&self, object: &Value, owner: &Node) -> Fate {
        let Some(parent) = self.parent(owner) else { return Fate::Deleted };
        let application = &owner.application;
        let (setting, otherwise) = match self.fate(&application.object, parent) {
            // Below a new gap, the application may well go on and prune.
            fate @ Fate::AtRisk(Risk { cause: Cause::Unbuilt, .. }) => return fate,
            // An application that is left behind goes on deploying what is left of its inputs.
            Fate::LeftBehind(_) => {
                let setting = when_dropped(object, application, self.before.entry.controller);
                let unchanged = self.has_same_inputs(owner).then_some("it is left behind itself");
                let stuck = self
                    .loses_directory(owner)
                    .then_some("it is left behind, and cannot sync without its directory");
                (setting.or(unchanged).or(stuck), Fate::Deleted)
            }
            fate @ (Fate::Deleted | Fate::AtRisk(_)) => (when_removed(object, application), fate),
        };
        match setting {
            None => otherwise,
            Some(_) if self.is_pruned_by_last_sync(object, owner) => {
                Fate::AtRisk(Risk::new(Cause::GuardTooLate, owner))
            }
            Some(setting) => left_behind(owner, setting),
        }
    }

    /// Argo CD reports an error for a `path` that does not exist, and prunes nothing.
    fn loses_directory(&self, owner: &Node) -> bool {
        let spec = owner.application.spec();
        let Ok(path) = locate("", spec.text("source/path")) else { return false };
        self.reads_more
            && !path.is_empty()
            && !spec.has("sources")
            && self.before.tree.contains(&path)
            && !self.after.tree.contains(&path)
    }

    fn is_pruned_by_last_sync(&self, object: &Value, removed: &Node) -> bool {
        let dropped = self.last_syncs.get(&std::ptr::from_ref(removed));
        dropped.is_some_and(|dropped| dropped.contains(object))
            && when_dropped(object, &removed.application, self.before.entry.controller).is_none()
    }

    /// Why an object may be deleted although `owner` still has it.
    pub(super) fn recreation_risk(&self, object: &Value, owner: &Node) -> Option<Risk> {
        let cause = self.reinstallation(owner).or_else(|| {
            self.application_risk(owner)?;
            Some(Cause::OwnerRecreated)
        })?;
        // A suspended release is reinstalled when it resumes, so only the object's own guard counts.
        let mut application = owner.application.clone();
        if cause != Cause::OwnerRecreated {
            application.object.slot("spec").delete("suspend");
        }
        when_removed(object, &application).is_none().then(|| Risk::new(cause, owner))
    }

    /// Why an object that another application takes over from `owner` may be deleted first.
    pub(super) fn move_risk(&self, object: &Value, owner: &Node) -> Option<Risk> {
        match self.fate(object, owner) {
            Fate::LeftBehind(_) => None,
            Fate::Deleted | Fate::AtRisk(_) => Some(Risk::new(Cause::Moved, owner)),
        }
    }

    /// Why an application that both sides have may be deleted in between.
    fn application_risk(&self, node: &Node) -> Option<Risk> {
        let (parent, application) = (self.parent(node)?, &node.application);
        // The root application has no parent but itself.
        if parent.output.is_none() || self.successors(node).is_empty() {
            return None;
        }
        let still_deploys = |new: &&Node| new.has_objects_of(parent) || new.deploys(application);
        if self.successors(parent).iter().any(still_deploys) {
            self.recreation_risk(&application.object, parent)
        } else {
            self.move_risk(&application.object, parent)
        }
    }

    /// Whether any object of an application may be deleted although it still has it.
    pub(super) fn may_be_recreated(&self, node: &Node) -> bool {
        self.reinstallation(node).is_some() || self.application_risk(node).is_some()
    }

    /// Why an application that both sides have is installed anew.
    pub(super) fn reinstallation(&self, old: &Node) -> Option<Cause> {
        let causes = self.successors(old).iter().map(|new| self.reinstallation_as(old, new));
        causes.collect::<Option<Vec<_>>>()?.first().copied()
    }

    /// Source: `ReleaseTargetChanged` in helm-controller.
    fn reinstallation_as(&self, old: &Node, new: &Node) -> Option<Cause> {
        let (before, after) = (&old.application, &new.application);
        if before.destination != after.destination {
            return Some(Cause::OtherCluster);
        }
        if before.kind != Kind::HelmRelease {
            return None;
        }
        if release_target(before) != release_target(after) {
            return Some(Cause::Reinstalled);
        }
        let (old_name, new_name) = (old.inputs.chart.as_ref()?, new.inputs.chart.as_ref()?);
        let stays_in_place =
            updates_in_place(after) && (updates_in_place(before) || self.has_same_inputs(old));
        (old_name != new_name && !stays_in_place).then_some(Cause::ChartRenamed)
    }

    /// Whether an application with its old settings builds the same from the new commit.
    fn has_same_inputs(&self, old: &Node) -> bool {
        let (before, after) = (&self.before.tree, &self.after.tree);
        let has_same_files = old.inputs.paths.iter().all(|path| before.is_same_at(path, after));
        // Another version of a source or of values is known from those who use it.
        let is_edited = |(name, digest): (&String, &String)| {
            let mut versions =
                self.after.nodes.iter().filter_map(|new| new.inputs.values.get(name));
            versions.any(|new| new != digest)
        };
        has_same_files && !old.inputs.values.iter().any(is_edited)
    }

    /// Whether a chart renders other objects here only because definitions have left Git, although the
    /// cluster keeps them.
    fn only_loses_kept_apis(&self, old: &Node, new: &Node) -> bool {
        let mut lost = old.inputs.apis.difference(&new.inputs.apis).peekable();
        let is_kept = |api: &String| {
            self.kept_apis.get(&[old.application.destination.clone(), api.clone()]) == Some(&true)
        };
        lost.peek().is_some()
            && lost.all(is_kept)
            && new.inputs.apis.is_subset(&old.inputs.apis)
            && new.inputs.downloads == old.inputs.downloads
            && new.application.spec() == old.application.spec()
            && self.has_same_inputs(old)
    }

    /// By cluster and API, whether all applications that lose its definition leave that behind.
    fn find_kept_apis(&self, engine: &Engine) -> Built<BTreeMap<[String; 2], bool>> {
        let mut kept_apis = BTreeMap::new();
        for owner in &self.before.nodes {
            let Some(output) = &owner.output else { continue };
            let stays_in_git = |api: &String| {
                let mut outputs = self.successors(owner).iter().flat_map(|new| &new.output);
                outputs.any(|new| new.apis.contains_key(api))
            };
            if output.apis.keys().all(stays_in_git) {
                continue;
            }
            for object in engine.objects(output)? {
                for api in apis_of(&object.value) {
                    let is_kept = is_kept_definition(object.is_chart_crd, owner)
                        || matches!(self.fate(&object.value, owner), Fate::LeftBehind(_));
                    *kept_apis
                        .entry([owner.application.destination.clone(), api])
                        .or_insert(true) &= is_kept;
                }
            }
        }
        Ok(kept_apis)
    }

    /// The application that gave a chart one of its APIs, and cannot be built after the change.
    fn unbuilt_provider(&self, old: &Node, new: &Node) -> Option<&'d Node> {
        let lost: Vec<&String> = old.inputs.apis.difference(&new.inputs.apis).collect();
        self.before.nodes.iter().find(|node| {
            let provides =
                |api: &&String| node.output.iter().any(|one| one.apis.contains_key(*api));
            lost.iter().any(provides)
                && self.successors(node).iter().any(|new| has_new_gap(node, new))
        })
    }
}

impl Node {
    fn has_objects_of(&self, other: &Self) -> bool {
        self.output_digest() == other.output_digest()
            && self.application.default_namespace() == other.application.default_namespace()
    }

    /// Whether an application's object is among its objects.
    pub(super) fn deploys(&self, child: &Application) -> bool {
        let (name, default) = (child.name(), self.application.default_namespace());
        self.output.iter().flat_map(|output| &output.controls).any(|object| {
            object.text("metadata/name") == name
                && Kind::of(object) == Some(child.kind)
                && object.text_or("metadata/namespace", default) == child.namespace()
        })
    }
}

/// Helm deletes nothing that is in the `crds` of a chart.
pub(super) fn is_kept_definition(is_chart_crd: bool, owner: &Node) -> bool {
    is_chart_crd && owner.application.kind == Kind::HelmRelease
}

fn has_new_gap(old: &Node, new: &Node) -> bool {
    !new.inputs.gaps.is_subset(&old.inputs.gaps)
}

fn left_behind(owner: &Node, setting: &str) -> Fate {
    Fate::LeftBehind(format!("{} does not delete it: {setting}", owner.application.id()))
}

/// The name, namespace and storage namespace of a release.
fn release_target(release: &Application) -> [String; 3] {
    let storage = release.spec().text_or("storageNamespace", release.namespace());
    [flux::release::name(release), release.default_namespace().to_owned(), storage.to_owned()]
}

fn updates_in_place(release: &Application) -> bool {
    release.spec().text("upgrade/chartNameChangeStrategy") == "InPlaceUpdate"
}
