//! Compares the listeners of a Gateway that serve each route, before and after. A listener is known by
//! what its clients see, so its name and the way in which a route refers to it do not matter.
//!
//! Source: Gateway API documentation, "Attaching Routes to Gateways".

use countersign_manifest::document::effect::Edge;
use serde_json::Value;

use super::Evidence;
use super::admissions::selects_namespace;
use crate::objects::assessment::ChangeView;
use crate::objects::facts::graph::{Graph, Node, Side};
use crate::objects::facts::required_lists;
use crate::objects::object_fields::{id, list, members, strings, text};
use crate::rules::pattern::glob;

const GROUP: &str = "gateway.networking.k8s.io";

/// The evidence for an updated Gateway or route.
pub(super) fn compare(graph: &Graph<'_>, change: &ChangeView<'_>) -> Option<Edge> {
    if change.id.group != GROUP {
        return None;
    }
    let node = graph.node(&change.id)?;
    if change.id.kind == "Gateway" && change.differs("/spec/listeners") {
        return gateway_keeps_routes(graph, node);
    }
    let [old, new] = [change.before, change.after]
        .map(|route| members(route, "/spec").filter(|(field, _)| *field != "parentRefs"));
    if change.differs("/spec/parentRefs") && old.eq(new) {
        return route_keeps_listeners(graph, node).or_else(|| route_finds_parent(graph, node));
    }
    None
}

fn routes<'g, 'a>(graph: &'g Graph<'a>) -> impl Iterator<Item = &'g Node<'a>> {
    graph.request(|lists| required_lists::add_kind(lists, (GROUP, "*"), ""));
    graph.nodes.iter().filter(|node| node.id.group == GROUP && node.id.kind.ends_with("Route"))
}

fn gateway_keeps_routes(graph: &Graph<'_>, gateway: &Node<'_>) -> Option<Edge> {
    // The routes of other namespaces are often in other repositories.
    let is_shared =
        |listener: &Value| !matches!(text(listener, "/allowedRoutes/namespaces/from"), "" | "Same");
    let [old, new] = [gateway.before?, gateway.after?].map(|side| list(side, "/spec/listeners"));
    if old.iter().any(|listener| is_shared(listener) && !new.contains(listener)) {
        return None;
    }
    let mut witness = None;
    for route in routes(graph).filter(|route| route.after.is_some()) {
        if !lost_listeners(graph, gateway, route).is_empty() {
            return None;
        }
        if witness.is_none() && !serving(graph, gateway, route, Side::After).is_empty() {
            witness = Some(route.id);
        }
    }
    Some(Evidence::UsersAdmitted.edge(gateway.id, witness?))
}

fn route_keeps_listeners(graph: &Graph<'_>, route: &Node<'_>) -> Option<Edge> {
    graph.request(|lists| required_lists::add_kind(lists, (GROUP, "*"), ""));
    let mut witness = None;
    for parent in list(route.before?, "/spec/parentRefs") {
        let namespace = parent_namespace(parent, route);
        let gateway = graph.node(&id(GROUP, "Gateway", namespace, text(parent, "/name")))?;
        let kept = serving(graph, gateway, route, Side::After);
        let has_https = kept.iter().any(|listener| text(listener, "/protocol") == "HTTPS");
        let is_redirected = |listener: &Value| {
            has_https
                && text(listener, "/protocol") == "HTTP"
                && routes(graph).any(|other| {
                    redirects_to_https(other, route)
                        && serving(graph, gateway, other, Side::After).contains(&listener)
                })
        };
        if kept.is_empty() || !lost_listeners(graph, gateway, route).into_iter().all(is_redirected)
        {
            return None;
        }
        witness = Some(gateway.id);
    }
    Some(Evidence::ListenersKept.edge(route.id, witness?))
}

