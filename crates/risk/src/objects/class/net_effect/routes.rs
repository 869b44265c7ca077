//! Where Ingresses and Gateway API routes send each request, before and after a plan.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::Facts;
use serde_json::Value;

use super::successors::effective_annotations;
use crate::objects::assessment::ChangeView;
use crate::objects::class::old_ingress::in_current_form;
use crate::objects::class::rule_context::RuleContext;
use crate::objects::facts::{Side, edge_types};
use crate::objects::object_fields::{annotation, list, members, number, strings, text};
use crate::rules::quote;

const CLASS_ANNOTATION: &str = "kubernetes.io/ingress.class";

/// With one of these ends, a path of ingress-nginx matches what a prefix does, and captures the rest for a rewrite.
const CAPTURING_ENDS: [&str; 4] = ["(/|$)(.*)", "/?(.*)", "()(.*)", "(.*)"];

/// More combinations of parent, host and match than the API allows in one route.
const MAX_ENTRANCES: usize = 20_000;

/// Filters that leave a request with its backend and its path.
const PASSIVE_FILTERS: [&str; 4] =
    ["CORS", "RequestHeaderModifier", "RequestMirror", "ResponseHeaderModifier"];

/// Requests that are routed alike.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::objects::class) struct Entrance {
    /// The class of an Ingress, or the Gateway of a route.
    pub(in crate::objects::class) parent: String,
    /// The name and port of a listener, each after a slash. Empty for all listeners.
    pub(in crate::objects::class) listener: String,
    /// Empty for every host.
    pub(in crate::objects::class) host: String,
    path: String,
    /// Whether `path` also matches what lies below it.
    is_prefix: bool,
    /// The other requirements of a match, such as headers, as JSON.
    pub(in crate::objects::class) conditions: String,
}

impl Entrance {
    /// `shop.example/api`
    pub(in crate::objects::class) fn describe(&self) -> String {
        // A regular expression cannot be quoted, but its plain start can.
        let start =
            self.path.split(['(', '[', '^', '$', '?', '\\', '|', '{']).next().unwrap_or_default();
        let rest = if start.len() < self.path.len() { "... (a pattern)" } else { "" };
        let is_conditional = rest.is_empty() && !self.conditions.is_empty();
        let rest = if is_conditional { " (for certain requests)" } else { rest };
        format!("{}{rest}", quote::name(&format!("{}{start}", self.host)))
    }

    pub(super) fn with_host(self, host: String) -> Self {
        Self { host, ..self }
    }

    /// The entrances that can get these requests, the most specific first.
    fn fallbacks(&self) -> impl Iterator<Item = Self> {
        let mut paths = vec![(self.path.as_str(), self.is_prefix), (&self.path, true)];
        let above = self.path.rmatch_indices('/').filter_map(|(at, _)| self.path.get(..at.max(1)));
        paths.extend(above.map(|path| (path, true)));
        let wildcard = self.host.split_once('.').map(|(_, domain)| format!("*.{domain}"));
        let hosts = [Some(self.host.clone()), wildcard, Some(String::new())].into_iter().flatten();
        let places = hosts.flat_map(move |host| {
            paths.clone().into_iter().map(move |(path, is_prefix)| Self {
                host: host.clone(),
                path: path.to_owned(),
                is_prefix,
                ..self.clone()
            })
        });
        let matches = places.flat_map(|place| place.and_without(|wider| &mut wider.conditions));
        matches.flat_map(|wanted| wanted.and_without(|wider| &mut wider.listener))
    }

    /// This entrance, and then the same without a requirement, if it has that.
    fn and_without(self, requirement: fn(&mut Self) -> &mut String) -> impl Iterator<Item = Self> {
        let mut wider = self.clone();
        let had_it = !std::mem::take(requirement(&mut wider)).is_empty();
        std::iter::once(self).chain(had_it.then_some(wider))
    }
}

/// A backend, with the filters that change what it is asked.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::objects::class) struct Destination {
    /// `namespace/name:port`. Empty for a redirection.
    pub(in crate::objects::class) backend: String,
    /// Its kind and the filters, as text.
    treatment: String,
}

impl Destination {
    /// `namespace/name`, without the port. `None` for a redirection.
    pub(in crate::objects::class) fn service(&self) -> Option<&str> {
        Some(self.backend.rsplit_once(':')?.0)
    }
}

/// For each entrance its destinations, and whether they get traffic.
#[derive(Default)]
pub(in crate::objects::class) struct RoutingTable(
    pub(in crate::objects::class) BTreeMap<Entrance, BTreeMap<Destination, bool>>,
);

