//! Facts for the rules that compare what a change does with what its neighbors expect: ports,
//! holders of roles, other policies, variables and definitions. No walk follows these edges.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::Edge;
use countersign_manifest::hook;
use serde_json::Value;

use super::declared_links::edge;
use super::edge_types::{self, edge_label};
use super::graph::{Graph, Node, Side};
use super::properties::binding_subjects;
use super::{definitions, references, required_lists};
use crate::objects::assessment::ChangeView;
use crate::objects::object_fields::{
    RBAC, container_ports, containers, expands, isolates, list, members, number, target_port,
    template, text, updated_account,
};

/// Collects these facts for all changes.
pub(super) fn collect(graph: &Graph<'_>, cases: &[ChangeView<'_>], edges: &mut BTreeSet<Edge>) {
    // A role may be narrowed because its holders get a program that needs less.
    let updates_holder =
        |case: &ChangeView<'_>| updated_account(&case.id, case.before, case.after).is_some();
    let may_update_holders = cases.iter().any(updates_holder);
    let may_move_rights = may_move_rights(cases);
    let mut policies = None;
    let mut definitions = definitions::Definitions::default();
    for change in cases.iter().filter(|change| !change.actions.is_empty()) {
        let Some(node) = graph.node(&change.id) else { continue };
        let is_update = node.before.is_some() && node.after.is_some();
        match (change.id.group.as_str(), change.id.kind.as_str()) {
            ("", "Service") if is_update && change.differs("/spec/ports") => {
                service_ports(graph, node, edges)
            }
            ("", "ConfigMap" | "Secret") if is_update => variable_readers(graph, change, edges),
            ("networking.k8s.io", "Ingress") if is_update && change.differs("/spec") => {
                backend_ports(graph, node, edges)
            }
            ("networking.k8s.io", "NetworkPolicy") if change.differs("/spec") => {
                graph.request(|lists| required_lists::for_object(lists, references::key(node.id)));
                let index = policies.get_or_insert_with(|| IsolatingPolicies::new(graph));
                edges.extend(index.beside(node));
            }
            (RBAC, "Role" | "ClusterRole")
                if change.differs("/rules")
                    && (may_move_rights || (is_update && may_update_holders)) =>
            {
                holders(graph, node, edges)
            }
            ("apiextensions.k8s.io", "CustomResourceDefinition") if is_update => {
                edges.extend(definitions::unused_fields(graph, change));
            }
            ("admissionregistration.k8s.io", _) if is_update => {
                edges.extend(definitions::served_versions(graph, change));
            }
            _ if is_update => {
                lost_target_ports(graph, node, edges);
                edges.extend(definitions.constraints(graph, change));
            }
            _ => {}
        }
    }
}

/// An edge that exists on the sides for which `holds` is true.
fn edge_where(from: &ResourceId, to: &ResourceId, by: &str, holds: impl Fn(Side) -> bool) -> Edge {
    Edge { before: holds(Side::Before), after: holds(Side::After), ..edge(from, to, by) }
}

fn ports_on<'a>(node: &Node<'a>, side: Side) -> BTreeSet<(&'a str, i64)> {
    let pods = node.on(side).and_then(|object| template(&node.id.group, &node.id.kind, object));
    pods.into_iter().flat_map(container_ports).collect()
}

fn port_edges(
    from: &ResourceId,
    to: &ResourceId,
    ports: &[BTreeSet<(&str, i64)>; 2],
    edges: &mut BTreeSet<Edge>,
) {
    let [before, after] = ports;
    for port @ (name, number) in before.union(after) {
        let by = edge_label(edge_types::PORT_NUMBER, &format!("{name}={number}"));
        edges.insert(Edge {
            before: before.contains(port),
            after: after.contains(port),
            ..edge(from, to, &by)
        });
    }
}

