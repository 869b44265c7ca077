//! Writes into the two sides of a comparison what their diff does not show: which objects are left
//! behind, which may be deleted although Git has them, and whose effect the other changes tell.

use std::collections::{BTreeMap, BTreeSet};

use countersign_manifest::document::operation::ResourceRef;
use countersign_manifest::emit;
use countersign_manifest::kustomization::is_within;
use countersign_plan::built::marks::{self, CAUSE, Cause, Listed, OBJECTS_LISTED, OWNER, WAITING};
use countersign_plan::built::records::LEFT_ACCESS;
use countersign_risk::objects::class::generated_stem;
use serde_json::{Value, json};

use super::application::Kind;
use super::discover::Node;
use super::engine::Setup;
use super::failure::Built;
use super::inputs::Inputs;
use super::manifests::{Layout, record};
use super::ownership::{Fate, Risk, Transition, is_kept_definition};
use super::placement::{Placed, has_generated_name};
use super::tree::locate;
use super::value::{Fields, items_mut, parse};

/// Marks the files of one target.
pub(super) struct Marker<'t, 'd> {
    transition: &'t Transition<'d>,
    /// The old applications of the target.
    selected: &'t [&'d Node],
    /// Those of them that may be deleted or installed anew, by address.
    recreated: BTreeSet<*const Node>,
    /// The ids of those whose objects are all in the target's files, with all that they deploy in turn.
    fully_known: BTreeSet<String>,
    /// Without `sign-sources`, an edited application is not marked, as in the plans that exist.
    marks_edits: bool,
    /// Before edition 2, an old generation of a ConfigMap that is not pruned is a record, the hook of a
    /// release has no mark, and an object moves if one of its several owners drops it.
    reads_more: bool,
}

/// Renames the annotations of a manifest that would pass for marks.
pub(crate) fn rename_false_marks(object: &mut Value) {
    for name in marks::ALL {
        if object.at("metadata/annotations").get(name).is_some() {
            let annotations = object.slot("metadata/annotations");
            let value = annotations.delete(name);
            annotations.put(&format!("given.{name}"), value);
        }
    }
    // Nor may a manifest pass for the record of rights that were granted before.
    if object.group_kind().0 == "countersign.invalid" && object.has(LEFT_ACCESS) {
        let value = object.delete(LEFT_ACCESS);
        object.put(&format!("given.{LEFT_ACCESS}"), value);
    }
    // A plan has each item of a list as an object.
    items_mut(object, "items").iter_mut().for_each(rename_false_marks);
}

fn read(file: &Placed) -> Built<Value> {
    parse(&file.path, file.text.as_bytes())
}

fn add_marks(file: &mut Placed, marks: &[(&str, &str)]) -> Built<()> {
    if !marks.is_empty() {
        let mut object = read(file)?;
        marks
            .iter()
            .for_each(|(name, value)| object.slot("metadata/annotations").put(name, *value));
        file.text = emit::document(&object);
    }
    Ok(())
}

/// Marks the new objects of suspended applications, if an object of their kind is deleted at once.
pub(super) fn mark_waiting(old: &Layout<'_>, new: &mut Layout<'_>) -> Built<()> {
    let wait =
        |owners: &[&Node]| owners.iter().all(|node| node.application.spec().is_true("suspend"));
    if !new.values().any(|(_, owners)| wait(owners)) {
        return Ok(());
    }
    let mut deleted_kinds = BTreeSet::new();
    for (path, (file, owners)) in old {
        if !new.contains_key(path) && !wait(owners) && !file.is_record() {
            deleted_kinds.insert(read(file)?.text("kind").to_owned());
        }
    }
    for (path, (file, owners)) in new {
        if !old.contains_key(path)
            && wait(owners)
            && deleted_kinds.contains(read(file)?.text("kind"))
        {
            add_marks(file, &[(WAITING, "true")])?;
        }
    }
    Ok(())
}