/// A route that keeps the name of its only Gateway, and corrects the namespace.
fn route_finds_parent(graph: &Graph<'_>, route: &Node<'_>) -> Option<Edge> {
    let [[old], [new]] = [route.before?, route.after?].map(|side| list(side, "/spec/parentRefs"))
    else {
        return None;
    };
    let [old, new] = [old, new]
        .map(|parent| id(GROUP, "Gateway", parent_namespace(parent, route), text(parent, "/name")));
    let gateway = graph.node(&new).filter(|gateway| gateway.before.is_some())?;
    let is_repair = old.name == new.name
        && graph.node(&old).is_none()
        && !serving(graph, gateway, route, Side::After).is_empty();
    is_repair.then(|| Evidence::ParentFound.edge(route.id, gateway.id))
}

/// Whether `redirect` sends all requests for the hosts of `route` to the same address over HTTPS.
fn redirects_to_https(redirect: &Node<'_>, route: &Node<'_>) -> bool {
    let (Some(redirect), Some(route)) = (redirect.after, route.after) else { return false };
    let [own, wanted] =
        [redirect, route].map(|one| strings(one, "/spec/hostnames").collect::<Vec<_>>());
    let has_hosts = own.is_empty()
        || (!wanted.is_empty() && wanted.iter().all(|host| own.iter().any(|own| glob(own, host))));
    let changes_only_scheme = |filter: &Value| {
        text(filter, "/requestRedirect/scheme") == "https"
            && members(filter, "/requestRedirect")
                .all(|(key, _)| !matches!(key, "hostname" | "path"))
    };
    let takes_all = |rule: &Value| {
        list(rule, "/matches").is_empty() && list(rule, "/filters").iter().any(changes_only_scheme)
    };
    has_hosts && list(redirect, "/spec/rules").iter().any(takes_all)
}

/// The listeners that served a route, and that no equal one takes the place of.
fn lost_listeners<'a>(graph: &Graph<'_>, gateway: &Node<'a>, route: &Node<'_>) -> Vec<&'a Value> {
    let [mut lost, kept] = Side::BOTH.map(|side| serving(graph, gateway, route, side));
    lost.retain(|old| {
        let fields = ["hostname", "port", "protocol", "tls"];
        !kept.iter().any(|new| fields.iter().all(|field| old.get(field) == new.get(field)))
    });
    lost
}

fn parent_namespace<'v>(parent: &'v Value, route: &'v Node<'_>) -> &'v str {
    parent.get("namespace").and_then(Value::as_str).unwrap_or(&route.id.namespace)
}

/// The listeners of a Gateway to which a route is attached.
fn serving<'a>(
    graph: &Graph<'_>,
    gateway: &Node<'a>,
    route: &Node<'_>,
    side: Side,
) -> Vec<&'a Value> {
    let (Some(own), Some(object)) = (gateway.on(side), route.on(side)) else { return Vec::new() };
    let is_named = |listener: &Value| {
        list(object, "/spec/parentRefs").iter().any(|parent| {
            text(parent, "/name") == gateway.id.name
                && parent_namespace(parent, route) == gateway.id.namespace
                && parent.get("sectionName").is_none_or(|name| Some(name) == listener.get("name"))
                && parent.get("port").is_none_or(|port| Some(port) == listener.get("port"))
        })
    };
    let admits = |listener: &Value| {
        let kinds = list(listener, "/allowedRoutes/kinds");
        let has_kind =
            kinds.is_empty() || kinds.iter().any(|one| text(one, "/kind") == route.id.kind);
        let has_namespace = match text(listener, "/allowedRoutes/namespaces/from") {
            "All" => true,
            "" | "Same" => route.id.namespace == gateway.id.namespace,
            _ => {
                let selector = listener.pointer("/allowedRoutes/namespaces/selector");
                let is_selected = selector
                    .and_then(|wanted| selects_namespace(graph, wanted, &route.id.namespace, side));
                // In doubt, the route loses the listener.
                is_selected.unwrap_or(side == Side::Before)
            }
        };
        has_kind && has_namespace
    };
    let listeners = list(own, "/spec/listeners").iter();
    listeners.filter(|one| is_named(one) && shares_host(one, object) && admits(one)).collect()
}

fn shares_host(listener: &Value, route: &Value) -> bool {
    let own = text(listener, "/hostname");
    own.is_empty()
        || list(route, "/spec/hostnames").is_empty()
        || strings(route, "/spec/hostnames").any(|host| glob(own, host) || glob(host, own))
}
