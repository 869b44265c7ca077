//! Turns applications into the files of one target, and compares two commits.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::collect::CollectMap as _;
use countersign_manifest::document::build_gap::shorten_failure;
use countersign_manifest::emit;
use countersign_manifest::names::is_subdomain;
use countersign_project::config::{Config, DirectoryTarget};
use serde_json::{Value, json};

use super::RenderError;
use super::application::Kind;
use super::discover::{Deployment, Node};
use super::engine::{Engine, in_parallel};
use super::failure::Built;
use super::marking::Marker;
use super::output::{Scopes, is_cluster_secret};
use super::ownership::Transition;
use super::placement::{Placed, path_of, unique_name};
use super::predecessors::Predecessors;
use super::reads::Reads;
use super::value::{Fields, digest, merge};
use crate::HiddenSecret;
use crate::discovery::repository::ancestors_and_root;
use crate::will_not_apply::BuildReport;

/// What a target deploys.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Manifests {
    /// The text of each object by file path, one object per file.
    pub files: BTreeMap<String, String>,
    /// The values that were taken out of its Secrets, which the diff of a source must not show either.
    pub hidden_values: BTreeSet<String>,
    /// What tells whether those values differ from the values of another build.
    pub secrets: Vec<HiddenSecret>,
    /// The applications of which some or all objects are missing, each with the reason.
    pub unrendered: BTreeMap<String, String>,
}

/// The clusters of an entry point that belong to a target, by name or server.
#[derive(Clone, Debug)]
pub enum Destinations {
    /// This one.
    Only(String),
    /// The controller's own, and all others but these.
    Except(Vec<String>),
}

/// What a target deploys before and after a change.
#[derive(Debug, Default)]
pub struct Comparison {
    /// An object that the change leaves behind is an `Ownership` here.
    pub before: Manifests,
    /// Like `before`, it has no files if no application changes.
    pub after: Manifests,
    /// What programs and servers said about the affected applications that cannot be built.
    pub notes: BTreeSet<String>,
    /// What the change breaks.
    pub report: BuildReport,
}

/// Files by path, with the applications that deploy them.
pub(super) type Layout<'d> = BTreeMap<String, (Placed, Vec<&'d Node>)>;

impl Destinations {
    /// The destinations of a configured target.
    pub fn of(target: &DirectoryTarget, config: &Config) -> Self {
        let claimed =
            config.targets_of_entry_point(target).filter_map(|one| one.destination.clone());
        target.destination.clone().map_or_else(|| Self::Except(claimed.collect()), Self::Only)
    }
}

impl Deployment {
    pub(super) fn select(&self, wanted: &Destinations) -> Vec<&Node> {
        let selected = self.nodes.iter().filter(|node| {
            let is_it =
                |one| *self.cluster_names.get(one).unwrap_or(one) == node.application.destination;
            match wanted {
                // What a gap hides may be deployed to any cluster.
                Destinations::Only(one) => is_it(one) || node.hides_applications(),
                Destinations::Except(others) => !others.iter().any(is_it),
            }
        });
        selected.collect()
    }

    /// The ids of the applications that are `known` together with all that they deploy in turn.
    pub(super) fn fully_known(&self, known: &[&Node]) -> BTreeSet<String> {
        let known: BTreeSet<*const Node> =
            known.iter().map(|node| std::ptr::from_ref(*node)).collect();
        let mut ids: BTreeSet<String> = self.nodes.iter().map(|one| one.application.id()).collect();
        for node in self.nodes.iter().filter(|node| !known.contains(&std::ptr::from_ref(*node))) {
            let above =
                std::iter::successors(Some(node), |one| self.nodes.get(one.application.parent?));
            above.for_each(|one| _ = ids.remove(&one.application.id()));
        }
        ids
    }

    /// The values of the Secrets that may come from these paths.
    pub fn secret_values_from(&self, paths: &[String]) -> BTreeSet<String> {
        secret_values_of(&self.fed_by(paths))
    }

