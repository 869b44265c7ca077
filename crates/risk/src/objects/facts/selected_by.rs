//! Finds policies that start or stop selecting a relabelled object: NetworkPolicies for workloads,
//! and NetworkPolicies and admission configuration for namespaces.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::Edge;
use serde_json::{Map, Value};

use super::declared_links::edge;
use super::graph::{Graph, Node, Side};
use super::implicit_dependents::{namespace_labels, peers};
use super::{edge_types, required_lists};
use crate::objects::label_selector::{matches, required_label};
use crate::objects::object_fields::{id, list};

/// The edges from a workload or namespace to each policy that starts or stops selecting it.
pub(super) fn selection_changes(graph: &Graph<'_>, from: &ResourceId) -> Vec<Edge> {
    let Some(node) = graph.node(from) else { return Vec::new() };
    let mut edges: BTreeSet<Edge> = BTreeSet::new();
    if node.workload.is_some() {
        graph.request(required_lists::policies);
        for policy in graph.policies_by_labels(node) {
            edges.extend(edges_if_changed(from, policy, |object, side| {
                let pods = node.pod_labels(side)?;
                policy_edge_type(policy.id, object, node, graph, side, pods)
            }));
        }
    }
    if (from.group.as_str(), from.kind.as_str()) == ("", "Namespace") {
        graph.request(required_lists::namespace_selectors);
        for (_, policy) in graph.of_kind("networking.k8s.io", "NetworkPolicy") {
            edges.extend(edges_if_changed(from, policy, |object, side| {
                let own = namespace_labels(from, node.on(side)?);
                let taken = peers(object).filter_map(|peer| peer.get("namespaceSelector"));
                taken
                    .into_iter()
                    .any(|s| matches(s, own.as_ref()))
                    .then_some(edge_types::POLICY_NAMESPACE)
            }));
        }
        for kind in [
            "ValidatingWebhookConfiguration",
            "MutatingWebhookConfiguration",
            "ValidatingAdmissionPolicyBinding",
            "MutatingAdmissionPolicyBinding",
        ] {
            for (_, hook) in graph.of_kind("admissionregistration.k8s.io", kind) {
                edges.extend(edges_if_changed(from, hook, |object, side| {
                    let own = namespace_labels(from, node.on(side)?);
                    let hooks = list(object, "/webhooks").iter();
                    let selectors = hooks.map(|hook| hook.get("namespaceSelector"));
                    let bound = kind
                        .ends_with("Binding")
                        .then(|| object.pointer("/spec/matchResources/namespaceSelector"));
                    let takes = |s: Option<&Value>| s.is_none_or(|s| matches(s, own.as_ref()));
                    selectors.chain(bound).any(takes).then_some(edge_types::ADMITS_NAMESPACE)
                }));
            }
        }
    }
    edges.into_iter().collect()
}

/// Returns edges to `holder` if the edge type that `hold` returns differs between the sides.
fn edges_if_changed(
    from: &ResourceId,
    holder: &Node<'_>,
    hold: impl Fn(&Value, Side) -> Option<&'static str>,
) -> Vec<Edge> {
    let [before, after] = Side::BOTH.map(|side| holder.on(side).and_then(|o| hold(o, side)));
    if before == after {
        return Vec::new();
    }
    let rows: BTreeSet<_> = before.into_iter().chain(after).collect();
    rows.into_iter()
        .map(|row| Edge {
            before: before == Some(row),
            after: after == Some(row),
            ..edge(from, holder.id, row)
        })
        .collect()
}

/// Whether a policy selects a workload directly or, failing that, as a peer.
fn policy_edge_type(
    policy: &ResourceId,
    object: &Value,
    node: &Node<'_>,
    graph: &Graph<'_>,
    side: Side,
    pods: Option<&Map<String, Value>>,
) -> Option<&'static str> {
    let same = policy.namespace == node.id.namespace;
    let own = object.pointer("/spec/podSelector");
    if same && own.is_none_or(|selector| matches(selector, pods)) {
        return Some(edge_types::POLICY);
    }
    if peers(object).any(|peer| peer.get("namespaceSelector").is_some()) {
        graph.request(required_lists::namespaces);
    }
    let space = graph.node(&id("", "Namespace", "", &node.id.namespace));
    let space = space.and_then(|space| namespace_labels(space.id, space.on(side)?));
    let peer = peers(object).any(|peer| {
        let by_pods = peer.get("podSelector").is_none_or(|s| matches(s, pods));
        let by_space = match peer.get("namespaceSelector") {
            Some(selector) => matches(selector, space.as_ref()),
            None => same && peer.get("podSelector").is_some(),
        };
        by_pods && by_space
    });
    peer.then_some(edge_types::POLICY_PEER)
}

/// NetworkPolicies indexed by a pod label that their selectors require. Selectors that match all
/// pods are left out. An empty namespace means any namespace.
#[derive(Default)]
pub(super) struct NetworkPolicyIndex<'a> {
    by_label: BTreeMap<(&'a str, &'a str, &'a str), Vec<usize>>,
    others: BTreeMap<&'a str, Vec<usize>>,
}

impl<'a> NetworkPolicyIndex<'a> {
    pub(super) fn add(&mut self, node: &Node<'a>, place: usize) {
        let id = node.id;
        if (id.group.as_str(), id.kind.as_str()) != ("networking.k8s.io", "NetworkPolicy") {
            return;
        }
        for object in node.before.into_iter().chain(node.after) {
            let own = object.pointer("/spec/podSelector").map(|pods| (id.namespace.as_str(), pods));
            let peers = peers(object).filter_map(|peer| {
                let space =
                    if peer.get("namespaceSelector").is_some() { "" } else { &id.namespace };
                Some((space, peer.get("podSelector")?))
            });
            for (space, pods) in own.into_iter().chain(peers) {
                let places = match required_label(pods) {
                    Some((key, value)) => self.by_label.entry((space, key, value)).or_default(),
                    None if list(pods, "/matchExpressions").is_empty() => continue,
                    None => self.others.entry(space).or_default(),
                };
                if places.last() != Some(&place) {
                    places.push(place);
                }
            }
        }
    }

    /// The indexes of policies that may select a workload by its current or planned labels.
    pub(super) fn candidates_for(&self, node: &Node<'a>) -> BTreeSet<usize> {
        let mut found = BTreeSet::new();
        for space in ["", node.id.namespace.as_str()] {
            found.extend(self.others.get(space).into_iter().flatten());
            for side in Side::BOTH {
                for (key, value) in node.pod_labels(side).flatten().into_iter().flatten() {
                    let label = (space, key.as_str(), value.as_str().unwrap_or_default());
                    found.extend(self.by_label.get(&label).into_iter().flatten());
                }
            }
        }
        found
    }
}
