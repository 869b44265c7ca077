//! Collects the facts that the rules need for each change, so that a plan stores only those.

use std::collections::BTreeSet;

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::{DeclaredFact, Edge, Facts};
use serde_json::Value;

use super::graph::{Graph, Node, Side};
use super::selections::RequiredSelections;
use super::{
    Coverage, edge_types, implicit_dependents, kept_grants, properties as of, references,
    required_lists, selected_by,
};
use crate::objects::assessment::ChangeView;
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::object_fields::{
    containers, declared_pods, is_stateful, is_workload, labels, list, number, template, text,
};

/// The fields of a ConfigMap or Secret that contain values.
pub(crate) const DATA_FIELDS: [&str; 3] = ["data", "binaryData", "stringData"];

/// Edges that rules read for one change.
pub(super) fn rule_edges(
    graph: &Graph<'_>,
    change: &ChangeView<'_>,
    changed: &BTreeSet<&ResourceId>,
    (edges, needed): (&mut BTreeSet<Edge>, &mut RequiredSelections),
) {
    let verb = effective_change_kind(change);
    if verb == ChangeKind::NoOp && graph.coverage == Coverage::Whole {
        // No rules run on a no-op.
        return;
    }
    // A missing owner or a removed finalizer can delete the object too.
    let goes = verb.deletes()
        || change.differs("/metadata/ownerReferences")
        || change.differs("/metadata/finalizers");
    let id = &change.id;
    let mut into = |rows: &[&str], keep: &dyn Fn(&Edge) -> bool| {
        edges.extend(graph.incoming(id, rows).into_iter().filter(|edge| keep(edge)));
    };
    match (id.group.as_str(), id.kind.as_str()) {
        ("", "ConfigMap" | "Secret") if goes => {
            into(&[edge_types::CONFIG, edge_types::SECRET, edge_types::TLS], &|edge| {
                edge_types::part(&edge.by).is_empty()
            });
        }
        ("", "ConfigMap" | "Secret") if verb == ChangeKind::Update => {
            let removed = removed_keys(change);
            into(&[edge_types::RELOAD], &|_| true);
            if !removed.is_empty() {
                let named = [edge_types::CONFIG, edge_types::SECRET];
                into(&named, &|edge| removed.contains(edge_types::part(&edge.by)));
            }
        }
        ("", "Service") => {
            if goes {
                into(&[edge_types::BACKEND, edge_types::CALLBACK, edge_types::SLICE], &|_| true);
            }
            if verb != ChangeKind::Create
                && (goes || change.differs("/spec/selector") || change.differs("/spec/ports"))
            {
                graph.require_selected(id, needed);
            }
        }
        ("", "Node") if goes => into(&[edge_types::PINNED], &|_| true),
        ("rbac.authorization.k8s.io", "Role" | "ClusterRole") if verb != ChangeKind::Create => {
            into(&[edge_types::GRANTS, edge_types::AGGREGATES], &|edge| {
                edge.by == edge_types::GRANTS || edge.before != edge.after
            });
        }
        ("networking.k8s.io", "NetworkPolicy") if verb == ChangeKind::Create => {
            let taken =
                implicit_dependents::dependents(graph, id, &|row| row == edge_types::POLICY);
            let taken = taken.into_iter().find(|edge| {
                let lived = graph.node(&edge.from).is_some_and(|node| node.before.is_some());
                edge.after && lived
            });
            edges.extend(taken);
        }
        ("networking.k8s.io", "Ingress") | ("gateway.networking.k8s.io", _)
            if !change.after.is_null() =>
        {
            collect_references(graph, change, edge_types::BACKEND, changed, edges);
            collect_port_edges(graph, change, edges);
        }
        (
            "admissionregistration.k8s.io",
            "ValidatingAdmissionPolicy" | "MutatingAdmissionPolicy",
        ) => into(&[edge_types::BINDS], &|_| true),
        ("admissionregistration.k8s.io", _)
        | ("apiregistration.k8s.io", "APIService")
        | ("apiextensions.k8s.io", "CustomResourceDefinition")
            if !change.after.is_null() =>
        {
            collect_references(graph, change, edge_types::CALLBACK, changed, edges);
        }
        ("", "Namespace")
            if verb == ChangeKind::Update && labels(change.before) != labels(change.after) =>
        {
            edges.extend(selected_by::selection_changes(graph, id));
        }
        _ => {}
    }
    if let Some(node) = graph.node(id).filter(|_| verb != ChangeKind::Create) {
        edges.extend(graph.lost_link(node));
        edges.extend(graph.running_rollout(node));
    }
    if is_workload(id) {
        collect_workload_edges(
            graph,
            change,
            ChangeKind::from_steps(change.actions),
            (edges, needed),
        );
    }
}