/// The paths of the generated ConfigMaps that have a next generation, and that nothing names any more.
fn unused_generations(old: &Layout<'_>, new: &Layout<'_>) -> BTreeSet<String> {
    let only_in = |side: &Layout<'_>, other: &Layout<'_>| {
        let lone = side
            .iter()
            .filter(|(path, _)| path.contains("/configmap-") && !other.contains_key(*path));
        Vec::from_iter(lone.filter_map(|(path, (file, _))| {
            let id = ResourceRef::from_object(&read(file).ok()?)?.id();
            let family = [id.namespace.clone(), generated_stem(&id)?.to_owned()];
            Some((family, path.clone(), id))
        }))
    };
    let families = BTreeSet::from_iter(only_in(new, old).into_iter().map(|(family, ..)| family));
    let mut generations = only_in(old, new);
    generations.retain(|(family, ..)| families.contains(family));
    let mut paths_by_hash = BTreeMap::<&str, Vec<&String>>::new();
    for (_, path, id) in &generations {
        paths_by_hash.entry(id.name.rsplit('-').next().unwrap_or_default()).or_default().push(path);
    }
    for (file, _) in new.values().filter(|_| !generations.is_empty()) {
        for word in file.text.split(|c: char| !c.is_ascii_alphanumeric()) {
            paths_by_hash.remove(word);
        }
    }
    paths_by_hash.into_values().flatten().cloned().collect()
}