impl RoutingTable {
    /// The destinations of the requests of `entrance`.
    pub(in crate::objects::class) fn route(
        &self,
        entrance: &Entrance,
    ) -> Option<&BTreeMap<Destination, bool>> {
        entrance.fallbacks().find_map(|fallback| self.0.get(&fallback))
    }

    /// Whether all `destinations` that get traffic also get it here.
    pub(in crate::objects::class) fn serves(
        &self,
        entrance: &Entrance,
        destinations: &BTreeMap<Destination, bool>,
    ) -> bool {
        self.route(entrance).is_some_and(|own| {
            destinations.iter().all(|(one, is_live)| !is_live || own.get(one) == Some(&true))
        })
    }

    /// Whether the requests of an entrance reach the same Services, and only those, at one of its Gateways.
    fn serves_through_any_gateway(
        &self,
        entrance: &Entrance,
        destinations: &BTreeMap<Destination, bool>,
    ) -> bool {
        // Only an Ingress can call a port by its name, so ports are not compared.
        let services = |destinations: &BTreeMap<Destination, bool>| -> BTreeSet<String> {
            let live = destinations.iter().filter(|(_, is_live)| **is_live);
            live.filter_map(|(destination, _)| destination.service().map(str::to_owned)).collect()
        };
        // A route without hosts gets those of its listeners, which may be any.
        let mut attached =
            self.0.keys().filter(|own| !own.parent.is_empty() && !own.host.is_empty());
        attached.any(|Entrance { parent, listener, .. }| {
            let (parent, listener) = (parent.clone(), listener.clone());
            let found = self.route(&Entrance { parent, listener, ..entrance.clone() });
            found.is_some_and(|own| services(own) == services(destinations))
        })
    }

    fn add(
        &mut self,
        entrance: Entrance,
        destinations: impl IntoIterator<Item = (Destination, bool)>,
    ) {
        let known = self.0.entry(entrance).or_default();
        for (destination, is_live) in destinations {
            *known.entry(destination).or_default() |= is_live;
        }
    }
}

pub(in crate::objects::class) fn is_route(id: &ResourceId) -> bool {
    (id.group == "networking.k8s.io" && id.kind == "Ingress")
        || (id.group == "gateway.networking.k8s.io" && id.kind.ends_with("Route"))
}

/// The routing of a plan's changes.
#[derive(Default)]
pub(in crate::objects::class) struct Routes {
    /// The routes that treat requests alike, joined. See [`family`].
    shared: BTreeMap<(Side, String), RoutingTable>,
    /// The number behind `namespace/service:port-name`.
    port_numbers: BTreeMap<(Side, String), String>,
}

