//! Rules for Ingresses and Gateway API routes: requests that are no longer served, or go elsewhere.

use std::collections::{BTreeMap, BTreeSet};

use countersign_manifest::document::effect::Flag;
use countersign_manifest::document::json::walk;
use serde_json::Value;

use crate::objects::class::aliases::{
    ADDITIVE, CERTAIN, DISRUPTIVE, MUTATING, OUTAGE, POSSIBLE, UNKNOWN,
};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::net_effect::routes::{
    Destination, Entrance, RoutingTable, ingress_class, is_route,
};
use crate::objects::class::net_effect::variable_hosts;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::facts::Side;
use crate::objects::object_fields::{id, list, members, text};
use crate::rules::quote;
use crate::rules::references::type_name;

const WAY_GONE: &str = "traffic.way-gone";
pub(super) const DIVERTED_RULE: &str = "traffic.diverted";
pub(super) const DIVERTED: &str = "some of its requests are routed in another way";

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    if !is_route(&context.case.id) {
        return;
    }
    match context.verb {
        ChangeKind::Create => check_new_redirect(context, out),
        ChangeKind::Update => check_update(context, out),
        ChangeKind::Delete | ChangeKind::Replace | ChangeKind::NoOp => {}
    }
}

/// A route that only sends clients to the same address with HTTPS lets nobody reach a backend.
fn check_new_redirect(context: &RuleContext<'_>, out: &mut Findings) {
    let rules = list(context.after(), "/spec/rules");
    let has_own_rules = context.case.rules.has_own_entry(&type_name(&context.case.id));
    if !has_own_rules && !rules.is_empty() && rules.iter().all(only_redirects_to_https) {
        out.withdraw(&[], &[Flag::Exposure]);
        out.add(ADDITIVE, CERTAIN, "traffic.redirected", "only redirects to HTTPS");
        // It may take requests from another route.
        out.leave_to_people();
    }
}

fn only_redirects_to_https(rule: &Value) -> bool {
    let [filter] = list(rule, "/filters") else { return false };
    list(rule, "/backendRefs").is_empty()
        && text(filter, "/type") == "RequestRedirect"
        && members(filter, "/requestRedirect").all(|(name, value)| match name {
            "port" => value == 443,
            other => ["scheme", "statusCode"].contains(&other),
        })
        && text(filter, "/requestRedirect/scheme") == "https"
}

fn check_update(context: &RuleContext<'_>, out: &mut Findings) {
    let [old_class, new_class] = [context.before(), context.after()].map(ingress_class);
    if old_class != new_class {
        let [old, new] = [old_class, new_class]
            .map(|class| if class.is_empty() { "the default" } else { quote::name(class) });
        let says = format!(
            "its class changes from {old} to {new}, so another controller may serve it, or none"
        );
        return out.add(OUTAGE, POSSIBLE, "ingress.class", says);
    }
    if !context.touches("/spec") {
        return;
    }
    let routes = context.plan().routes();
    let [Some(before), Some(mut after)] = Side::BOTH.map(|side| routes.table(context.case, side))
    else {
        return out.add(OUTAGE, UNKNOWN, WAY_GONE, "has too many matches to compare");
    };
    if variable_hosts::align(&before, &mut after) {
        let says = "gets another host, unless a variable whose value is not in Git gives the same";
        out.add(DISRUPTIVE, POSSIBLE, "traffic.variable-host", says);
        out.leave_to_people();
    }
    let [earlier, remaining] = Side::BOTH.map(|side| routes.shared(context.case, side));
    let is_lost = |(entrance, all): &(&Entrance, &BTreeMap<Destination, bool>)| {
        // The API server refuses such a host, which an empty variable leaves behind.
        !entrance.host.ends_with('.')
            && !after.serves(entrance, all)
            && !remaining.is_some_and(|others| others.serves(entrance, all))
    };
    // Requests that go elsewhere are still answered. Whether the answers are right, no manifest says.
    let (moved, lost): (Vec<_>, Vec<_>) = before
        .0
        .iter()
        .filter(is_lost)
        .partition(|(entrance, _)| live_destinations(&after, entrance).next().is_some());
    if let Some((entrance, _)) = lost.first() {
        out.add(OUTAGE, POSSIBLE, WAY_GONE, describe_loss(entrance, &after));
    }
    let new_destination = moved.iter().find_map(|(entrance, old)| {
        let new = live_destinations(&after, entrance).find(|new| !old.contains_key(new))?;
        Some(describe_move(entrance, old, new))
    });
    if let Some(says) = new_destination {
        out.add(DISRUPTIVE, UNKNOWN, "unknown.destination", says);
        out.mark_unexamined();
    } else if !moved.is_empty() {
        let says = "moves all traffic away from one of its backends";
        out.add(DISRUPTIVE, CERTAIN, "traffic.shifted", says);
    }
    let published: BTreeSet<&str> = backends(&before).collect();
    let new_backend = backends(&after).find(|backend| !published.contains(backend));
    if let Some(backend) = new_backend.filter(|_| !moved.is_empty() || !lost.is_empty()) {
        let says = format!("now publishes the backend {}", quote::name(backend));
        out.flag(Flag::Exposure, "traffic.backend-added", says);
    }
    let is_new = |(entrance, all): &(&Entrance, &BTreeMap<Destination, bool>)| {
        !before.0.contains_key(entrance)
            && !before.serves(entrance, all)
            && !earlier.is_some_and(|others| others.serves(entrance, all))
    };
    let (diverted, added): (Vec<_>, Vec<_>) = after
        .0
        .iter()
        .filter(is_new)
        .partition(|(entrance, all)| keeps_backends(&before, entrance, all));
    if let Some((entrance, destinations)) = added.first() {
        let says = match before.route(entrance).zip(destinations.keys().next()) {
            Some((old, new)) => describe_move(entrance, old, new),
            None if is_deleted_gateway(context, &entrance.parent) => {
                let parent = quote::name(&entrance.parent);
                format!(
                    "is reached at {} only if something else deploys {parent}",
                    entrance.describe()
                )
            }
            None if has_new_parent(&before, entrance) => {
                let parent = quote::name(&entrance.parent);
                format!("is now reached through {parent}, at {}", entrance.describe())
            }
            None => format!("is also reached at {}", entrance.describe()),
        };
        out.flag(Flag::Exposure, "traffic.way-added", says);
    }
    // A further backend is usually a canary, but it may be any Service.
    if new_backend.is_some() || !diverted.is_empty() || has_other_requirements(&before, &after) {
        out.leave_to_people();
        if lost.is_empty() && moved.is_empty() && added.is_empty() {
            out.add(MUTATING, POSSIBLE, DIVERTED_RULE, DIVERTED);
        }
    }
    if !mirrors(context.after()).is_subset(&mirrors(context.before())) {
        out.add(MUTATING, CERTAIN, "traffic.mirrored", "copies requests to a further backend");
        out.leave_to_people();
    }
    if context.touches("/spec/tls") {
        out.add(MUTATING, UNKNOWN, "unknown.tls", "");
        out.mark_unexamined();
    }
    if filters(context.before()) != filters(context.after()) {
        out.mark_unexamined();
    }
}