impl<'t, 'd> Marker<'t, 'd> {
    pub(super) fn new(
        transition: &'t Transition<'d>,
        selected: &'t [&'d Node],
        setup: &Setup,
    ) -> Self {
        let marks_edits = setup.signs_sources;
        let recreated = selected.iter().filter(|node| transition.may_be_recreated(node));
        let recreated = recreated.copied().map(std::ptr::from_ref).collect();
        let mut known = selected.to_vec();
        known.retain(|node| {
            node.inputs.gaps.is_empty() && (marks_edits || node.inputs.conditional.is_empty())
        });
        let fully_known = transition.before.fully_known(&known);
        Self {
            transition,
            selected,
            recreated,
            fully_known,
            marks_edits,
            reads_more: setup.reads_more,
        }
    }

    /// Whether objects are at risk even if no application of the target builds anything else.
    pub(super) fn finds_recreation(&self) -> bool {
        !self.recreated.is_empty()
    }

    pub(super) fn mark(&self, old: &mut Layout<'d>, new: &mut Layout<'d>) -> Built<()> {
        let superseded =
            if self.reads_more { unused_generations(old, new) } else { BTreeSet::new() };
        for (path, (file, owners)) in old.iter_mut().filter(|(_, (file, _))| !file.is_record()) {
            match new.get_mut(path) {
                Some((new_file, new_owners)) => {
                    self.mark_kept(file, owners, new_file, new_owners)?
                }
                // Whether or not it is pruned, it is one update with its next generation.
                None if superseded.contains(path) && self.is_left_behind(file, owners)? => {}
                None => self.mark_removed(file, owners)?,
            }
        }
        for node in self.selected.iter().filter(|node| self.hides_uninstalled_objects(node)) {
            let id = node.application.id();
            let reason = format!("{id}: it is uninstalled, because its chart gets another name");
            let fields = json!({"reason": reason, "uninstalled": true});
            let file = record("UnknownEffect", &format!("{id} uninstall"), &fields);
            old.insert(file.path.clone(), (file, vec![node]));
        }
        Ok(())
    }

    /// Other causes are edits of the HelmRelease, which risk rules see. This one may be its source's.
    fn hides_uninstalled_objects(&self, node: &Node) -> bool {
        !node.inputs.gaps.is_empty()
            && self.transition.reinstallation(node) == Some(Cause::ChartRenamed)
    }

    fn is_left_behind(&self, file: &Placed, owners: &[&Node]) -> Built<bool> {
        let object = read(file)?;
        Ok(owners
            .iter()
            .all(|owner| matches!(self.transition.fate(&object, owner), Fate::LeftBehind(_))))
    }

    /// Marks an object that only the old side has.
    fn mark_removed(&self, file: &mut Placed, owners: &[&Node]) -> Built<()> {
        let object = read(file)?;
        let (mut reasons, mut risk) = (Vec::new(), None);
        for owner in owners {
            match self.transition.fate(&object, owner) {
                _ if self.transition.is_root_missing => {
                    risk = risk.or_else(|| Some(Risk::new(Cause::RootMissing, owner)));
                }
                _ if is_kept_definition(file.is_chart_crd, owner) => {
                    reasons.push("Helm does not delete what is in `crds`".to_owned());
                }
                Fate::LeftBehind(reason) => reasons.push(reason),
                Fate::AtRisk(found) => risk = risk.or(Some(found)),
                Fate::Deleted if self.transition.after.is_root_switched => {
                    risk = risk.or_else(|| Some(Risk::new(Cause::RootSwitched, owner)));
                }
                Fate::Deleted => {}
            }
        }
        if reasons.len() == owners.len() {
            let name = object.identity().join(" ").replace("  ", " ");
            let mut fields = json!({"leftBehind": name, "reason": reasons.join("; ")});
            if let ("rbac.authorization.k8s.io", _) | ("", "ServiceAccount") = object.group_kind() {
                fields.put(LEFT_ACCESS, object.clone());
            }
            file.text = record("Ownership", &name, &fields).text;
            return Ok(());
        }
        let release = self.release_of_hook(&object, owners);
        let mut marks = Vec::new();
        if let Some(Risk { cause, owner }) = &risk {
            marks.extend([(CAUSE, cause.as_str()), (OWNER, owner.as_str())]);
        } else if let Some(release) = &release {
            marks.push((OWNER, release.as_str()));
        }
        // A root application that prunes itself still has a build, but takes all of that with it.
        let id = application_id(&object, owners);
        let is_built_anew = self.transition.after.nodes.iter().any(|new| new.has_id(&object, &id));
        if self.fully_known.contains(&id) && !is_built_anew {
            marks.push((OBJECTS_LISTED, Listed::WithDescendants.as_str()));
        }
        add_marks(file, &marks)
    }

    /// The HelmRelease that runs an object as a hook. A Kustomization would prune it like any other.
    fn release_of_hook(&self, object: &Value, owners: &[&Node]) -> Option<String> {
        let is_hook = self.reads_more
            && !object.annotation("helm.sh/hook").is_empty()
            && owners.iter().all(|owner| owner.application.kind == Kind::HelmRelease);
        owners.first().filter(|_| is_hook).map(|owner| owner.application.id())
    }

    /// Marks an object that both sides have.
    fn mark_kept(
        &self,
        file: &mut Placed,
        owners: &[&Node],
        new_file: &mut Placed,
        new_owners: &[&Node],
    ) -> Built<()> {
        let still_has = |owner: &Node| {
            let successors = self.transition.successors(owner);
            successors.iter().any(|new| new_owners.iter().any(|other| std::ptr::eq(*new, *other)))
        };
        let is_undisturbed = |owner: &&Node| {
            still_has(owner) && !self.recreated.contains(&std::ptr::from_ref(*owner))
        };
        // The path has the object's group. Other objects, such as large definitions, are not parsed.
        let is_of_controller =
            ["fluxcd.", "argoproj.io"].iter().any(|group| file.path.contains(group));
        let marks_edit = self.marks_edits && is_of_controller && file.text != new_file.text;
        if owners.iter().all(is_undisturbed) && !marks_edit {
            return Ok(());
        }
        let object = read(file)?;
        let mut deleting =
            owners.iter().filter(|owner| !is_kept_definition(file.is_chart_crd, owner));
        let mut risk = deleting.find_map(|owner| match still_has(owner) {
            true => self.transition.recreation_risk(&object, owner),
            // Each application gets an object of its own.
            false if self.reads_more && has_generated_name(&object) => None,
            false => self.transition.move_risk(&object, owner),
        });
        let was_owner =
            |new: &&Node| owners.iter().any(|old| old.application.id() == new.application.id());
        if let Some(risk) = &mut risk
            && risk.cause == Cause::Moved
            && self.reads_more
            && new_owners.iter().all(was_owner)
        {
            risk.cause = Cause::Shared;
        }
        if risk.is_none() && !marks_edit {
            return Ok(());
        }
        let new_owner = new_owners.first().map(|owner| owner.application.id()).unwrap_or_default();
        let (mut old_marks, mut new_marks) = (Vec::new(), Vec::new());
        if let Some(Risk { cause, owner }) = &risk {
            old_marks.extend([(CAUSE, cause.as_str()), (OWNER, owner.as_str())]);
            new_marks.push((OWNER, new_owner.as_str()));
        }
        if let Some(listed) = self.listed(&object, owners) {
            let is_whole =
                risk.is_some() && self.fully_known.contains(&application_id(&object, owners));
            let listed = if is_whole { Listed::WithDescendants } else { listed };
            old_marks.push((OBJECTS_LISTED, listed.as_str()));
            new_marks.push((OBJECTS_LISTED, listed.as_str()));
        }
        add_marks(file, &old_marks)?;
        add_marks(new_file, &new_marks)
    }

    /// Whether everything that is built with an application or source is built on both sides.
    fn listed(&self, object: &Value, owners: &[&Node]) -> Option<Listed> {
        let Transition { before, after, .. } = self.transition;
        let (group, kind) = object.group_kind();
        if !group.contains("fluxcd.") && group != "argoproj.io" {
            return None;
        }
        if kind == "FluxInstance" {
            // Whatever the new root cannot build is marked as such.
            return after.is_root_switched.then_some(Listed::Changes);
        }
        let id = application_id(object, owners);
        let [_, namespace, name] = object.identity();
        let reference = format!("{kind} {namespace}/{name}");
        let is_built_with_it =
            |node: &&Node| node.has_id(object, &id) || node.inputs.values.contains_key(&reference);
        let users: Vec<&Node> = before.nodes.iter().filter(is_built_with_it).collect();
        if let [old] = users.as_slice()
            && let [new] = *self.transition.successors(old)
            && self.only_moves_its_folder(old, new)
        {
            return Some(Listed::Changes);
        }
        let mut new_users = after.nodes.iter().filter(is_built_with_it);
        if users.is_empty() || new_users.any(|new| !new.inputs.gaps.is_empty()) {
            return None;
        }
        let mut listed = Listed::Changes;
        for old in users {
            if !old.inputs.gaps.is_empty() {
                return None;
            }
            for new in self.transition.successors(old) {
                if !new.inputs.gaps.is_empty() || edits_what_is_not_built(old, new) {
                    return None;
                }
                if !old.inputs.conditional.is_empty() && old.output_digest() == new.output_digest()
                {
                    listed = Listed::Conditional;
                }
            }
        }
        Some(listed)
    }

    /// Whether an Application only follows its files to another folder. It deploys the same then, even if a
    /// download is missing.
    fn only_moves_its_folder(&self, old: &Node, new: &Node) -> bool {
        let Transition { before, after, .. } = self.transition;
        let [from, to] =
            [old, new].map(|node| locate("", node.application.spec().text("source/path")));
        let (Ok(from), Ok(to)) = (from, to) else { return false };
        let without_path = |node: &Node| {
            let mut spec = node.application.spec().clone();
            spec.slot("source").delete("path");
            spec
        };
        let reads_only = |node: &Node, folder: &str| {
            let Inputs { paths, guessed_paths, lost_track, .. } = &node.inputs;
            !folder.is_empty()
                && !lost_track
                && guessed_paths.is_empty()
                && !paths.is_empty()
                && paths.iter().all(|path| is_within(path, folder))
        };
        from != to
            && !old.inputs.unavailable.is_empty()
            && without_path(old) == without_path(new)
            && reads_only(old, &from)
            && reads_only(new, &to)
            && before.tree.has_copy(&from, &after.tree, &to)
    }
}

