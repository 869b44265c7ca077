//! Follows a controller whose root a change points at another folder or source. The controller then
//! prunes all that the new place lacks, although the entry point's folder still has it.

use std::sync::Arc;

use countersign_manifest::document::effect::Renderer;
use serde_json::{Value, json};

use super::RenderError;
use super::application::{Application, Kind};
use super::context::Context;
use super::discover::{Deployment, Node};
use super::engine::Engine;
use super::flux::instance::Root;
use super::output::{Object, Output};
use super::tree::{join, locate};
use super::value::Fields;

/// What the controller deploys in place of the entry point's folder.
pub(super) struct NewRoot {
    pub(super) application: Application,
    /// Has its source, unless that is in Git or stays as it is.
    pub(super) source: Arc<Output>,
}

impl Deployment {
    /// The application that deploys the entry point's folder, including itself.
    pub(super) fn root_application(&self) -> Option<&Node> {
        match self.nodes.as_slice() {
            [entry_point, root, ..] if entry_point.output.is_none() => Some(root),
            _ => None,
        }
    }

    /// The root of the FluxInstance in the controller's own cluster.
    fn generated_root(&self) -> Option<Root> {
        let own = self.nodes.iter().filter(|node| node.application.destination.is_empty());
        own.filter(|_| self.entry.controller == Renderer::Flux).find_map(|node| {
            let mut controls = node.output.as_ref()?.controls.iter();
            let instance = controls.find(|object| object.text("kind") == "FluxInstance")?;
            let default = node.application.default_namespace();
            Root::of(instance, instance.text_or("metadata/namespace", default))
        })
    }
}

impl Engine {
    /// What the controller that deploys `before` deploys after a change. That is `after`, unless the
    /// change edits the root application or the FluxInstance so that it deploys something else.
    ///
    /// # Errors
    /// [`RenderError`].
    pub fn follow_root(
        &self,
        before: &Deployment,
        after: &Arc<Deployment>,
    ) -> Result<Arc<Deployment>, RenderError> {
        let switched = switched_application(before, after).map(|root| (root, None));
        let Some((application, source)) =
            switched.or_else(|| self.switched_instance(before, after))
        else {
            return Ok(Arc::clone(after));
        };
        let objects = || source.iter().cloned().map(Object::from).collect();
        let source = self.conclude(self.step(&("root", &source), |_| Ok(objects())))?;
        let new_root = NewRoot { application, source };
        let mut context = Context::new(self, &after.entry, &after.tree);
        context.new_root = Some(&new_root);
        self.conclude(self.settle_in(context))
    }

    /// The Kustomization that the Flux Operator generates, and its source if that changes too.
    fn switched_instance(
        &self,
        before: &Deployment,
        after: &Deployment,
    ) -> Option<(Application, Option<Value>)> {
        let (old, new) = (before.generated_root()?, after.generated_root()?);
        if old == new {
            return None;
        }
        let (old, new) = (old.patched(self), new.patched(self));
        let has_other_source = !new.has_source_of(&old);
        let is_switched = has_other_source || old.folder() != new.folder();
        if old.folder() != self.entry_folder(before) || !is_switched {
            return None;
        }
        // The entry point is built without the root's other settings, so its successor is too.
        let mut object = new.kustomization;
        let mut source = object.at("spec/sourceRef").clone();
        if !has_other_source {
            // A source that is not in Git means this repository, if it is a GitRepository.
            source.put("kind", "GitRepository");
        }
        object.put(
            "spec",
            json!({"path": object.at("spec/path"), "prune": true, "sourceRef": source}),
        );
        let application = Application::in_own_cluster(Kind::Kustomization, object, Some(0));
        Some((application, has_other_source.then_some(new.source)))
    }

    /// Whether a change removes the entry point's folder, and Git shows that the root points at it. The
    /// controller then fails to build, so it never sees what the change says about another root.
    pub(super) fn loses_root(&self, before: &Deployment, after: &Deployment) -> bool {
        let Some(folder) = self.entry_folder(before) else { return false };
        if !before.tree.is_folder(&folder) || after.tree.contains(&folder) {
            return false;
        }
        let generated = || before.generated_root()?.patched(self).folder();
        before.root_application().is_some() || generated() == Some(folder)
    }

    /// The entry point's path in the repository.
    fn entry_folder(&self, deployment: &Deployment) -> Option<String> {
        let prefix = self.setup.prefix.trim_end_matches('/');
        locate("", &join(prefix, &deployment.entry.path.prefix())).ok()
    }
}

/// The root application, if the entry point still has it and it deploys something else.
fn switched_application(before: &Deployment, after: &Deployment) -> Option<Application> {
    let id = before.root_application()?.application.id();
    if after.root_application().is_some() {
        return None;
    }
    let mut applications = after.nodes.iter().map(|node| &node.application);
    applications.find(|new| new.parent == Some(0) && new.id() == id).cloned()
}
