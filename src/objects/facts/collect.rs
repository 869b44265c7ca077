//! Collects the facts that the rules need for each change, so that a plan stores only those.

use std::collections::BTreeSet;

use serde_json::Value;

use super::graph::{Graph, Node, Side};
use super::selections::Needed;
use super::{
    Coverage, edge_types, implicit_dependents, properties as of, references, required_lists,
    selected_by,
};
use crate::document::effect::{DeclaredFact, Edge, Facts};
use crate::document::ids::ResourceId;
use crate::objects::assessment::Case;
use crate::objects::class::change_kind::Verb;
use crate::objects::object_fields::{
    Workload, containers, controller, is_stateful, labels, list, number, size, template, text,
};

/// The fields of a ConfigMap or Secret that contain values.
const HOLDERS: [&str; 3] = ["data", "binaryData", "stringData"];

/// Edges that rules read for one change.
pub(super) fn rule_edges(
    graph: &Graph<'_>,
    case: &Case<'_>,
    changed: &BTreeSet<&ResourceId>,
    (edges, needed): (&mut BTreeSet<Edge>, &mut Needed),
) {
    let verb = verb_of(case);
    if verb == Verb::Nothing && graph.target == Coverage::Whole {
        // No rules run on a no-op.
        return;
    }
    // A missing owner or a removed finalizer can delete the object too.
    let goes = verb.goes()
        || case.differs("/metadata/ownerReferences")
        || case.differs("/metadata/finalizers");
    let id = &case.id;
    let mut into = |rows: &[&str], keep: &dyn Fn(&Edge) -> bool| {
        edges.extend(graph.tied(id, rows).into_iter().filter(|edge| keep(edge)));
    };
    match (id.group.as_str(), id.kind.as_str()) {
        ("", "ConfigMap" | "Secret") if goes => {
            into(&[edge_types::CONFIG, edge_types::SECRET, edge_types::TLS], &|edge| {
                edge_types::part(&edge.by).is_empty()
            });
        }
        ("", "ConfigMap" | "Secret") if verb == Verb::Update => {
            let dropped = |part: &str| {
                let holds = |object: &Value| {
                    HOLDERS
                        .iter()
                        .any(|member| object.get(member).is_some_and(|m| m.get(part).is_some()))
                };
                !part.is_empty() && holds(case.before) && !holds(case.after)
            };
            into(&[edge_types::RELOAD], &|_| true);
            if loses_a_key(case) {
                let named = [edge_types::CONFIG, edge_types::SECRET];
                into(&named, &|edge| dropped(edge_types::part(&edge.by)));
            }
        }
        ("", "Service") => {
            if goes {
                into(&[edge_types::BACKEND, edge_types::CALLBACK, edge_types::SLICE], &|_| true);
            }
            if verb != Verb::Create
                && (goes || case.differs("/spec/selector") || case.differs("/spec/ports"))
            {
                graph.need_selected(id, needed);
            }
        }
        ("", "Node") if goes => into(&[edge_types::PINNED], &|_| true),
        ("rbac.authorization.k8s.io", "Role" | "ClusterRole") if verb != Verb::Create => {
            into(&[edge_types::GRANTS, edge_types::AGGREGATES], &|edge| {
                edge.by == edge_types::GRANTS || edge.before != edge.after
            });
        }
        ("networking.k8s.io", "NetworkPolicy") if verb == Verb::Create => {
            let taken =
                implicit_dependents::dependents(graph, id, &|row| row == edge_types::POLICY);
            let taken = taken.into_iter().find(|edge| {
                let lived = graph.node(&edge.from).is_some_and(|node| node.before.is_some());
                edge.after && lived
            });
            edges.extend(taken);
        }
        ("networking.k8s.io", "Ingress") | ("gateway.networking.k8s.io", _) if !gone(case) => {
            referred(graph, case, edge_types::BACKEND, changed, edges);
            ports(graph, case, edges);
        }
        (
            "admissionregistration.k8s.io",
            "ValidatingAdmissionPolicy" | "MutatingAdmissionPolicy",
        ) => into(&[edge_types::BINDS], &|_| true),
        ("admissionregistration.k8s.io", _)
        | ("apiregistration.k8s.io", "APIService")
        | ("apiextensions.k8s.io", "CustomResourceDefinition")
            if !gone(case) =>
        {
            referred(graph, case, edge_types::CALLBACK, changed, edges);
        }
        ("", "Namespace") if verb == Verb::Update && labels(case.before) != labels(case.after) => {
            edges.extend(selected_by::holds(graph, id));
        }
        _ => {}
    }
    if Workload::is(id) {
        workload(graph, case, Verb::of(case.actions), (edges, needed));
    }
}

/// The kind of a change, counting an update of an immutable field as a replacement.
pub(super) fn verb_of(case: &Case<'_>) -> Verb {
    match Verb::of(case.actions) {
        Verb::Update if !case.difference.fixed().is_empty() => Verb::Replace,
        verb @ (Verb::Create | Verb::Update | Verb::Delete | Verb::Replace | Verb::Nothing) => verb,
    }
}