    /// The applications that read one of these paths, and the applications below them.
    pub(super) fn fed_by(&self, paths: &[String]) -> Vec<&Node> {
        let above: BTreeSet<&str> =
            paths.iter().flat_map(|path| ancestors_and_root(path)).collect();
        // Parents come before their children.
        let mut is_affected: Vec<bool> = Vec::with_capacity(self.nodes.len());
        for Node { application, inputs, .. } in &self.nodes {
            let parent = application.parent.and_then(|position| is_affected.get(position));
            let reads_one = inputs.paths.iter().any(|path| above.contains(path.as_str()));
            is_affected.push(reads_one || parent == Some(&true));
        }
        let affected = self.nodes.iter().zip(is_affected).filter(|(_, is_affected)| *is_affected);
        affected.map(|(node, _)| node).collect()
    }

    /// The paths that any application reads, whichever cluster it deploys to.
    pub fn all_reads(&self) -> Reads {
        let mut reads = Reads::default();
        reads.extend(self.nodes.iter().flat_map(|node| &node.inputs.paths).cloned());
        reads
    }

    /// The paths that decide what some clusters get: those of their applications, and of the
    /// applications that deploy these or their settings.
    pub fn reads(&self, wanted: &Destinations) -> Reads {
        let mut reads = Reads::default();
        for node in self.readers(wanted) {
            reads.add(&node.inputs, &self.tree);
        }
        reads
    }

    /// The applications that read those paths.
    pub(super) fn readers(&self, wanted: &Destinations) -> Vec<&Node> {
        let mut open = self.select(wanted);
        let mut seen: BTreeSet<*const Node> =
            open.iter().copied().map(std::ptr::from_ref).collect();
        let mut others: Vec<&Node> =
            self.nodes.iter().filter(|node| !seen.contains(&std::ptr::from_ref(*node))).collect();
        let mut readers = Vec::new();
        while let Some(node) = open.pop() {
            readers.push(node);
            let parent = node.application.parent.and_then(|position| self.nodes.get(position));
            let providers = others.extract_if(.., |other| other.provides_for(node));
            open.extend(
                providers.chain(parent).filter(|one| seen.insert(std::ptr::from_ref(*one))),
            );
        }
        readers
    }
}

impl Node {
    fn hides_applications(&self) -> bool {
        !self.inputs.gaps.is_empty()
            && self.application.destination.is_empty()
            && (self.application.kind == Kind::ApplicationSet || self.inputs.paths.contains(""))
    }

    /// Whether it deploys a source, values or a cluster's Secret that `user` is built with.
    fn provides_for(&self, user: &Self) -> bool {
        let Some(output) = self.output.as_ref() else { return false };
        if self.application.destination != user.application.home {
            return false;
        }
        if user.application.kind == Kind::ApplicationSet {
            return output.controls.iter().any(is_cluster_secret);
        }
        let settings = output.settings.iter().map(|names| names.each_ref().map(String::as_str));
        settings.chain(output.controls.iter().map(Fields::identity)).any(
            |[kind, namespace, name]| {
                let default = self.application.default_namespace();
                let namespace = if namespace.is_empty() { default } else { namespace };
                user.inputs.values.contains_key(&format!("{kind} {namespace}/{name}"))
            },
        )
    }

    /// Differs if its files may.
    pub(super) fn fingerprint(&self) -> String {
        self.fingerprint_with(&self.bound)
    }

    pub(super) fn fingerprint_with(&self, bound: &BTreeMap<String, String>) -> String {
        let Self { application: one, output, inputs, bound: _, cause: _ } = self;
        let output = output.as_ref().map(|output| &output.digest);
        digest(&(
            one.id(),
            &one.destination,
            one.default_namespace(),
            output,
            bound,
            self.reason(),
            &inputs.conditional,
            &inputs.downloads,
            &inputs.refusals,
            &inputs.empty_kustomizations,
        ))
    }

    fn reason(&self) -> String {
        let reasons: BTreeSet<&str> =
            self.inputs.gaps.iter().map(|gap| gap.reason.as_str()).collect();
        Vec::from_iter(reasons).join("; ")
    }

    /// The record that binds what cannot be built; `None` if all can.
    pub(super) fn record_of_gaps(&self, bound: &BTreeMap<String, String>) -> Option<Placed> {
        if self.inputs.gaps.is_empty() {
            return None;
        }
        let id = self.application.id();
        let mut fields = json!({"reason": format!("{id}: {}", self.reason()), "sources": bound});
        if let Some(cause) = self.cause {
            merge(&mut fields, &json!({"cause": cause}));
        }
        Some(record("UnknownEffect", &id, &fields))
    }

