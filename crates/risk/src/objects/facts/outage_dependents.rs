//! Follows an outage or a loss of data further than a restart: to callers, to the users of an
//! operator's objects, and to what a GitOps object deploys.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::Edge;
use serde_json::Value;

use super::declared_links::edge;
use super::graph::{Graph, Node, Side, wildcard_id};
use super::selections::RequiredSelections;
use super::{Coverage, edge_types, required_lists};
use crate::objects::blast_radius::{self, GraphQueries, MAX_DEPENDENTS, Walk};
use crate::objects::label_selector;
use crate::objects::object_fields::{is_true_at, template};
use crate::objects::observed::FolderContents;
use crate::rules::format::Managed;
use crate::rules::pattern::{FieldPattern, Found};

/// Walks from `starts`, the changes that cause an outage or worse. The result is empty if the
/// ordinary walk finds the same.
pub(super) fn walk(
    graph: &Graph<'_>,
    starts: &BTreeMap<ResourceId, bool>,
    changed: &BTreeSet<&ResourceId>,
    needed: &mut RequiredSelections,
) -> Walk {
    let (selections, further) = (RefCell::new(needed.clone()), RefCell::new(Vec::new()));
    let edges_into = |to: &ResourceId, deleted| {
        let Some(node) = graph.node(to) else { return Vec::new() };
        let mut edges = graph.user_edges(node);
        if deleted || starts.contains_key(to) {
            edges.extend(governed(graph, node, deleted));
        }
        further.borrow_mut().extend(edges.iter().cloned());
        edges.extend(graph.dependents(to, deleted));
        edges
    };
    let selecting = |id: &ResourceId| graph.selecting_services(id, &mut selections.borrow_mut());
    let queries = GraphQueries { edges_into: &edges_into, selecting: &selecting };
    let walk = blast_radius::walk(starts, changed, &queries);
    let further = further.into_inner();
    if !further.is_empty() && !walk.truncated && walk.reached.len() <= MAX_DEPENDENTS / 2 {
        *needed = selections.into_inner();
        return walk;
    }
    // A truncated plan could not be applied, so name only the kinds.
    let by_kind =
        |edge: Edge| Edge { from: wildcard_id(&edge.from.group, &edge.from.kind, ""), ..edge };
    Walk { edges: further.into_iter().map(by_kind).collect(), ..Walk::default() }
}

/// The edges from what an object selects or deploys.
fn governed(graph: &Graph<'_>, node: &Node<'_>, deleted: bool) -> Vec<Edge> {
    let mut edges = Vec::new();
    for resource in graph.resources(node.id) {
        let selected = resource.selects.iter().flat_map(|path| selected(graph, node, path));
        edges.extend(selected.map(|from| edge(from, node.id, edge_types::APPLIES)));
        let managed = resource.manages.iter().flat_map(|how| managed(graph, node, how, deleted));
        edges.extend(managed.map(|from| edge(from, node.id, edge_types::MANAGES)));
    }
    edges
}

fn selected<'a>(graph: &Graph<'a>, node: &Node<'_>, path: &FieldPattern) -> Vec<&'a ResourceId> {
    let namespace = &node.id.namespace;
    graph.request(|lists| required_lists::workloads(lists, namespace));
    let selects = |other: &Node<'_>, side| {
        let (Some(object), Some(pods)) = (node.on(side), other.pod_labels(side)) else {
            return false;
        };
        // Cilium makes no endpoint of a pod that shares the network of its node.
        let is_on_host = other.on(side).is_some_and(|own| uses_host_network(other.id, own));
        let applies = |one: &Found<'_>| {
            label_selector::matches(one.value, pods)
                && !(is_on_host && one.parent.get("endpointSelector").is_some())
        };
        let selectors = path.find(object);
        selectors.is_empty() || selectors.iter().any(applies)
    };
    let near = graph.nodes.iter().filter(|n| namespace.is_empty() || n.id.namespace == *namespace);
    near.filter(|other| Side::BOTH.iter().any(|side| selects(other, *side))).map(|n| n.id).collect()
}

fn uses_host_network(id: &ResourceId, workload: &Value) -> bool {
    template(&id.group, &id.kind, workload).is_some_and(|pod| is_true_at(pod, "/spec/hostNetwork"))
}

fn managed<'a>(
    graph: &Graph<'a>,
    node: &Node<'_>,
    how: &Managed,
    deleted: bool,
) -> Vec<&'a ResourceId> {
    let Some(object) = node.before else { return Vec::new() };
    let namespace = how.namespace.as_ref().and_then(|path| path.texts(object).pop());
    graph.request(|lists| match graph.coverage {
        Coverage::Tree => required_lists::contents(lists, ""),
        Coverage::Whole => {
            let namespace = namespace.unwrap_or(&node.id.namespace);
            required_lists::workloads(lists, namespace);
            required_lists::add_kind(lists, required_lists::PVC, namespace);
        }
    });
    let folders = how.folder.iter().flat_map(|path| path.texts(object));
    // The files of a build are sorted by namespace, and have no paths in the repository.
    let folders = folders.filter(|_| graph.related.contents != FolderContents::WithApplications);
    let prefixes: Vec<String> = folders.filter_map(|folder| path_prefix(folder, deleted)).collect();
    let is_in_folder = |other: &Node<'_>| {
        // The target's folder is either a part of the repository, or published as its root.
        let Some(file) = graph.related.files.get(other.id) else { return false };
        let path = format!("{}/{file}", graph.related.folder);
        prefixes.iter().any(|prefix| path.starts_with(prefix) || file.starts_with(prefix))
    };
    let is_marked = |other: &Node<'_>| {
        let marks = how.marker.iter().zip(other.before).flat_map(|(path, o)| path.texts(o));
        marks.filter_map(|mark| mark.split(':').next()).any(|name| name == node.id.name)
    };
    let others = graph.nodes.iter().filter(|other| !other.owned && other.id != node.id);
    others.filter(|other| is_in_folder(other) || is_marked(other)).map(|other| other.id).collect()
}

/// What the paths of the files in a folder begin with. A template stands for all its folders, which
/// only a deletion affects alike. The root says nothing, since it may be that of any repository.
fn path_prefix(folder: &str, deleted: bool) -> Option<String> {
    let folder = folder.trim_start_matches("./").trim_matches('/');
    match folder.split_once("{{") {
        Some((start, _)) => (deleted && !start.is_empty()).then(|| start.to_owned()),
        None => Some(format!("{folder}/")),
    }
}
