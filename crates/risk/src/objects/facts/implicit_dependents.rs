//! Dependents that are looked up on demand: the contents of a namespace, objects under a policy or
//! quota, instances of a CRD and users of a default class. A whole kind is one wildcard ID instead
//! of thousands of names.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::Edge;
use countersign_manifest::object::is_builtin;
use serde_json::{Map, Value};

use super::declared_links::edge;
use super::graph::{Graph, Node, Side, wildcard_id};
use super::{edge_types, required_lists};
use crate::objects::label_selector::matches;
use crate::objects::object_fields::{
    annotation, is_true_at, labels, list, members, strings, template, text,
};

/// Collects the dependents of one node on both sides, for the wanted edge types.
struct DependentCollector<'g> {
    to: &'g ResourceId,
    wants: &'g dyn Fn(&str) -> bool,
    edges: BTreeMap<(ResourceId, String), [bool; 2]>,
}

impl DependentCollector<'_> {
    fn add(&mut self, from: &ResourceId, row: &str, side: Side) {
        if from == self.to || !(self.wants)(row) {
            return;
        }
        let sides = self.edges.entry((from.clone(), row.to_owned())).or_default();
        let [before, after] = sides;
        match side {
            Side::Before => *before = true,
            Side::After => *after = true,
        }
    }

    fn into_edges(self) -> impl Iterator<Item = Edge> {
        let to = self.to.clone();
        self.edges.into_iter().map(move |((from, by), [before, after])| Edge {
            before,
            after,
            ..edge(&from, &to, &by)
        })
    }
}

/// The edges from the implicit dependents of `to`, for the edge types that `wants` accepts.
pub(super) fn dependents(
    graph: &Graph<'_>,
    to: &ResourceId,
    wants: &dyn Fn(&str) -> bool,
) -> Vec<Edge> {
    let Some(node) = graph.node(to) else { return Vec::new() };
    let mut found = DependentCollector { to, wants, edges: BTreeMap::new() };
    for side in Side::BOTH {
        if let Some(object) = node.on(side) {
            collect_for_side(graph, node, object, side, &mut found);
        }
    }
    found.into_edges().collect()
}

fn collect_for_side(
    graph: &Graph<'_>,
    node: &Node<'_>,
    object: &Value,
    side: Side,
    found: &mut DependentCollector<'_>,
) {
    let id = node.id;
    match (id.group.as_str(), id.kind.as_str()) {
        ("", "Namespace") => {
            let held = graph.in_namespace(&id.name).filter(|other| !other.owned);
            for other in held.filter(|other| other.on(side).is_some()) {
                found.add(other.id, edge_types::NAMESPACE, side);
            }
        }
        ("networking.k8s.io", "NetworkPolicy") => {
            let peers = (found.wants)(edge_types::POLICY_PEER);
            for (from, row) in policy_workloads(graph, id, object, side, peers) {
                found.add(from, row, side);
            }
        }
        ("", "ResourceQuota" | "LimitRange") => {
            for other in graph.in_namespace(&id.namespace).filter(|other| !other.owned) {
                if other.on(side).is_some() && quota_applies(id, object, other) {
                    found.add(other.id, edge_types::QUOTA, side);
                }
            }
        }
        ("scheduling.k8s.io", "PriorityClass") if is_true_at(object, "/globalDefault") => {
            for other in graph.nodes.iter().filter(|other| other.workload.is_some()) {
                let named =
                    other.on(side).and_then(|o| template(&other.id.group, &other.id.kind, o));
                if named.is_some_and(|t| text(t, "/spec/priorityClassName").is_empty()) {
                    found.add(other.id, edge_types::PRIORITY, side);
                }
            }
        }
        ("storage.k8s.io", "StorageClass")
            if annotation(object, "storageclass.kubernetes.io/is-default-class") == "true" =>
        {
            for claim in without_class(graph, required_lists::PVC, "/spec/storageClassName", side) {
                found.add(claim, edge_types::STORAGE_CLASS, side);
            }
        }
        ("networking.k8s.io", "IngressClass")
            if annotation(object, "ingressclass.kubernetes.io/is-default-class") == "true" =>
        {
            for ingress in
                without_class(graph, required_lists::INGRESS, "/spec/ingressClassName", side)
            {
                found.add(ingress, edge_types::CLASS, side);
            }
        }
        ("apiextensions.k8s.io", "CustomResourceDefinition")
        | ("apiextensions.crossplane.io", "CompositeResourceDefinition") => {
            let (group, kind) = (text(object, "/spec/group"), text(object, "/spec/names/kind"));
            for (_, other) in graph.of_kind(group, kind).filter(|(_, other)| !other.owned) {
                if other.on(side).is_some() {
                    found.add(other.id, edge_types::INSTANCE, side);
                }
            }
        }
        ("apiregistration.k8s.io", "APIService") => {
            let (group, version) = (text(object, "/spec/group"), text(object, "/spec/version"));
            let served =
                if group.is_empty() { version.to_owned() } else { format!("{group}/{version}") };
            for other in graph.nodes.iter().filter(|other| other.id.group == group && !other.owned)
            {
                if other.on(side).is_some_and(|o| text(o, "/apiVersion") == served) {
                    found.add(other.id, edge_types::API, side);
                }
            }
        }
        ("admissionregistration.k8s.io", _) if (found.wants)(edge_types::ADMITS) => {
            for from in admission_targets(graph, object) {
                found.add(&from, edge_types::ADMITS, side);
            }
        }
        ("rbac.authorization.k8s.io", "RoleBinding" | "ClusterRoleBinding") => {
            for from in group_accounts(id, object) {
                found.add(&from, edge_types::SUBJECT, side);
            }
        }
        _ => {}
    }
}

