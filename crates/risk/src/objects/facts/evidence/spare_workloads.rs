//! Evidence that a deleted Deployment was one of several behind its Services, as a canary is.

use countersign_manifest::document::effect::Edge;
use countersign_manifest::document::json::walk;
use countersign_manifest::image::Image;
use serde_json::{Map, Value};

use super::Evidence;
use crate::objects::assessment::ChangeView;
use crate::objects::facts::graph::{Graph, Node};
use crate::objects::facts::required_lists;
use crate::objects::label_selector::{map_matches, matches};
use crate::objects::object_fields::{declared_pods, labels, list, number, text};

const ISTIO: &str = "networking.istio.io";

pub(super) fn evidence(graph: &Graph<'_>, deleted: &ChangeView<'_>) -> Option<Edge> {
    if deleted.id.group != "apps" || deleted.id.kind != "Deployment" || !deleted.after.is_null() {
        return None;
    }
    // Without a port, nothing shows that the pods are there to serve requests.
    let containers = list(deleted.before, "/spec/template/spec/containers");
    if containers.iter().all(|container| list(container, "/ports").is_empty()) {
        return None;
    }
    let volumes = list(deleted.before, "/spec/template/spec/volumes");
    if volumes.iter().any(|volume| volume.get("persistentVolumeClaim").is_some()) {
        return None;
    }
    let namespace = deleted.id.namespace.as_str();
    graph.request(|lists| required_lists::add_kind(lists, ("", "Service"), namespace));
    let services = Vec::from_iter(graph.in_namespace(namespace).filter(|node| {
        node.id.group.is_empty()
            && node.id.kind == "Service"
            && node.before.is_some_and(|service| selects(service, "/spec/selector", deleted.before))
    }));
    if services.is_empty() {
        return None;
    }
    graph.request(|lists| required_lists::workloads(lists, namespace));
    let pods = declared_pods(&deleted.id, deleted.before);
    let takes_over = |other: &&Node<'_>| {
        let (Some(before), Some(after)) = (other.before, other.after) else { return false };
        let is_served = |service: &&Node<'_>| {
            service.after.is_some_and(|service| selects(service, "/spec/selector", after))
        };
        other.id.kind == "Deployment"
            && [before, after].iter().all(|side| declared_pods(other.id, side) >= pods)
            && programs(after) == programs(deleted.before)
            && services.iter().all(is_served)
            && has_same_policies(graph, deleted, after)
            && !has_own_route(graph, &services, deleted.before, after)
    };
    let other = graph.in_namespace(namespace).find(takes_over)?;
    Some(Evidence::OtherPodsServe.edge(&deleted.id, other.id))
}

/// Whether the labels in a field of `object` select the pods of a Deployment.
fn selects(object: &Value, field: &str, deployment: &Value) -> bool {
    object.pointer(field).is_some_and(|selector| map_matches(selector, pod_labels(deployment)))
}

fn pod_labels(deployment: &Value) -> Option<&Map<String, Value>> {
    deployment.pointer("/spec/template").and_then(labels)
}

/// What a container runs. A worker may share the labels and the image of a server, but not its settings.
#[derive(PartialEq)]
struct Program<'d> {
    repository: &'d str,
    settings: [&'d [Value]; 4],
    variables: Vec<&'d Value>,
}

fn programs(deployment: &Value) -> Vec<Program<'_>> {
    let containers = list(deployment, "/spec/template/spec/containers").iter();
    Vec::from_iter(containers.map(|container| {
        let repository = Image::parse(text(container, "/image")).name;
        let settings =
            ["/command", "/args", "/envFrom", "/ports"].map(|field| list(container, field));
        let mut variables = Vec::from_iter(list(container, "/env"));
        variables.sort_by_key(|variable| text(variable, "/name"));
        Program { repository, settings, variables }
    }))
}

/// Whether each NetworkPolicy selects the pods of both Deployments or of neither.
fn has_same_policies(graph: &Graph<'_>, deleted: &ChangeView<'_>, other: &Value) -> bool {
    graph.request(required_lists::policies);
    let nodes =
        graph.in_namespace(&deleted.id.namespace).filter(|node| node.id.kind == "NetworkPolicy");
    nodes.flat_map(|node| node.before.into_iter().chain(node.after)).all(|policy| {
        let selector = policy.pointer("/spec/podSelector").unwrap_or(&Value::Null);
        matches(selector, pod_labels(deleted.before)) == matches(selector, pod_labels(other))
    })
}

/// Whether Istio still sends requests to a subset that has the `deleted` pods and not the `other` ones.
fn has_own_route(
    graph: &Graph<'_>,
    services: &[&Node<'_>],
    deleted: &Value,
    other: &Value,
) -> bool {
    let kept = |kind: &'static str| {
        graph.request(|lists| required_lists::add_kind(lists, (ISTIO, kind), ""));
        graph.of_kind(ISTIO, kind).filter_map(|(_, node)| node.after)
    };
    // `web.shop.svc.cluster.local` stands for `web`.
    let is_service = |host: &str| {
        let name = host.split('.').next().unwrap_or_default();
        name == "*" || services.iter().any(|service| service.id.name == name)
    };
    let gets_requests = |subset: &Value| {
        kept("VirtualService").flat_map(walk).flat_map(used_destinations).any(|destination| {
            text(destination, "/subset") == text(subset, "/name")
                && is_service(text(destination, "/host"))
        })
    };
    kept("DestinationRule").filter(|rule| is_service(text(rule, "/spec/host"))).any(|rule| {
        list(rule, "/spec/subsets").iter().any(|subset| {
            selects(subset, "/labels", deleted)
                && !selects(subset, "/labels", other)
                && gets_requests(subset)
        })
    })
}

/// The destinations of a rule that get requests. A single one gets all of them, whatever its weight is.
fn used_destinations(rule: &Value) -> impl Iterator<Item = &Value> {
    let routes = list(rule, "/route");
    let used =
        routes.iter().filter(|route| routes.len() == 1 || number(route, "/weight") != Some(0));
    used.filter_map(|route| route.get("destination"))
}