/// Whether an application changes in a way that only the clusters could show the effect of.
fn edits_what_is_not_built(old: &Node, new: &Node) -> bool {
    let differs = |field| old.application.spec().at(field) != new.application.spec().at(field);
    let has_unknown_clusters = old.inputs.assumes_clusters || new.inputs.assumes_clusters;
    let has_unknown_values =
        !old.inputs.conditional.is_empty() || !new.inputs.conditional.is_empty();
    old.application.destination != new.application.destination
        || (has_unknown_clusters && differs("generators"))
        || (has_unknown_values && differs("postBuild/substituteFrom"))
}

/// The id that an object has if it is an application.
fn application_id(object: &Value, owners: &[&Node]) -> String {
    let [kind, namespace, name] = object.identity();
    match owners.first().map_or("", |owner| &owner.application.destination) {
        "" => format!("{kind} {namespace}/{name}"),
        home => format!("{kind} {namespace}/{name} in {home}"),
    }
}

impl Node {
    /// Compares the names first, because that is cheap.
    fn has_id(&self, object: &Value, id: &str) -> bool {
        self.application.name() == object.text("metadata/name") && self.application.id() == id
    }

    pub(super) fn output_digest(&self) -> Option<&String> {
        self.output.as_ref().map(|output| &output.digest)
    }
}