    /// The objects that say what it downloads, and what cannot be built.
    fn records(&self) -> Vec<Placed> {
        let id = self.application.id();
        let mut found = Vec::from_iter(self.record_of_gaps(&self.bound));
        if !self.inputs.conditional.is_empty() {
            let fields = json!({"digest": format!("sha256:{}", digest(&self.inputs.conditional))});
            found.push(record("BuildInputs", &id, &fields));
        }
        if let Some(output) = self.output.as_ref().filter(|_| !self.inputs.downloads.is_empty()) {
            // With the digest of the output, it is part of every plan that changes the application.
            let fields = json!({"sources": self.inputs.downloads, "output": format!("sha256:{}", output.digest)});
            found.push(record("RemoteSources", &id, &fields));
        }
        found
    }
}

/// What programs and servers said about the gaps of these applications.
pub(super) fn notes_of(nodes: &[&Node]) -> BTreeSet<String> {
    let mut notes = BTreeSet::new();
    for node in nodes {
        for gap in node.inputs.gaps.iter().filter(|gap| !gap.detail.is_empty()) {
            let detail = shorten_failure(&gap.detail);
            notes.insert(format!("{}: {}: {detail}", node.application.id(), gap.reason));
        }
    }
    notes
}

/// An object that exists only in plans.
pub(super) fn record(kind: &str, about: &str, fields: &Value) -> Placed {
    let mut name = unique_name(&about.to_lowercase().replace([' ', '/'], "."));
    // A variable or a URL leaves a dash beside a dot, and with an invalid name it would be no object.
    if !is_subdomain(&name) {
        name = name.replace('.', "-");
    }
    let mut value =
        json!({"apiVersion": "countersign.invalid/v1", "kind": kind, "metadata": {"name": name}});
    merge(&mut value, fields);
    Placed {
        path: path_of(&value),
        text: emit::document(&value),
        is_chart_crd: false,
        secret: None,
    }
}

fn scopes(nodes: &[&Node]) -> Scopes {
    nodes
        .iter()
        .filter_map(|node| node.output.as_ref())
        .flat_map(|one| one.scopes.clone())
        .collect_map()
}

fn secret_values_of(nodes: &[&Node]) -> BTreeSet<String> {
    let outputs = nodes.iter().filter_map(|node| node.output.as_ref());
    outputs.flat_map(|output| &output.secret_values).cloned().collect()
}

fn to_manifests(layout: Layout<'_>) -> Manifests {
    let mut manifests = Manifests::default();
    for (path, (placed, _)) in layout {
        manifests.files.insert(path, placed.text);
        manifests.secrets.extend(placed.secret);
    }
    manifests
}

impl Engine {
    /// Everything that a target deploys.
    ///
    /// # Errors
    /// [`RenderError`].
    pub fn manifests(
        &self,
        deployment: &Deployment,
        wanted: &Destinations,
    ) -> Result<Manifests, RenderError> {
        let nodes = deployment.select(wanted);
        let layout = self.conclude(self.lay_out(&nodes, &scopes(&nodes)))?;
        let with_gaps = nodes.iter().filter(|node| !node.inputs.gaps.is_empty());
        let unrendered = with_gaps.map(|node| (node.application.id(), node.reason())).collect_map();
        Ok(Manifests {
            hidden_values: secret_values_of(&nodes),
            unrendered,
            ..to_manifests(layout)
        })
    }