impl Routes {
    pub(super) fn new(cases: &[ChangeView<'_>], facts: &Facts) -> Self {
        let mut routes = Self::default();
        for edge in facts.edges.iter().filter(|edge| edge.to.kind == "Service") {
            let Some((name, number)) = edge_types::port_number(&edge.by) else { continue };
            let port = format!("{}/{}:{name}", edge.to.namespace, edge.to.name);
            for side in Side::BOTH.into_iter().filter(|side| side.has(edge)) {
                routes.port_numbers.insert((side, port.clone()), number.to_owned());
            }
        }
        for case in cases.iter().filter(|case| is_route(&case.id)) {
            for side in Side::BOTH {
                let table = routes.table(case, side).unwrap_or_default();
                let shared = routes.shared.entry((side, family(case, side))).or_default();
                table.0.into_iter().for_each(|(entrance, all)| shared.add(entrance, all));
            }
        }
        routes
    }

    /// The routing on `side` of all changed objects that are like this one on the other side.
    pub(in crate::objects::class) fn shared(
        &self,
        change: &ChangeView<'_>,
        side: Side,
    ) -> Option<&RoutingTable> {
        self.shared.get(&(side, family(change, side.other())))
    }

    /// The routing of one object; `None` if it is too large to compare.
    pub(in crate::objects::class) fn table(
        &self,
        change: &ChangeView<'_>,
        side: Side,
    ) -> Option<RoutingTable> {
        let (object, namespace) = (change.on(side), change.id.namespace.as_str());
        if change.id.kind == "Ingress" {
            Some(self.ingress_table(&in_current_form(object), namespace, side))
        } else {
            gateway_route_table(object, namespace)
        }
    }

    fn ingress_table(&self, ingress: &Value, namespace: &str, side: Side) -> RoutingTable {
        let mut table = RoutingTable::default();
        let mut add = |host: &str, path: &Value, backend: &Value| {
            let service = format!("{namespace}/{}", text(backend, "/service/name"));
            let name = text(backend, "/service/port/name");
            let port = number(backend, "/service/port/number").map(|port| port.to_string());
            let known = || self.port_numbers.get(&(side, format!("{service}:{name}"))).cloned();
            let port = port.or_else(known).unwrap_or_else(|| name.to_owned());
            let other = members(backend, "").filter(|(key, _)| *key != "service");
            let mut treatment: String = other.map(|(_, value)| value.to_string()).collect();
            let mut start = text(path, "/path");
            if let Some((prefix, end)) = split_capturing_end(start)
                && text(path, "/pathType") == "ImplementationSpecific"
                && !annotation(ingress, "nginx.ingress.kubernetes.io/rewrite-target").is_empty()
            {
                start = prefix;
                treatment.push_str(end);
            }
            let entrance = Entrance {
                parent: ingress_class(ingress).to_owned(),
                listener: String::new(),
                host: host.to_owned(),
                path: non_empty(start, "/").to_owned(),
                is_prefix: text(path, "/pathType") != "Exact",
                conditions: String::new(),
            };
            table.add(
                entrance,
                [(Destination { backend: format!("{service}:{port}"), treatment }, true)],
            );
        };
        for rule in list(ingress, "/spec/rules") {
            for path in list(rule, "/http/paths") {
                add(text(rule, "/host"), path, path.get("backend").unwrap_or(&Value::Null));
            }
        }
        if let Some(backend) = ingress.pointer("/spec/defaultBackend") {
            add("", &Value::Null, backend);
        }
        table
    }
}

/// For each host and path of an Ingress, the position of an HTTPRoute that sends those requests to the same
/// Service, and nowhere else. `None` if a part of the Ingress has no such route.
pub(in crate::objects) fn parallel_routes(
    ingress: &Value,
    routes: &[&Value],
    namespace: &str,
) -> Option<Vec<usize>> {
    let tables = Vec::from_iter(routes.iter().map(|route| gateway_route_table(route, namespace)));
    let old = Routes::default().ingress_table(ingress, namespace, Side::Before);
    let of_entrance = |(entrance, destinations): (&Entrance, &BTreeMap<Destination, bool>)| {
        tables.iter().position(|table| {
            table
                .as_ref()
                .is_some_and(|table| table.serves_through_any_gateway(entrance, destinations))
        })
    };
    old.0.iter().map(of_entrance).collect()
}

/// Only the first end stops at a slash, as a prefix does. The others equal a prefix only in the root.
fn split_capturing_end(path: &str) -> Option<(&str, &'static str)> {
    let (prefix, end) =
        CAPTURING_ENDS.into_iter().find_map(|end| Some((path.strip_suffix(end)?, end)))?;
    (CAPTURING_ENDS.first() == Some(&end) || matches!(prefix, "" | "/")).then_some((prefix, end))
}

pub(in crate::objects) fn ingress_class(ingress: &Value) -> &str {
    non_empty(annotation(ingress, CLASS_ANNOTATION), text(ingress, "/spec/ingressClassName"))
}

fn non_empty<'t>(text: &'t str, default: &'t str) -> &'t str {
    if text.is_empty() { default } else { text }
}

/// Controllers of clouds give each Ingress an address of its own.
pub(super) fn has_own_address(route: &Value) -> bool {
    ["alb", "gce"].iter().any(|cloud| ingress_class(route).starts_with(cloud))
        && annotation(route, "alb.ingress.kubernetes.io/group.name").is_empty()
}

/// Routes can stand in for each other if they agree in all that the tables leave out: annotations,
/// certificates, filters and the address.
fn family(change: &ChangeView<'_>, side: Side) -> String {
    let (id, object) = (&change.id, change.on(side));
    let filters = list(object, "/spec/rules").iter().flat_map(|rule| list(rule, "/filters"));
    let filters: BTreeSet<String> = filters.map(Value::to_string).collect();
    let settings = (effective_annotations(object), object.pointer("/spec/tls"), filters);
    let place = (&id.kind, &id.namespace, has_own_address(object).then_some(&id.name));
    serde_json::to_string(&(place, settings)).unwrap_or_default()
}

fn gateway_route_table(route: &Value, namespace: &str) -> Option<RoutingTable> {
    let mut parents: Vec<Parent> = list(route, "/spec/parentRefs")
        .iter()
        .map(|parent| Parent::of(parent, namespace))
        .collect();
    let mut hosts: Vec<&str> = strings(route, "/spec/hostnames").collect();
    if parents.is_empty() {
        parents.push(Parent::default());
    }
    if hosts.is_empty() {
        hosts.push("");
    }
    let (mut table, mut size) = (RoutingTable::default(), 0_usize);
    for rule in list(route, "/spec/rules") {
        let destinations = rule_destinations(rule, namespace);
        let matches = match list(rule, "/matches") {
            [] => std::slice::from_ref(&Value::Null),
            matches => matches,
        };
        let counts = [parents.len(), hosts.len(), matches.len()];
        size = size.saturating_add(counts.into_iter().fold(1, usize::saturating_mul));
        if size > MAX_ENTRANCES {
            return None;
        }
        for wanted in matches {
            for (parent, host) in parents.iter().flat_map(|p| hosts.iter().map(move |h| (p, h))) {
                // Of two rules with the same match, the first gets all requests.
                let entrance = entrance_of_match(wanted, parent, host);
                if !table.0.contains_key(&entrance) {
                    table.add(entrance, destinations.clone());
                }
            }
        }
    }
    Some(table)
}

/// What a route is attached to, as in [`Entrance`].
#[derive(Default)]
struct Parent {
    name: String,
    listener: String,
}

impl Parent {
    fn of(reference: &Value, namespace: &str) -> Self {
        let namespace = non_empty(text(reference, "/namespace"), namespace);
        let name = match text(reference, "/kind") {
            "" | "Gateway" => format!("{namespace}/{}", text(reference, "/name")),
            kind => format!("{kind}/{namespace}/{}", text(reference, "/name")),
        };
        let port = number(reference, "/port").map(|port| port.to_string()).unwrap_or_default();
        let parts =
            [text(reference, "/sectionName"), &port].into_iter().filter(|part| !part.is_empty());
        Self { name, listener: parts.flat_map(|part| ["/", part]).collect() }
    }
}

fn entrance_of_match(wanted: &Value, parent: &Parent, host: &str) -> Entrance {
    let path_type = non_empty(text(wanted, "/path/type"), "PathPrefix");
    let is_pattern = !matches!(path_type, "PathPrefix" | "Exact");
    let others = members(wanted, "").filter(|(key, _)| *key != "path" || is_pattern);
    Entrance {
        parent: parent.name.clone(),
        listener: parent.listener.clone(),
        host: host.to_owned(),
        path: non_empty(text(wanted, "/path/value"), "/").to_owned(),
        is_prefix: path_type == "PathPrefix",
        conditions: others.map(|(key, value)| format!("{key}={value}")).collect(),
    }
}

fn rule_destinations(rule: &Value, namespace: &str) -> Vec<(Destination, bool)> {
    let active_filters = |holder: &Value| -> String {
        let all = list(holder, "/filters").iter();
        all.filter(|filter| !PASSIVE_FILTERS.contains(&text(filter, "/type")))
            .map(Value::to_string)
            .collect()
    };
    let backends = list(rule, "/backendRefs");
    if backends.is_empty() {
        return vec![(
            Destination { backend: String::new(), treatment: active_filters(rule) },
            true,
        )];
    }
    let destination = |backend: &Value| {
        let namespace = non_empty(text(backend, "/namespace"), namespace);
        let (name, port) = (text(backend, "/name"), number(backend, "/port").unwrap_or_default());
        let kind = non_empty(text(backend, "/kind"), "Service");
        let treatment = format!("{kind}{}{}", active_filters(rule), active_filters(backend));
        let backend_name = format!("{namespace}/{name}:{port}");
        (Destination { backend: backend_name, treatment }, number(backend, "/weight") != Some(0))
    };
    backends.iter().map(destination).collect()
}

/// Whether other routes of the plan serve all that a new or deleted one does.
pub(super) fn is_balanced(context: &RuleContext<'_>, absent_on: Side) -> bool {
    if !is_route(&context.case.id) {
        return false;
    }
    let routes = context.plan().routes();
    let own = routes.table(context.case, absent_on.other()).unwrap_or_default();
    let Some(others) = routes.shared(context.case, absent_on) else { return false };
    // A match with further requirements can take requests from a route that is not in the plan.
    let has_equal_match = |entrance: &Entrance| {
        let found = entrance.fallbacks().find(|fallback| others.0.contains_key(fallback));
        found.is_some_and(|other| {
            other.conditions == entrance.conditions && other.listener == entrance.listener
        })
    };
    !own.0.is_empty()
        && own
            .0
            .iter()
            .all(|(entrance, all)| has_equal_match(entrance) && others.serves(entrance, all))
}
