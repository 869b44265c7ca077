//! Evidence that a Service, or a port of it, goes together with its users.

use std::collections::BTreeMap;

use countersign_manifest::document::effect::Edge;
use countersign_manifest::document::json::walk;
use serde_json::Value;

use super::Evidence;
use crate::objects::assessment::ChangeView;
use crate::objects::facts::graph::{Graph, Node};
use crate::objects::facts::{edge_types, required_lists};
use crate::objects::label_selector;
use crate::objects::object_fields::{has_text, labels, list, number, protocol, text};

const MONITOR: (&str, &str) = ("monitoring.coreos.com", "ServiceMonitor");

/// The edges that show another user of a Service.
const OTHER_USES: [&str; 4] =
    [edge_types::BACKEND, edge_types::CALLBACK, edge_types::GOVERNS, edge_types::SLICE];

/// A deleted Service was there for a monitor, which is deleted too.
pub(super) fn of_deletions(graph: &Graph<'_>, cases: &[ChangeView<'_>]) -> Vec<Edge> {
    let deleted = |group: &'static str, kind: &'static str| {
        let deletions = cases.iter().filter(|change| change.after.is_null());
        deletions.filter(move |change| change.id.group == group && change.id.kind == kind)
    };
    let mut monitors: BTreeMap<&str, Vec<&ChangeView<'_>>> = BTreeMap::new();
    for monitor in deleted(MONITOR.0, MONITOR.1) {
        monitors.entry(&monitor.id.namespace).or_default().push(monitor);
    }
    let of_service = |service: &ChangeView<'_>| {
        let mut neighbors = monitors.get(service.id.namespace.as_str())?.iter();
        let monitor = neighbors.find(|monitor| scrapes_all(monitor.before, service.before))?;
        let has_other_users =
            is_exposed(service.before) || !graph.incoming(&service.id, &OTHER_USES).is_empty();
        (!has_other_users).then(|| Evidence::MonitorGone.edge(&service.id, &monitor.id))
    };
    deleted("", "Service").filter_map(of_service).collect()
}

/// An edited Service has had users here, and no object may still use a port that it loses.
pub(super) fn of_lost_ports(graph: &Graph<'_>, change: &ChangeView<'_>) -> Option<Edge> {
    if !change.id.group.is_empty() || change.id.kind != "Service" || is_exposed(change.before) {
        return None;
    }
    let key = |port| (number(port, "/port"), protocol(port));
    let kept = Vec::from_iter(list(change.after, "/spec/ports").iter().map(key));
    let ports = list(change.before, "/spec/ports");
    let lost = Vec::from_iter(ports.iter().filter(|port| !kept.contains(&key(port))));
    if lost.is_empty() {
        return None;
    }
    graph.request(|lists| {
        required_lists::mentions(lists, &change.id.name);
        required_lists::add_kind(lists, MONITOR, "");
    });
    let still_needs = |node: &Node<'_>, object: &Value| {
        let mut ports = lost.iter();
        ports.any(|port| uses_port(node, object, change, port) || mentions(object, change, port))
    };
    let mut others = graph.nodes.iter().filter(|node| *node.id != change.id);
    if others.clone().any(|node| node.after.is_some_and(|object| still_needs(node, object))) {
        return None;
    }
    let witness = others.find(|node| {
        node.before.is_some_and(|old| ports.iter().any(|port| uses_port(node, old, change, port)))
    })?;
    Some(Evidence::PortsUnused.edge(&change.id, witness.id))
}

/// Whether the texts of an object have a Service and the number of a port, as in two separate variables.
fn mentions(object: &Value, service: &ChangeView<'_>, port: &Value) -> bool {
    let digits = number(port, "/port").unwrap_or_default().to_string();
    has_text(object, &|text| text.contains(service.id.name.as_str()))
        && has_text(object, &|text| text.split(|c: char| !c.is_ascii_digit()).any(|n| n == digits))
}

/// Whether an object scrapes a port of a Service, has its address, or names the two as a route does.
fn uses_port(node: &Node<'_>, object: &Value, service: &ChangeView<'_>, port: &Value) -> bool {
    let name = service.id.name.as_str();
    if (node.id.group.as_str(), node.id.kind.as_str()) == MONITOR {
        return selects(object, service.before) && scrapes(object, port);
    }
    let port_number = number(port, "/port").unwrap_or_default();
    let is_address = |text: &str| {
        let is_default_of_url =
            matches!(port_number, 80 | 443) && text.contains(&format!("//{name}"));
        is_default_of_url || (text.contains(name) && text.contains(&format!(":{port_number}")))
    };
    let spec = object.get("spec").unwrap_or(&Value::Null);
    let names_service = |part: &Value| {
        let fields = ["/name", "/serviceName", "/host"];
        fields.iter().any(|field| text(part, field).split('.').next() == Some(name))
    };
    let is_port = |part: &Value| *part == port_number || Some(part) == port.get("name");
    // The pods behind the Service, and other Services for them, have that name and port too.
    let is_client = node.workload.is_none() && node.id.kind != "Service";
    has_text(object, &is_address)
        || (is_client && walk(spec).any(names_service) && walk(spec).any(is_port))
}

fn is_exposed(service: &Value) -> bool {
    !matches!(text(service, "/spec/type"), "" | "ClusterIP")
        || !list(service, "/spec/externalIPs").is_empty()
}

fn scrapes_all(monitor: &Value, service: &Value) -> bool {
    let ports = list(service, "/spec/ports");
    selects(monitor, service)
        && !ports.is_empty()
        && ports.iter().all(|port| scrapes(monitor, port))
}

fn selects(monitor: &Value, service: &Value) -> bool {
    let selector = monitor.pointer("/spec/selector");
    selector.is_some_and(|selector| label_selector::matches(selector, labels(service)))
}

fn scrapes(monitor: &Value, port: &Value) -> bool {
    let name = text(port, "/name");
    let mut endpoints = list(monitor, "/spec/endpoints").iter();
    !name.is_empty() && endpoints.any(|endpoint| text(endpoint, "/port") == name)
}