/// The ports of the pods behind a Service, and the Ingresses that name a port which it loses.
fn service_ports(graph: &Graph<'_>, service: &Node<'_>, edges: &mut BTreeSet<Edge>) {
    graph.request_dependencies(service, &[edge_types::SELECTS]);
    let [old, new] =
        Side::BOTH.map(|side| service.on(side).map_or(&[][..], |one| list(one, "/spec/ports")));
    if old.iter().any(|port| !new.iter().any(|other| target_port(other) == target_port(port))) {
        // Workloads with the same ports say the same, so one of them is enough.
        let mut seen = BTreeSet::new();
        for workload in graph.selected_by_service(service.id) {
            let ports = Side::BOTH.map(|side| ports_on(workload, side));
            if !seen.contains(&ports) {
                port_edges(service.id, workload.id, &ports, edges);
                seen.insert(ports);
            }
        }
    }
    let is_lost =
        |name: &str| !name.is_empty() && !new.iter().any(|port| text(port, "/name") == name);
    if old.iter().any(|port| is_lost(text(port, "/name"))) {
        graph.request(|lists| {
            required_lists::add_kind(lists, required_lists::INGRESS, &service.id.namespace)
        });
        let users = graph.incoming(service.id, &[edge_types::BACKEND_PORT]).into_iter();
        // An Ingress of the plan is checked against the new Service by its own rule.
        let is_unchanged = |edge: &Edge| {
            graph.node(&edge.from).is_some_and(|node| {
                !node.changed
                    || node.before.map(|one| one.get("spec"))
                        == node.after.map(|one| one.get("spec"))
            })
        };
        edges
            .extend(users.filter(|edge| is_lost(edge_types::part(&edge.by)) && is_unchanged(edge)));
    }
}

/// The numbers of the named ports of the Services behind an Ingress.
fn backend_ports(graph: &Graph<'_>, ingress: &Node<'_>, edges: &mut BTreeSet<Edge>) {
    for named in graph.dependencies(ingress.id, &[edge_types::BACKEND_PORT]) {
        let Some(service) = graph.node(&named.to) else { continue };
        let ports = Side::BOTH.map(|side| {
            let ports = service.on(side).into_iter().flat_map(|one| list(one, "/spec/ports"));
            let ports =
                ports.filter_map(|port| Some((text(port, "/name"), number(port, "/port")?)));
            ports.filter(|(name, _)| *name == edge_types::part(&named.by)).collect()
        });
        port_edges(ingress.id, service.id, &ports, edges);
    }
}

/// For each port number that a workload gives up for another, one Service that still sends to it.
fn lost_target_ports(graph: &Graph<'_>, node: &Node<'_>, edges: &mut BTreeSet<Edge>) {
    if node.workload.is_none() {
        return;
    }
    let [old, new] = Side::BOTH.map(|side| -> BTreeSet<i64> {
        ports_on(node, side).into_iter().map(|(_, number)| number).collect()
    });
    for port in old.difference(&new).map(i64::to_string) {
        graph.request_dependents(node, &[edge_types::SELECTS]);
        let sends_there = |service: &&Node<'_>| {
            service.after.is_some_and(|one| {
                list(one, "/spec/ports").iter().any(|own| target_port(own) == port)
            })
        };
        if let Some(service) = graph.services_selecting(node.id).find(sends_there) {
            edges.insert(edge(
                service.id,
                node.id,
                &edge_label(edge_types::TARGET_PORT_LOST, &port),
            ));
        }
    }
}

/// One workload that takes all keys as variables, if it loses one. If it sets some of the removed keys
/// itself, each of the others has its own edge.
fn variable_readers(graph: &Graph<'_>, change: &ChangeView<'_>, edges: &mut BTreeSet<Edge>) {
    let removed = super::collect::removed_keys(change);
    if removed.is_empty() {
        return;
    }
    let source = if change.id.kind == "Secret" { "/secretRef/name" } else { "/configMapRef/name" };
    let loses = |container: &Value, key: &str| {
        let is_set =
            |name: String| list(container, "/env").iter().any(|own| text(own, "/name") == name);
        list(container, "/envFrom").iter().any(|all| {
            text(all, source) == change.id.name && !is_set(format!("{}{key}", text(all, "/prefix")))
        })
    };
    let uses = graph.incoming(&change.id, &[edge_types::CONFIG, edge_types::SECRET]);
    let readers = uses.iter().map(|Edge { from, .. }| {
        (from, graph.node(from).and_then(|node| template(&from.group, &from.kind, node.after?)))
    });
    for (user, pods) in readers.clone() {
        let mut expanded = removed.iter().filter(|key| {
            pods.into_iter().flat_map(containers).any(|one| loses(one, key) && expands(one, key))
        });
        let label = expanded.next().map(|key| edge_label(edge_types::EXPANDS, key));
        edges.extend(label.map(|label| edge(user, &change.id, &label)));
    }
    for (user, pods) in readers {
        let is_lost =
            |key: &&&str| pods.into_iter().flat_map(containers).any(|one| loses(one, key));
        let lost = Vec::from_iter(removed.iter().filter(is_lost));
        if lost.len() == removed.len() {
            edges.insert(edge(user, &change.id, edge_types::VARIABLES));
        } else {
            let labels = lost.iter().map(|key| edge_label(edge_types::VARIABLES, key));
            edges.extend(labels.map(|label| edge(user, &change.id, &label)));
        }
        if !lost.is_empty() {
            return;
        }
    }
}

