//! Builds as much of both sides of a change as their comparison needs.
//!
//! It starts from the two outlines, and adds the applications whose inputs differ, those that may provide
//! their values and APIs, and those that may name a changed object. That is enough while objects only
//! change in place. If any comes, goes or moves, all applications are built.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use countersign_core::collect::CollectMap as _;
use countersign_manifest::object::is_cluster_scoped;
use countersign_project::git::ObjectId;
use countersign_risk::objects::facts::Question;

use super::RenderError;
use super::discover::{Deployment, EntryPoint, Node};
use super::engine::Engine;
use super::failure::Built;
use super::outline::{Demand, Outline};
use super::ownership::Transition;
use super::value::{Fields, digest};
use crate::discovery::repository::ancestors_and_root;

/// The two sides of a change, without the objects of the applications that cannot matter to it.
pub(crate) struct PartialBuilds {
    pub(crate) old: Arc<Deployment>,
    pub(crate) new: Arc<Deployment>,
    pub(crate) demand: Demand,
}

impl Engine {
    /// Builds a change that edits `paths`; `None` if it needs all applications.
    pub(crate) fn build_on_demand(
        &self,
        entry: &EntryPoint,
        [before, after]: [&ObjectId; 2],
        paths: &[String],
    ) -> Result<Option<PartialBuilds>, RenderError> {
        let mut demand = Demand::new();
        loop {
            let old = self.discover_part(entry, before, &demand)?;
            let new = self.discover_part(entry, after, &demand)?;
            let Some(pairs) = pair_up(&old, &new) else { return Ok(None) };
            let known = demand.len();

            for (old, new) in &pairs {
                if (old.is_skipped() || new.is_skipped()) && old.input_key() != new.input_key() {
                    demand.insert(new.application.id());
                }
            }
            demand_sharers_of_values(&pairs, &mut demand);
            for side in [&old, &new] {
                side.demand_readers(paths, &mut demand);
                side.demand_providers(&mut demand);
            }
            if demand.len() > known {
                continue;
            }

            let mut questions = BTreeSet::new();
            for (old, new) in &pairs {
                questions.extend(self.conclude(self.questions_about(old, new))?);
            }
            if questions.contains(&Question::Everything) || self.recreates_any(&old, &new)? {
                return Ok(None);
            }
            if !new.demand_answers(&questions, &mut demand) {
                return Ok(Some(PartialBuilds { old, new, demand }));
            }
        }
    }

    /// The outline of a commit or tree, with the objects of the demanded applications.
    pub(crate) fn discover_part(
        &self,
        entry: &EntryPoint,
        commit: &ObjectId,
        demand: &Demand,
    ) -> Result<Arc<Deployment>, RenderError> {
        let outline = Outline { follows_releases: true, demand };
        self.conclude(self.local_tree(commit).and_then(|tree| self.outline(entry, &tree, outline)))
    }

    fn recreates_any(&self, old: &Deployment, new: &Arc<Deployment>) -> Result<bool, RenderError> {
        let transition = self.conclude(Transition::new(self, old, new))?;
        Ok(old.nodes.iter().any(|node| transition.may_be_recreated(node))
            || self.follow_root(old, new)?.is_root_switched)
    }

    /// What the comparison of an application's objects needs to know of the other applications.
    fn questions_about(&self, old: &Node, new: &Node) -> Built<Vec<Question>> {
        if old.output_digest() == new.output_digest() {
            return Ok(Vec::new());
        }
        let everything = Ok(vec![Question::Everything]);
        let (Some(before), Some(after)) = (&old.output, &new.output) else { return everything };
        let old_objects = self.objects(before)?;
        let new_objects = self.objects(after)?;
        if old_objects.len() != new_objects.len()
            || before.scopes != after.scopes
            || before.has_lenient_flux != after.has_lenient_flux
            || before.disables_chart_digests != after.disables_chart_digests
        {
            return everything;
        }
        let mut questions = Vec::new();
        for (earlier, later) in old_objects.iter().zip(&new_objects) {
            let object = &later.value;
            if earlier.value == *object {
                continue;
            }
            let (group, kind) = object.group_kind();
            if earlier.value.identity() != object.identity()
                || earlier.value.group_kind().0 != group
            {
                return everything;
            }
            // A second version of the object has its name, and so has whatever refers to it. The kind
            // narrows the search where there may be no namespace.
            let scope = if is_cluster_scoped(group, kind) == Some(false) {
                object.text_or("metadata/namespace", new.application.default_namespace())
            } else {
                kind
            };
            let name = object.text("metadata/name");
            questions.push(Question::Mentions(format!("{scope} {name}")));
            questions.extend(Question::for_definition(group, kind));
            if kind == "CustomResourceDefinition" {
                // Its instances are validated against the new schema.
                let defined = [object.text("spec/names/kind"), object.text("spec/group")];
                questions.push(Question::Mentions(defined.join(" ")));
            }
        }
        Ok(questions)
    }
}

/// The two versions of each application; `None` if any comes, goes, moves or exists twice.
fn pair_up<'d>(old: &'d Deployment, new: &'d Deployment) -> Option<Vec<(&'d Node, &'d Node)>> {
    let mut successors: BTreeMap<String, &Node> =
        new.nodes.iter().map(|node| (node.application.id(), node)).collect_map();
    let mut pairs = Vec::new();
    for node in &old.nodes {
        let successor = successors.remove(&node.application.id())?;
        if node.application.destination != successor.application.destination
            || node.application.default_namespace() != successor.application.default_namespace()
        {
            return None;
        }
        pairs.push((node, successor));
    }
    (pairs.len() == new.nodes.len() && old.cluster_names == new.cluster_names).then_some(pairs)
}

/// A key that an edited release ignores gets no warning if another chart reads it from the same file.
fn demand_sharers_of_values(pairs: &[(&Node, &Node)], demand: &mut Demand) {
    let mut files = BTreeSet::new();
    for (old, new) in pairs {
        for (name, release) in &new.inputs.releases {
            if !old.inputs.releases.get(name).is_some_and(|earlier| earlier.is_same(release)) {
                files.extend(release.values_files().map(|file| file.id().to_owned()));
            }
        }
    }
    let sharers = pairs.iter().filter(|(_, new)| !new.inputs.skipped_values.is_disjoint(&files));
    demand.extend(sharers.map(|(_, new)| new.application.id()));
}

impl Node {
    /// Differs whenever a build of a skipped application may.
    pub(super) fn input_key(&self) -> String {
        let inputs = &self.inputs;
        digest(&(self.fingerprint(), &self.application.object, &inputs.values, &inputs.skipped))
    }
}

impl Deployment {
    /// Demands the applications that the edit of a path concerns even if their objects stay the same.
    fn demand_readers(&self, paths: &[String], demand: &mut Demand) {
        // If its build fails, an application is bound to all the files beside its own.
        let above: BTreeSet<&str> =
            paths.iter().flat_map(|path| ancestors_and_root(path)).collect();
        for node in self.nodes.iter().filter(|node| node.is_skipped()) {
            let mut bound = node.inputs.paths.iter().chain(&node.inputs.nearby);
            if bound.any(|path| above.contains(path.as_str())) {
                demand.insert(node.application.id());
            }
        }
        // The diff of a file must hide the values that become Secrets, also in its unchanged lines.
        let secrets = Question::Mentions("Secret".to_owned());
        for node in self.fed_by(paths).into_iter().filter(|node| node.may_answer(&secrets)) {
            demand.insert(node.application.id());
        }
    }
}