/// The kind of a change, counting an update of an immutable field as a replacement.
pub(super) fn effective_change_kind(change: &ChangeView<'_>) -> ChangeKind {
    let verb = ChangeKind::from_steps(change.actions);
    let replaces = verb == ChangeKind::Update && !change.difference.immutable_paths().is_empty();
    if replaces { ChangeKind::Replace } else { verb }
}

/// The keys that are removed from a ConfigMap or Secret.
pub(crate) fn removed_keys<'a>(change: &ChangeView<'a>) -> BTreeSet<&'a str> {
    let [before, after] = [change.before, change.after].map(|object| -> BTreeSet<&str> {
        let maps = DATA_FIELDS.iter().filter_map(|member| object.get(member)?.as_object());
        maps.flat_map(|map| map.keys()).map(String::as_str).collect()
    });
    before.difference(&after).copied().filter(|key| !key.is_empty()).collect()
}

/// Whether a change to a workload can affect which Services route to it.
fn affects_routing(change: &ChangeView<'_>) -> bool {
    let id = &change.id;
    let of = |object| {
        let template = template(&id.group, &id.kind, object);
        let ports: Vec<&Value> = template
            .into_iter()
            .flat_map(containers)
            .filter_map(|container| container.get("ports"))
            .collect();
        (template.and_then(labels), ports, declared_pods(id, object) == 0)
    };
    of(change.before) != of(change.after)
}

fn collect_workload_edges(
    graph: &Graph<'_>,
    change: &ChangeView<'_>,
    verb: ChangeKind,
    (edges, needed): (&mut BTreeSet<Edge>, &mut RequiredSelections),
) {
    let id = &change.id;
    if verb == ChangeKind::Create {
        edges.extend(graph.incoming(id, &[edge_types::ADOPTS]));
        return;
    }
    if verb != ChangeKind::Update {
        return;
    }
    edges.extend(graph.incoming(id, &[edge_types::CONTROLS]));
    graph.require_if_selection_changes(id, affects_routing(change), needed);
    let pods = |object| template(&id.group, &id.kind, object).and_then(labels);
    if pods(change.before) != pods(change.after) {
        edges.extend(selected_by::selection_changes(graph, id));
        let own = graph.dependencies(id, &[edge_types::BUDGET]).into_iter();
        edges.extend(own.filter(|e| e.before != e.after));
    }
}

/// Collects a changed object's references of one type, including those to missing objects.
fn collect_references(
    graph: &Graph<'_>,
    change: &ChangeView<'_>,
    row: &str,
    changed: &BTreeSet<&ResourceId>,
    edges: &mut BTreeSet<Edge>,
) {
    let own = graph.dependencies(&change.id, &[row]).into_iter();
    edges.extend(own.filter(|edge| edge.after && !changed.contains(&edge.to)));
    if graph.coverage == Coverage::Tree {
        return;
    }
    for link in references::extract(&change.id, change.after)
        .into_iter()
        .filter(|link| link.edge_type == row)
    {
        let lacking = graph.any_unread(|lists| required_lists::for_object(lists, link.to));
        if graph.find(link.to).is_none() && !lacking {
            let (group, kind, namespace, name) = link.to;
            edges.insert(Edge {
                from: change.id.clone(),
                to: crate::objects::object_fields::id(group, kind, namespace, name),
                by: format!("{row}-absent"),
                optional: false,
                before: !change.before.is_null(),
                after: true,
            });
        }
    }
}

