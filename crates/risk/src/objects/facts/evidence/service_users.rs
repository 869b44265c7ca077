//! Evidence that a Service, or a port of it, goes together with its users.

use std::collections::BTreeMap;

use countersign_manifest::document::effect::Edge;
use countersign_manifest::document::json::walk;
use serde_json::Value;

use super::Evidence;
use crate::objects::assessment::ChangeView;
use crate::objects::facts::graph::{Graph, Node, Side};
use crate::objects::facts::host_names::addresses;
use crate::objects::facts::{edge_types, required_lists};
use crate::objects::label_selector;
use crate::objects::object_fields::{has_text, labels, list, members, number, protocol, text};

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
    let [mut lost, remaining] =
        [change.before, change.after].map(|service| Vec::from_iter(list(service, "/spec/ports")));
    lost.retain(|old| remaining.iter().all(|new| key(new) != key(old)));
    if lost.is_empty() {
        return None;
    }
    graph.request(|lists| {
        required_lists::mentions(lists, &change.id.name);
        required_lists::add_kind(lists, MONITOR, "");
    });
    let spellings = address_spellings(change);
    let mut witness = None;
    for node in graph.nodes.iter().filter(|node| *node.id != change.id) {
        let [before, after] =
            Side::BOTH.map(|side| Use::of(node, node.on(side)?, change, &spellings));
        let is_served = match after {
            None => true,
            Some(Use::Address) => false,
            Some(Use::Monitor(monitor)) => !lost.iter().any(|port| scrapes(monitor, port)),
            Some(Use::Reference(user)) => {
                has_any_port(user, &remaining) && !has_any_port(user, &lost)
            }
        };
        let is_mentioned = |object| lost.iter().any(|port| mentions(object, change, port));
        if !is_served || node.after.is_some_and(is_mentioned) {
            return None;
        }
        // A monitor of another port says nothing about the clients of this one.
        let is_witness = match before {
            None | Some(Use::Address) => false,
            Some(Use::Monitor(monitor)) => lost.iter().any(|port| scrapes(monitor, port)),
            Some(Use::Reference(_)) => true,
        };
        witness = witness.or(is_witness.then_some(node.id));
    }
    Some(Evidence::PortsUnused.edge(&change.id, witness?))
}

/// The ways in which a text may have the host name of a Service.
fn address_spellings(service: &ChangeView<'_>) -> Vec<String> {
    let name = &service.id.name;
    let namespace = &service.id.namespace;
    let ports = list(service.before, "/spec/ports").iter().filter_map(|port| number(port, "/port"));
    let mut spellings = Vec::from_iter(ports.map(|port| format!("{name}:{port}")));
    spellings.extend([format!("//{name}"), format!("@{name}"), format!("{name}.{namespace}")]);
    spellings
}

/// How an object uses a Service.
enum Use<'v> {
    /// It has the host name in a text. A client may choose the port by itself.
    Address,
    /// This ServiceMonitor selects the Service.
    Monitor(&'v Value),
    /// This object names the Service in a field, as a route or a webhook does.
    Reference(&'v Value),
}

impl<'v> Use<'v> {
    fn of(
        node: &Node<'_>,
        object: &'v Value,
        service: &ChangeView<'_>,
        spellings: &[String],
    ) -> Option<Self> {
        if (node.id.group.as_str(), node.id.kind.as_str()) == MONITOR {
            return selects(object, service.before).then_some(Self::Monitor(object));
        }
        let name = service.id.name.as_str();
        let body = members(object, "").filter(|(field, _)| *field != "metadata");
        let mut parts = body.flat_map(|(_, value)| walk(value));
        let names_service = |part: &Value| {
            ["/name", "/serviceName", "/host"].iter().any(|field| text(part, field) == name)
        };
        // The pods behind the Service, and other Services for them, have its name too.
        if node.workload.is_none() && node.id.kind != "Service" && parts.any(names_service) {
            return Some(Self::Reference(object));
        }
        let is_address = |text: &str| spellings.iter().any(|spelling| text.contains(spelling));
        let calls = has_text(object, &is_address)
            || addresses(node.id, object).iter().any(|address| address.service == service.id);
        calls.then_some(Self::Address)
    }
}

/// Whether the texts of an object have a Service and the number of a port, as in a URL or in two settings.
fn mentions(object: &Value, service: &ChangeView<'_>, port: &Value) -> bool {
    let digits = number(port, "/port").unwrap_or_default().to_string();
    has_text(object, &|text| text.contains(service.id.name.as_str()))
        && has_text(object, &|text| text.split(|c: char| !c.is_ascii_digit()).any(|n| n == digits))
}

/// Whether an object has the number or the name of one of these ports.
fn has_any_port(object: &Value, ports: &[&Value]) -> bool {
    let mut spellings =
        ports.iter().flat_map(|port| [port.get("port"), port.get("name")]).flatten();
    spellings.any(|spelling| walk(object).any(|part| part == spelling))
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