/// The objects of a kind that use the default class, because they name none at `at`.
fn without_class<'a>(
    graph: &Graph<'a>,
    (group, kind): (&str, &str),
    at: &str,
    side: Side,
) -> Vec<&'a ResourceId> {
    // An empty name means no class, not the default class.
    let names_none = |node: &&Node<'a>| node.on(side).is_some_and(|one| one.pointer(at).is_none());
    let nodes = graph.of_kind(group, kind).map(|(_, node)| node);
    nodes.filter(names_none).map(|node| node.id).collect()
}

/// Whether a quota or limit range applies to an object.
fn quota_applies(quota: &ResourceId, object: &Value, other: &Node<'_>) -> bool {
    if other.workload.is_some() {
        return true;
    }
    let hard = |part: &str| members(object, "/spec/hard").any(|(key, _)| key.contains(part));
    let limits = || list(object, "/spec/limits").iter();
    match (quota.kind.as_str(), other.id.group.as_str(), other.id.kind.as_str()) {
        ("ResourceQuota", "", "PersistentVolumeClaim") => {
            hard("storage") || hard("persistentvolumeclaims")
        }
        ("ResourceQuota", "", "Service") => hard("services"),
        ("LimitRange", "", "PersistentVolumeClaim") => {
            limits().any(|limit| text(limit, "/type") == "PersistentVolumeClaim")
        }
        _ => false,
    }
}

/// The workloads that a NetworkPolicy selects and, if `with_peers` is set, the clients that it names.
/// A server does not need the rule that lets others reach it.
fn policy_workloads<'g>(
    graph: &'g Graph<'_>,
    policy: &ResourceId,
    object: &Value,
    side: Side,
    with_peers: bool,
) -> Vec<(&'g ResourceId, &'static str)> {
    let mut found = Vec::new();
    let everything = Value::Object(Map::new());
    let own = object.pointer("/spec/podSelector").unwrap_or(&everything);
    let mut take = |namespace: &str, selector: &Value, row| {
        graph.request(|lists| required_lists::workloads(lists, namespace));
        let selected = graph.selected_workloads(namespace, selector, side);
        found.extend(selected.into_iter().map(|(_, other)| (other.id, row)));
    };
    take(&policy.namespace, own, edge_types::POLICY);
    let clients = list(object, "/spec/ingress").iter().flat_map(|rule| list(rule, "/from"));
    for peer in clients.filter(|_| with_peers) {
        let pods = peer.get("podSelector");
        match peer.get("namespaceSelector") {
            Some(spaces) => {
                graph.request(required_lists::namespaces);
                for (_, space) in graph.of_kind("", "Namespace") {
                    if space
                        .on(side)
                        .is_some_and(|s| matches(spaces, namespace_labels(space.id, s).as_ref()))
                    {
                        take(&space.id.name, pods.unwrap_or(&everything), edge_types::POLICY_PEER);
                    }
                }
            }
            None => {
                if let Some(pods) = pods {
                    take(&policy.namespace, pods, edge_types::POLICY_PEER);
                }
            }
        }
    }
    found
}

pub(super) fn peers(policy: &Value) -> impl Iterator<Item = &Value> {
    [("/spec/ingress", "/from"), ("/spec/egress", "/to")].into_iter().flat_map(|(rules, peers)| {
        list(policy, rules).iter().flat_map(move |rule| list(rule, peers))
    })
}