/// Whether one change may give the rights that another takes away.
fn may_move_rights(cases: &[ChangeView<'_>]) -> bool {
    let changes_rights = |case: &&ChangeView<'_>| {
        case.id.group == RBAC
            && ["/rules", "/subjects", "/roleRef"].iter().any(|at| case.differs(at))
    };
    let changes: Vec<_> = cases.iter().filter(changes_rights).collect();
    // Where a controller does not prune, the plan has a record in place of the old role.
    let leaves_objects = || cases.iter().any(|case| case.id.kind == "Ownership");
    (changes.len() > 1 && changes.iter().any(|case| !case.before.is_null()))
        || (!changes.is_empty() && leaves_objects())
}

/// Every subject that is bound to a role, and the roles that aggregate it.
pub(super) fn holders(graph: &Graph<'_>, role: &Node<'_>, edges: &mut BTreeSet<Edge>) {
    for bound in graph.incoming(role.id, &[edge_types::GRANTS, edge_types::AGGREGATES]) {
        let Some(binding) = graph.node(&bound.from).filter(|_| bound.by == edge_types::GRANTS)
        else {
            edges.insert(bound);
            continue;
        };
        let subjects = |side: Side| {
            let object = binding.on(side).filter(|_| side.has(&bound));
            object.map(|object| binding_subjects(binding.id, object)).unwrap_or_default()
        };
        let [before, after] = Side::BOTH.map(subjects);
        for subject in before.union(&after) {
            let by = edge_label(edge_types::HOLDER, subject);
            edges.insert(Edge {
                before: before.contains(subject),
                after: after.contains(subject),
                ..edge(binding.id, role.id, &by)
            });
        }
    }
}

/// The NetworkPolicies by namespace and pod selector.
struct IsolatingPolicies<'g, 'a>(BTreeMap<(&'a str, String), Vec<&'g Node<'a>>>);

/// The selector as text; empty if it selects all pods.
fn selector_text(policy: &Value) -> String {
    let selector = policy.pointer("/spec/podSelector").unwrap_or(&Value::Null);
    let is_empty = members(selector, "/matchLabels").next().is_none()
        && list(selector, "/matchExpressions").is_empty();
    if is_empty { String::new() } else { selector.to_string() }
}

impl<'g, 'a> IsolatingPolicies<'g, 'a> {
    fn new(graph: &'g Graph<'a>) -> Self {
        let mut index: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (_, node) in graph.of_kind("networking.k8s.io", "NetworkPolicy") {
            // A policy that changes its pods isolates neither the old nor the new ones throughout.
            if let [Some(old), Some(new)] =
                [node.before, node.after].map(|side| side.map(selector_text))
                && old == new
                && !node.before.into_iter().chain(node.after).any(hook::is_hook)
            {
                index.entry((node.id.namespace.as_str(), new)).or_default().push(node);
            }
        }
        Self(index)
    }

    /// For each direction, an edge to another policy that isolates all pods of this one.
    fn beside(&self, policy: &Node<'a>) -> Vec<Edge> {
        let own = policy.after.or(policy.before).map(selector_text).unwrap_or_default();
        let namespace = policy.id.namespace.as_str();
        let lists = [String::new(), own].map(|selector| self.0.get(&(namespace, selector)));
        let isolating = |direction: &str| {
            let does =
                |other: &Node<'_>, side| other.on(side).is_some_and(|one| isolates(one, direction));
            let mut others =
                lists.iter().flatten().copied().flatten().filter(|other| other.id != policy.id);
            let other = others.find(|other| Side::BOTH.iter().any(|side| does(other, *side)))?;
            let by = edge_label(edge_types::ISOLATED, direction);
            Some(edge_where(policy.id, other.id, &by, |side| does(other, side)))
        };
        ["Ingress", "Egress"].into_iter().filter_map(isolating).collect()
    }
}