/// Collects edges to the existing named Service ports that a changed Ingress refers to.
fn collect_port_edges(graph: &Graph<'_>, change: &ChangeView<'_>, edges: &mut BTreeSet<Edge>) {
    for mut edge in graph.dependencies(&change.id, &[edge_types::BACKEND_PORT]) {
        let port = edge_types::part(&edge.by).to_owned();
        let [before, after] = Side::BOTH.map(|side| {
            let service = graph.node(&edge.to).and_then(|node| node.on(side));
            service.is_some_and(|s| list(s, "/spec/ports").iter().any(|p| text(p, "/name") == port))
        });
        edge.before &= before;
        edge.after &= after;
        if edge.before || edge.after {
            edges.insert(edge);
        }
    }
}

/// Collects the single-object facts for all changes.
pub(super) fn properties(
    graph: &Graph<'_>,
    cases: &[ChangeView<'_>],
    edges: &BTreeSet<Edge>,
) -> Facts {
    let mut facts = Facts::default();
    let judged = |case: &&ChangeView<'_>| {
        graph.coverage == Coverage::Tree || ChangeKind::from_steps(case.actions) != ChangeKind::NoOp
    };
    for case in cases.iter().filter(judged) {
        of::collect_for_change(graph, case, &mut facts);
    }
    facts.roles.extend(kept_grants::role_facts(graph, cases, edges));
    facts.volumes.sort();
    facts.volumes.dedup();
    facts.roles.sort_by(|a, b| a.role.cmp(&b.role));
    facts.roles.dedup_by(|a, b| a.role == b.role);
    facts.instances.sort();
    facts.owners.sort();
    facts.owners.dedup();
    facts.contents.sort();
    let scaled = cases.iter().filter(|case| {
        is_workload(&case.id)
            && case.before.pointer("/spec/replicas") != case.after.pointer("/spec/replicas")
            && ChangeKind::from_steps(case.actions) == ChangeKind::Update
    });
    facts.declared = declared_sizes(graph, scaled.map(|case| &case.id)).collect();
    facts.declared.sort();
    facts
}

/// Declared sizes of the workloads among `ids`.
pub(super) fn declared_sizes<'g>(
    graph: &'g Graph<'_>,
    ids: impl Iterator<Item = &'g ResourceId>,
) -> impl Iterator<Item = DeclaredFact> {
    ids.filter(|id| is_workload(id)).filter_map(|id| Some(declared_size(graph, graph.node(id)?)))
}

fn declared_size(graph: &Graph<'_>, node: &Node<'_>) -> DeclaredFact {
    let sides = Side::BOTH.map(|side| node.on(side));
    let objects = || sides.iter().flatten();
    let scalers: Vec<ResourceId> = graph
        .dependencies(node.id, &[edge_types::SCALED])
        .into_iter()
        .map(|edge| edge.to)
        .filter(|id| id.kind != "VerticalPodAutoscaler")
        .collect();
    let bounds = |hpa: &str, keda: &str, default: Option<i64>| {
        let read = |scaler: &ResourceId| -> Vec<u64> {
            let node = graph.node(scaler);
            let sides = Side::BOTH.map(|side| node.and_then(|node| node.on(side)));
            let own = if scaler.group == "keda.sh" { keda } else { hpa };
            let found = sides.iter().flatten().filter_map(|s| number(s, own).or(default));
            found.filter_map(|n| u64::try_from(n).ok()).collect()
        };
        scalers.iter().flat_map(read).collect::<Vec<_>>()
    };
    // The minimum defaults to 1, and a ScaledObject's maximum to 100.
    let min = bounds("/spec/minReplicas", "/spec/minReplicaCount", Some(1));
    let max = bounds("/spec/maxReplicas", "/spec/maxReplicaCount", Some(100)).into_iter().max();
    DeclaredFact {
        workload: node.id.clone(),
        // With an autoscaler, the live replica count is not stable.
        n: max
            .or_else(|| objects().map(|object| declared_pods(node.id, object)).max())
            .unwrap_or(0),
        min: min.into_iter().min(),
        max,
        stateful: objects().any(|object| is_stateful(node.id, object)),
    }
}