/// The labels of a namespace, including the name label that the API server adds.
pub(super) fn namespace_labels(id: &ResourceId, object: &Value) -> Option<Map<String, Value>> {
    let mut all = labels(object).cloned().unwrap_or_default();
    all.insert("kubernetes.io/metadata.name".to_owned(), Value::String(id.name.clone()));
    Some(all)
}

/// A wildcard ID for each kind that the admission rules match.
fn admission_targets(graph: &Graph<'_>, object: &Value) -> BTreeSet<ResourceId> {
    let hooks = list(object, "/webhooks").iter().flat_map(|hook| list(hook, "/rules"));
    let constraint = list(object, "/spec/matchConstraints/resourceRules").iter();
    let bound = list(object, "/spec/matchResources/resourceRules").iter();
    let mut kinds = BTreeSet::new();
    for rule in hooks.chain(constraint).chain(bound) {
        for group in strings(rule, "/apiGroups") {
            for resource in strings(rule, "/resources") {
                let plural = resource.split('/').next().unwrap_or_default();
                kinds.insert(wildcard_id(group, &kind_of(graph, group, plural), ""));
            }
        }
    }
    kinds
}

/// Wildcard IDs for the ServiceAccounts in a binding's `Group` subjects.
fn group_accounts(binding: &ResourceId, object: &Value) -> BTreeSet<ResourceId> {
    let subjects = list(object, "/subjects").iter();
    let named = subjects.filter(|subject| text(subject, "/kind") == "Group");
    named
        .filter_map(|subject| match text(subject, "/name") {
            "system:serviceaccounts" | "system:authenticated" => {
                Some(wildcard_id("", "ServiceAccount", &binding.namespace))
            }
            group => {
                let namespace = group.strip_prefix("system:serviceaccounts:")?;
                Some(wildcard_id("", "ServiceAccount", namespace))
            }
        })
        .collect()
}

/// Maps a plural resource name to its kind via CRDs and built-in kinds, or returns it unchanged.
fn kind_of(graph: &Graph<'_>, group: &str, plural: &str) -> String {
    if !is_builtin(group) && group != "*" && plural != "*" {
        graph.request(required_lists::crds);
    }
    let defined = graph.of_kind("apiextensions.k8s.io", "CustomResourceDefinition");
    let mut defined = defined.filter_map(|(_, node)| node.before.or(node.after));
    let of_definition = |object: &&Value| {
        text(object, "/spec/group") == group && text(object, "/spec/names/plural") == plural
    };
    if let Some(definition) = defined.find(of_definition) {
        return text(definition, "/spec/names/kind").to_owned();
    }
    let known = PLURALS.iter().find(|(name, _)| *name == plural);
    known.map_or(plural, |(_, kind)| kind).to_owned()
}

/// Plurals of the built-in kinds that are most common in admission rules.
const PLURALS: [(&str, &str); 32] = [
    ("pods", "Pod"),
    ("services", "Service"),
    ("configmaps", "ConfigMap"),
    ("secrets", "Secret"),
    ("namespaces", "Namespace"),
    ("nodes", "Node"),
    ("serviceaccounts", "ServiceAccount"),
    ("persistentvolumeclaims", "PersistentVolumeClaim"),
    ("persistentvolumes", "PersistentVolume"),
    ("endpoints", "Endpoints"),
    ("events", "Event"),
    ("replicationcontrollers", "ReplicationController"),
    ("resourcequotas", "ResourceQuota"),
    ("limitranges", "LimitRange"),
    ("deployments", "Deployment"),
    ("statefulsets", "StatefulSet"),
    ("daemonsets", "DaemonSet"),
    ("replicasets", "ReplicaSet"),
    ("jobs", "Job"),
    ("cronjobs", "CronJob"),
    ("ingresses", "Ingress"),
    ("ingressclasses", "IngressClass"),
    ("networkpolicies", "NetworkPolicy"),
    ("roles", "Role"),
    ("rolebindings", "RoleBinding"),
    ("clusterroles", "ClusterRole"),
    ("clusterrolebindings", "ClusterRoleBinding"),
    ("storageclasses", "StorageClass"),
    ("horizontalpodautoscalers", "HorizontalPodAutoscaler"),
    ("poddisruptionbudgets", "PodDisruptionBudget"),
    ("customresourcedefinitions", "CustomResourceDefinition"),
    ("endpointslices", "EndpointSlice"),
];