    /// Compares what a target deploys at two commits.
    ///
    /// # Errors
    /// [`RenderError`].
    pub fn compare(
        &self,
        before: &Deployment,
        after: &Deployment,
        wanted: &Destinations,
    ) -> Result<Comparison, RenderError> {
        let mut found = Comparison::default();
        if before.nodes.iter().chain(&after.nodes).all(|node| node.inputs.paths.is_empty()) {
            found.notes.insert("An entry point has no manifests; check its `path`.".to_owned());
        }
        let (old, new) = (before.select(wanted), after.select(wanted));
        let mut known: BTreeSet<String> = old.iter().map(|node| node.fingerprint()).collect();
        let changed: Vec<&Node> =
            new.iter().copied().filter(|node| !known.remove(&node.fingerprint())).collect();
        let transition = self.conclude(Transition::new(self, before, after))?;
        let marker = Marker::new(&transition, &old, &self.setup);
        let predecessors = Predecessors::among(&old);
        // An edit of a value that a chart ignores changes no application.
        found.report.warnings =
            self.conclude(Ok(self.warnings_of_releases(&predecessors, &new)))?;
        if changed.is_empty() && known.is_empty() && !marker.finds_recreation() {
            return Ok(found);
        }
        found.notes.extend(notes_of(&changed));
        // A definition that is added or deleted must not seem to move the objects of its kind.
        let old_scopes = scopes(&[new.as_slice(), &old].concat());
        let new_scopes = scopes(&[old.as_slice(), &new].concat());
        let mut old_files = self.conclude(self.lay_out(&old, &old_scopes))?;
        let mut new_files = self.conclude(self.lay_out(&new, &new_scopes))?;
        self.conclude(marker.mark(&mut old_files, &mut new_files))?;
        let mut report = super::faults::report(&predecessors, &changed, &new_files);
        if self.setup.reads_more {
            self.conclude(super::marking::mark_waiting(&old_files, &mut new_files))?;
            super::faults::report_undecrypted_secrets(&old_files, &new_files, &mut report);
            super::ignored_edits::report(&old_files, &new_files, &mut report);
            report.warnings.extend(super::ignored_edits::of_suspended(&old, &changed));
        }
        report.warnings.extend(self.unreleased_charts(
            &predecessors,
            &new,
            [&old_files, &new_files],
        ));
        report.warnings.append(&mut found.report.warnings);
        found.report = report;
        (found.before, found.after) = (to_manifests(old_files), to_manifests(new_files));
        Ok(found)
    }

    fn lay_out<'d>(&self, nodes: &[&'d Node], scopes: &Scopes) -> Built<Layout<'d>> {
        let placed = in_parallel(nodes, |node| {
            let namespace = node.application.default_namespace();
            node.output.as_ref().map(|output| self.place(output, namespace, scopes)).transpose()
        });
        let mut all: Vec<_> = nodes.iter().copied().zip(placed).collect();
        // The entry point only matters until an application takes its objects over.
        all.sort_by_cached_key(|(node, _)| {
            (node.application.kind == Kind::EntryPoint, node.application.id())
        });
        let mut layout = Layout::new();
        for (node, placed) in all {
            let mut files = placed?.unwrap_or_default();
            // Argo CD applies the last definition of an object. Source: `DeduplicateTargetObjects`.
            if self.setup.reads_more && node.application.kind == Kind::Application {
                files.reverse();
            }
            for file in files.into_iter().chain(node.records()) {
                add(&mut layout, file, node);
            }
        }
        Ok(layout)
    }
}

/// Adds a file. A plan has one version of each object, so any other is bound as an unknown effect.
fn add<'d>(layout: &mut Layout<'d>, mut file: Placed, node: &'d Node) {
    let (id, cluster) = (node.application.id(), &node.application.destination);
    let Some((known, owners)) = layout.get_mut(&file.path) else {
        layout.insert(file.path.clone(), (file, vec![node]));
        return;
    };
    let is_same_cluster = owners.iter().all(|one| one.application.destination == *cluster);
    owners.push(node);
    if is_same_cluster && known.text == file.text {
        return;
    }
    let name = file.path.trim_start_matches("_cluster/").trim_end_matches(".yaml").to_owned();
    let reason = match is_same_cluster {
        true => format!("{id}: {name} is deployed twice, with different content"),
        false => {
            format!("{id}: {name} goes to several clusters; give each a target with `destination`")
        }
    };
    let fields = json!({"reason": reason, "sources": {&name: file.text}});
    for number in 2_usize.. {
        file = record("UnknownEffect", &format!("{id} {name} {number}"), &fields);
        if !layout.contains_key(&file.path) {
            break;
        }
    }
    layout.insert(file.path.clone(), (file, vec![node]));
}