fn mirrors(route: &Value) -> BTreeSet<String> {
    let backends = walk(route).filter_map(|part| part.pointer("/requestMirror/backendRef"));
    backends.map(Value::to_string).collect()
}

fn has_new_parent(before: &RoutingTable, entrance: &Entrance) -> bool {
    !before.0.is_empty() && before.0.keys().all(|old| old.parent != entrance.parent)
}

/// Whether the requests of a new entrance were served before, and reach no other backend now.
fn keeps_backends(
    before: &RoutingTable,
    entrance: &Entrance,
    new: &BTreeMap<Destination, bool>,
) -> bool {
    before.route(entrance).is_some()
        && new.keys().all(|new| {
            new.backend.is_empty()
                || live_destinations(before, entrance).any(|old| old.backend == new.backend)
        })
}

/// Whether matches have other conditions, or a listener is newly named. Other routes may then win requests,
/// which no table shows.
fn has_other_requirements(before: &RoutingTable, after: &RoutingTable) -> bool {
    let [old_matches, new_matches] = [before, after]
        .map(|table| table.0.keys().filter(|entrance| !entrance.conditions.is_empty()));
    let listeners = BTreeSet::from_iter(before.0.keys().map(|entrance| &entrance.listener));
    old_matches.ne(new_matches)
        || after.0.keys().any(|entrance| !listeners.contains(&entrance.listener))
}

/// Whether requests that a route served may get other destinations, or be split in another way.
pub(super) fn moves_requests(context: &RuleContext<'_>) -> bool {
    let routes = context.plan().routes();
    let [Some(before), Some(after)] = Side::BOTH.map(|side| routes.table(context.case, side))
    else {
        return true;
    };
    let [old_weights, new_weights] = [context.before(), context.after()]
        .map(|route| walk(route).filter_map(|part| part.get("weight")));
    let mut entrances = before.0.keys().chain(after.0.keys());
    old_weights.ne(new_weights)
        || entrances.any(|entrance| {
            before.route(entrance).zip(after.route(entrance)).is_some_and(|(old, new)| old != new)
        })
}

/// Where the requests of an entrance go, without the destinations whose weight is 0.
fn live_destinations<'t>(
    table: &'t RoutingTable,
    entrance: &Entrance,
) -> impl Iterator<Item = &'t Destination> + use<'t> {
    let destinations = table.route(entrance).into_iter().flatten();
    destinations.filter(|(_, is_live)| **is_live).map(|(destination, _)| destination)
}

fn describe_loss(entrance: &Entrance, after: &RoutingTable) -> String {
    let Entrance { parent, listener, .. } = entrance;
    let attached = after.0.keys().filter(|other| other.parent == *parent);
    let listeners = BTreeSet::from_iter(attached.map(|other| other.listener.as_str()));
    if after.0.is_empty() || listeners.contains(listener.as_str()) || listeners.contains("") {
        format!("no longer serves {}", entrance.describe())
    } else if listener.is_empty() && !listeners.is_empty() {
        format!("leaves the listeners of {} that it does not name", quote::name(parent))
    } else {
        format!("is no longer attached to {}", quote::name(&format!("{parent}{listener}")))
    }
}

fn describe_move(
    entrance: &Entrance,
    old: &BTreeMap<Destination, bool>,
    new: &Destination,
) -> String {
    let requests = entrance.describe();
    if new.backend.is_empty() || old.keys().any(|old| old.backend == new.backend) {
        format!("rewrites, redirects or filters requests for {requests} in another way")
    } else {
        format!("sends requests for {requests} to {} instead", quote::name(&new.backend))
    }
}

/// Each as `namespace/name`, without its port.
fn backends(table: &RoutingTable) -> impl Iterator<Item = &str> {
    table.0.values().flat_map(BTreeMap::keys).filter_map(Destination::service)
}

fn filters(route: &Value) -> Vec<&Value> {
    list(route, "/spec/rules").iter().flat_map(|rule| list(rule, "/filters")).collect()
}

fn is_deleted_gateway(context: &RuleContext<'_>, parent: &str) -> bool {
    let Some((namespace, name)) = parent.split_once('/') else { return false };
    let gateway = context.change_for(&id("gateway.networking.k8s.io", "Gateway", namespace, name));
    gateway.is_some_and(|gateway| gateway.after.is_null())
}
