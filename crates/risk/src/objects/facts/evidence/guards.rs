//! Evidence that a protection is removed together with all that it protected.

use std::collections::BTreeSet;

use countersign_manifest::document::effect::Edge;
use serde_json::Value;

use super::restrictions::{selection, visible_workloads};
use super::{Evidence, has_unseen_pods, may_run_pods};
use crate::objects::assessment::ChangeView;
use crate::objects::facts::graph::{Graph, Node};
use crate::objects::facts::possible_creators::{has_rendered_applications, is_application};
use crate::objects::facts::required_lists;
use crate::objects::object_fields::{has_text, is_stateful, list, text};

/// For a deleted policy or budget whose pods are all deleted too.
pub(super) fn of_pods(graph: &Graph<'_>, change: &ChangeView<'_>) -> Option<Edge> {
    if !change.after.is_null() {
        return None;
    }
    let namespace = change.id.namespace.as_str();
    let selection = selection(&change.id, change.before)?;
    if has_unseen_pods(graph, namespace) && !has_only_rendered_pods(graph, namespace) {
        return None;
    }
    let protected = visible_workloads(graph, namespace, &selection);
    let witness = protected.first()?;
    // Volumes outlive their pods.
    let leaves_nothing = |workload: &&Node<'_>| {
        workload.after.is_none()
            && workload.before.is_some_and(|old| !is_stateful(workload.id, old))
    };
    // A new workload may be the old one with other labels or in another namespace, and unprotected.
    let has_successor =
        graph.nodes.iter().any(|node| node.workload.is_some() && node.before.is_none());
    (protected.iter().all(leaves_nothing) && !has_successor)
        .then(|| Evidence::GuardedGone.edge(&change.id, witness.id))
}

/// Whether nothing but applications may bring pods to a namespace, and the folder has all their objects.
fn has_only_rendered_pods(graph: &Graph<'_>, namespace: &str) -> bool {
    has_rendered_applications(graph, namespace)
        && graph.in_namespace(namespace).all(|node| is_application(node.id) || !may_run_pods(node))
}

/// For an IngressRoute of Traefik that loses middlewares only with the routes that had them.
pub(super) fn of_routes(graph: &Graph<'_>, change: &ChangeView<'_>) -> Option<Edge> {
    let own = &change.id;
    // An edit of the metadata may lift another protection.
    if own.kind != "IngressRoute" || change.differs("/metadata") {
        return None;
    }
    let mut removed: Vec<&Value> = routes(change.before).iter().collect();
    removed.retain(|route| !routes(change.after).contains(route));
    if removed.iter().all(|route| list(route, "/middlewares").is_empty()) {
        return None;
    }
    // A new route may be a removed one under other names.
    let gains_route =
        routes(change.after).iter().any(|route| !routes(change.before).contains(route));
    if gains_route || is_served_by_other_kind(graph, &own.group, &removed) {
        return None;
    }
    graph.request(|lists| required_lists::add_kind(lists, (&own.group, &own.kind), ""));
    for (_, node) in graph.of_kind(&own.group, &own.kind) {
        for route in node.after.into_iter().flat_map(routes) {
            let is_new = node.before.is_none_or(|old| !routes(old).contains(route));
            if removed.iter().any(|old| bypasses(route, is_new, old)) {
                return None;
            }
        }
    }
    Some(Evidence::GuardedGone.edge(own, own))
}

/// Whether an Ingress, or a route of another API group, leads to a backend of the removed routes.
fn is_served_by_other_kind(graph: &Graph<'_>, own_group: &str, removed: &[&Value]) -> bool {
    let backends: BTreeSet<&str> = removed.iter().flat_map(|route| services(route)).collect();
    for name in &backends {
        graph.request(|lists| required_lists::mentions(lists, name));
    }
    graph.nodes.iter().any(|node| {
        node.id.group != own_group
            && (node.id.kind == "Ingress" || node.id.kind.ends_with("Route"))
            && node.after.is_some_and(|object| has_text(object, &|text| backends.contains(text)))
    })
}

fn routes(object: &Value) -> &[Value] {
    list(object, "/spec/routes")
}

/// Whether a route may take the requests of a removed one, and lacks one of its middlewares.
fn bypasses(route: &Value, is_new: bool, removed: &Value) -> bool {
    let shares_service = !services(route).is_disjoint(&services(removed));
    let shares_host =
        hosts(route).zip(hosts(removed)).is_none_or(|(own, others)| !own.is_disjoint(&others));
    // A new route may be the removed one with another host or backend.
    let takes_over =
        if is_new { shares_service || shares_host } else { shares_service && shares_host };
    let middlewares = list(route, "/middlewares");
    takes_over && list(removed, "/middlewares").iter().any(|old| !middlewares.contains(old))
}

fn services(route: &Value) -> BTreeSet<&str> {
    list(route, "/services").iter().map(|service| text(service, "/name")).collect()
}

/// The hosts to which a route is limited; `None` if it may match any.
fn hosts(route: &Value) -> Option<BTreeSet<String>> {
    let mut hosts = BTreeSet::new();
    for alternative in text(route, "/match").split("||") {
        let (names, _) = alternative.trim().strip_prefix("Host(")?.split_once(')')?;
        if names.contains('*') {
            return None;
        }
        hosts
            .extend(names.split(',').map(|name| name.trim_matches([' ', '`', '"']).to_lowercase()));
    }
    Some(hosts)
}
