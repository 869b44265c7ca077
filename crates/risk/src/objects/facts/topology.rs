//! The dependency graph of objects as they are, without a plan.

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::Edge;
use serde_json::Value;

use super::declared_links::edge;
use super::graph::Graph;
use super::selections::RequiredSelections;
use super::{Coverage, edge_types, references};
use crate::objects::observed::RelatedObjects;
use crate::objects::{label_selector, object_fields};

/// Which objects depend on which.
pub struct Topology<'a>(Graph<'a>);

impl<'a> Topology<'a> {
    /// Links the objects.
    pub fn new(objects: &'a RelatedObjects) -> Self {
        Self(Graph::new(&[], objects, Coverage::Tree))
    }

    /// The edges from what depends directly on an object, one for each dependent.
    pub fn dependents(&self, id: &ResourceId) -> Vec<Edge> {
        let Self(graph) = self;
        let mut edges = graph.dependents(id, true);
        let services = graph.selecting_services(id, &mut RequiredSelections::default());
        edges.extend(services.iter().map(|service| edge(service, id, edge_types::SELECTS)));
        edges.extend(graph.node(id).into_iter().flat_map(|node| graph.user_edges(node)));
        edges.retain(|one| one.from != *id && graph.node(&one.from).is_some());
        edges.sort();
        edges.dedup_by(|a, b| a.from == b.from);
        edges
    }
}

/// What an object requires by name, each with the key or port that it needs, if any.
pub fn requirements(id: &ResourceId, object: &Value) -> Vec<(ResourceId, String)> {
    let links = references::extract(id, object)
        .into_iter()
        .filter(|link| !link.optional && link.from == references::key(id));
    links
        .map(|link| {
            (object_fields::id(link.to.0, link.to.1, link.to.2, link.to.3), link.part.to_owned())
        })
        .collect()
}

/// The pod that a workload runs, or the template of its pods.
pub fn pod_template<'v>(id: &ResourceId, object: &'v Value) -> Option<&'v Value> {
    object_fields::template(&id.group, &id.kind, object)
}

/// Whether a label selector matches a pod.
pub fn selects(selector: &Value, pod: &Value) -> bool {
    label_selector::matches(selector, object_fields::labels(pod))
}
