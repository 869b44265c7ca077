//! Finds a running workload that comes under a NetworkPolicy, and then gets traffic on none of its ports.

use countersign_manifest::document::effect::Edge;
use serde_json::{Value, json};

use super::restrictions::{NETWORK_POLICY, selection};
use crate::objects::assessment::ChangeView;
use crate::objects::class::port_covers;
use crate::objects::facts::declared_links::edge;
use crate::objects::facts::graph::{Graph, Node, Side};
use crate::objects::facts::{edge_types, required_lists};
use crate::objects::object_fields::{containers, isolates, list, members, protocol, template};
use crate::objects::selectors::Requirements;

pub(super) fn find(graph: &Graph<'_>, change: &ChangeView<'_>) -> Option<Edge> {
    let is_policy = (change.id.group.as_str(), change.id.kind.as_str()) == NETWORK_POLICY;
    if !is_policy || !change.differs("/spec") || list(change.after, "/spec/ingress").is_empty() {
        return None;
    }
    let (namespace, selected) = (&change.id.namespace, selection(&change.id, change.after)?);
    graph.request(|lists| {
        required_lists::workloads(lists, namespace);
        required_lists::add_kind(lists, NETWORK_POLICY, namespace);
        required_lists::add_kind(lists, ("", "Service"), namespace);
    });
    let of_kind = |kind| graph.in_namespace(namespace).filter(move |node| node.id.kind == kind);
    let [old_policies, policies] = Side::BOTH.map(|side| {
        let all = of_kind("NetworkPolicy").filter_map(|node| Some((node.id, node.on(side)?)));
        let isolating = all.filter(|(_, policy)| isolates(policy, "Ingress"));
        Vec::from_iter(isolating.filter_map(|(id, policy)| Some((selection(id, policy)?, policy))))
    });
    let services = Vec::from_iter(of_kind("Service").filter_map(|node| node.after));

    let is_closed = |workload: &&Node<'_>| {
        let ports = ports_of(workload, &services);
        let mut own = policies.iter().filter(|(pods, _)| selects(pods, workload, Side::After));
        !ports.is_empty()
            && !old_policies.iter().any(|(pods, _)| selects(pods, workload, Side::Before))
            && !own.any(|(_, policy)| admits_any(policy, &ports))
    };
    let running = graph.in_namespace(namespace).filter(|node| node.before.is_some());
    let workload = running.filter(|node| selects(&selected, node, Side::After)).find(is_closed)?;
    Some(Edge { after: false, ..edge(&change.id, workload.id, edge_types::PERMITS) })
}

fn selects(selection: &Requirements, workload: &Node<'_>, side: Side) -> bool {
    let labels = workload.pod_labels(side);
    labels.is_some_and(|labels| selection.matches(&labels.cloned().unwrap_or_default()))
}

/// The ports that its containers declare or its Services lead to, as a policy would list them.
fn ports_of(workload: &Node<'_>, services: &[&Value]) -> Vec<Value> {
    let entry = |port: &Value, name: &Value| json!({"port": name, "protocol": protocol(port)});
    let id = workload.id;
    let pod = workload.after.and_then(|object| template(&id.group, &id.kind, object));
    let mut ports = Vec::new();
    for port in pod.into_iter().flat_map(containers).flat_map(|one| list(one, "/ports")) {
        let names = ["name", "containerPort"].into_iter().filter_map(|field| port.get(field));
        ports.extend(names.map(|name| entry(port, name)));
    }
    let labels = workload.pod_labels(Side::After).flatten();
    let leads_here = |service: &&&Value| {
        let mut selector = members(service, "/spec/selector").peekable();
        selector.peek().is_some()
            && selector.all(|(key, value)| labels.and_then(|own| own.get(key)) == Some(value))
    };
    for port in services.iter().filter(leads_here).flat_map(|one| list(one, "/spec/ports")) {
        ports.extend(port.get("targetPort").or(port.get("port")).map(|name| entry(port, name)));
    }
    ports
}

fn admits_any(policy: &Value, ports: &[Value]) -> bool {
    list(policy, "/spec/ingress").iter().any(|rule| {
        let listed = list(rule, "/ports");
        listed.is_empty()
            || listed.iter().any(|entry| ports.iter().any(|port| port_covers(entry, port)))
    })
}