/// Whether a key is removed from a ConfigMap or Secret.
fn loses_a_key(case: &Case<'_>) -> bool {
    HOLDERS.iter().any(|member| {
        let keys = |object: &Value| -> BTreeSet<String> {
            let held = object.get(member).and_then(Value::as_object);
            held.into_iter().flat_map(|held| held.keys().cloned()).collect()
        };
        keys(case.before).difference(&keys(case.after)).next().is_some()
    })
}

/// Whether a change to a workload can affect which Services route to it.
fn serves(case: &Case<'_>) -> bool {
    let id = &case.id;
    let of = |object| {
        let template = template(&id.group, &id.kind, object);
        let ports: Vec<&Value> = template
            .into_iter()
            .flat_map(containers)
            .filter_map(|container| container.get("ports"))
            .collect();
        (template.and_then(labels), ports, size(id, object) == 0)
    };
    of(case.before) != of(case.after)
}

fn gone(case: &Case<'_>) -> bool {
    case.after.is_null()
}

fn workload(
    graph: &Graph<'_>,
    case: &Case<'_>,
    verb: Verb,
    (edges, needed): (&mut BTreeSet<Edge>, &mut Needed),
) {
    let id = &case.id;
    if verb == Verb::Create {
        edges.extend(graph.tied(id, &[edge_types::ADOPTS]));
        return;
    }
    if verb != Verb::Update {
        return;
    }
    edges.extend(graph.tied(id, &[edge_types::CONTROLS]));
    graph.need_moved(id, serves(case), needed);
    let pods = |object| template(&id.group, &id.kind, object).and_then(labels);
    if pods(case.before) != pods(case.after) {
        edges.extend(selected_by::holds(graph, id));
        let own = graph.dependencies(id, &[edge_types::BUDGET]).into_iter();
        edges.extend(own.filter(|e| e.before != e.after));
    }
}

/// Collects a changed object's references of one type, including those to missing objects.
fn referred(
    graph: &Graph<'_>,
    case: &Case<'_>,
    row: &str,
    changed: &BTreeSet<&ResourceId>,
    edges: &mut BTreeSet<Edge>,
) {
    let own = graph.dependencies(&case.id, &[row]).into_iter();
    edges.extend(own.filter(|edge| edge.after && !changed.contains(&edge.to)));
    if graph.target == Coverage::Tree {
        return;
    }
    for link in references::of(&case.id, case.after).into_iter().filter(|link| link.row == row) {
        let lacking = graph.lacks(|lists| required_lists::named(lists, link.to));
        if graph.find(link.to).is_none() && !lacking {
            let (group, kind, namespace, name) = link.to;
            edges.insert(Edge {
                from: case.id.clone(),
                to: crate::objects::object_fields::id(group, kind, namespace, name),
                by: format!("{row}-absent"),
                optional: false,
                before: !case.before.is_null(),
                after: true,
            });
        }
    }
}

/// Collects edges to the existing named Service ports that a changed Ingress refers to.
fn ports(graph: &Graph<'_>, case: &Case<'_>, edges: &mut BTreeSet<Edge>) {
    for mut edge in graph.dependencies(&case.id, &[edge_types::BACKEND_PORT]) {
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
pub(super) fn properties(graph: &Graph<'_>, cases: &[Case<'_>]) -> Facts {
    let mut facts = Facts::default();
    let judged = |case: &&Case<'_>| {
        graph.target == Coverage::Tree || Verb::of(case.actions) != Verb::Nothing
    };
    for case in cases.iter().filter(judged) {
        of::of_case(graph, case, &mut facts);
    }
    facts.volumes.sort();
    facts.volumes.dedup();
    facts.roles.sort_by(|a, b| a.role.cmp(&b.role));
    facts.roles.dedup_by(|a, b| a.role == b.role);
    facts.instances.sort();
    facts.owners.sort();
    facts.owners.dedup();
    facts.contents.sort();
    let scaled = cases.iter().filter(|case| {
        Workload::is(&case.id)
            && case.before.pointer("/spec/replicas") != case.after.pointer("/spec/replicas")
            && Verb::of(case.actions) == Verb::Update
    });
    facts.declared = declared(graph, scaled.map(|case| &case.id)).collect();
    facts.declared.sort();
    facts
}

/// Declared sizes of the workloads among `ids`.
pub(super) fn declared<'g>(
    graph: &'g Graph<'_>,
    ids: impl Iterator<Item = &'g ResourceId>,
) -> impl Iterator<Item = DeclaredFact> {
    ids.filter(|id| Workload::is(id)).filter_map(|id| Some(size_of(graph, graph.node(id)?)))
}

fn size_of(graph: &Graph<'_>, node: &Node<'_>) -> DeclaredFact {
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
        n: max.or_else(|| objects().map(|object| size(node.id, object)).max()).unwrap_or(0),
        min: min.into_iter().min(),
        max,
        stateful: objects().any(|object| is_stateful(node.id, object)),
    }
}

/// Whether an object has a controller.
pub(super) fn is_controlled(object: &Value) -> bool {
    controller(object).is_some()
}
