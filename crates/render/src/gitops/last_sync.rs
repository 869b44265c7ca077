//! Finds what a removed application prunes if it syncs the new commit before its parent deletes it. The
//! settings that keep its objects when it is deleted do not help against that.

use std::collections::BTreeSet;

use serde_json::Value;

use super::application::{Application, Kind};
use super::context::Context;
use super::discover::{Deployment, Node};
use super::engine::Engine;
use super::failure::Built;
use super::output::Output;
use super::prune::prunes_unattended;
use super::value::Fields;

/// Objects by group, kind, name and namespace.
#[derive(Debug, Default)]
pub(super) struct Dropped(BTreeSet<[String; 4]>);

impl Dropped {
    /// An object without a namespace is cluster-scoped, whatever its manifest says.
    pub(super) fn contains(&self, object: &Value) -> bool {
        let wanted = key(object, "");
        let [group, kind, name, namespace] = &wanted;
        let first = self.0.range(wanted.clone()..).next();
        first.is_some_and(|[other_group, other_kind, other_name, other_namespace]| {
            (group, kind, name) == (other_group, other_kind, other_name)
                && (namespace.is_empty() || namespace == other_namespace)
        })
    }
}

fn key(object: &Value, default_namespace: &str) -> [String; 4] {
    let (group, kind) = object.group_kind();
    let namespace = object.text_or("metadata/namespace", default_namespace);
    [group, kind, object.text("metadata/name"), namespace].map(str::to_owned)
}

impl Engine {
    /// The files of `after`, with the sources and values that a cluster has before anything is pruned.
    pub(super) fn context_between<'c>(
        &'c self,
        before: &Deployment,
        after: &'c Deployment,
    ) -> Context<'c> {
        let mut context = Context::new(self, &after.entry, &after.tree);
        for node in before.nodes.iter().chain(&after.nodes) {
            if let Some(output) = &node.output {
                context.add(&node.application, output);
            }
        }
        context.finish_pass();
        context
    }
}

impl Context<'_> {
    /// The objects of an old application that its settings do not build from these files.
    pub(super) fn dropped_by(&self, old: &Node) -> Built<Dropped> {
        let application = &old.application;
        let Some(output) = old.output.as_ref().filter(|_| prunes_unattended(application)) else {
            return Ok(Dropped::default());
        };
        let Node { output: rebuilt, inputs, .. } = self.build(application);
        let loses_a_source = inputs.is_partial && !inputs.gaps.is_subset(&old.inputs.gaps);
        let kept = match rebuilt.filter(|_| !loses_a_source) {
            Some(rebuilt) => self.keys(&rebuilt, application)?,
            // The controller may get what cannot be downloaded here.
            None if !inputs.unavailable.is_subset(&old.inputs.unavailable) => {
                return Ok(Dropped(self.keys(output, application)?));
            }
            // It prunes nothing after a failed build, as when its folder is gone.
            None => return Ok(Dropped::default()),
        };
        // Source: `autoSync` in Argo CD.
        let refuses_to_wipe_out = application.kind == Kind::Application
            && !application.spec().is_true("syncPolicy/automated/allowEmpty");
        if kept.is_empty() && refuses_to_wipe_out {
            return Ok(Dropped::default());
        }
        Ok(Dropped(&self.keys(output, application)? - &kept))
    }

    fn keys(&self, output: &Output, owner: &Application) -> Built<BTreeSet<[String; 4]>> {
        let objects = self.engine.objects(output)?;
        Ok(objects.iter().map(|object| key(&object.value, owner.default_namespace())).collect())
    }
}
