//! Rules for Ingresses and Gateway API routes: requests that are no longer served, or go elsewhere.

use std::collections::{BTreeMap, BTreeSet};

use countersign_manifest::document::effect::Flag;
use serde_json::Value;

use crate::objects::class::aliases::{CERTAIN, DISRUPTIVE, OUTAGE, POSSIBLE, UNKNOWN};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::net_effect::routes::{
    Destination, Entrance, RoutingTable, ingress_class, is_route,
};
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::facts::Side;
use crate::objects::object_fields::{list, strings};
use crate::rules::quote;

const WAY_GONE: &str = "traffic.way-gone";

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    if !is_route(&context.case.id) || context.verb != ChangeKind::Update {
        return;
    }
    let [old_class, new_class] = [context.before(), context.after()].map(ingress_class);
    if old_class != new_class {
        let [old, new] = [old_class, new_class]
            .map(|class| if class.is_empty() { "the default" } else { quote::name(class) });
        let says = format!("its class changes from {old} to {new}, so its controller drops it");
        return out.add(OUTAGE, POSSIBLE, "ingress.class", says);
    }
    if !context.touches("/spec") {
        return;
    }
    let routes = context.plan().routes();
    let [Some(before), Some(after)] = Side::BOTH.map(|side| routes.table(context.case, side))
    else {
        return out.add(OUTAGE, UNKNOWN, WAY_GONE, "has too many matches to compare");
    };
    let [earlier, remaining] = Side::BOTH.map(|side| routes.shared(context.case, side));
    let is_lost = |(entrance, all): &(&Entrance, &BTreeMap<Destination, bool>)| {
        !after.serves(entrance, all)
            && !remaining.is_some_and(|others| others.serves(entrance, all))
    };
    let (shifted, lost): (Vec<_>, Vec<_>) = before
        .0
        .iter()
        .filter(is_lost)
        .partition(|(entrance, old)| only_shifts_weight(old, after.route(entrance)));
    if let Some((entrance, old)) = lost.first() {
        out.add(OUTAGE, POSSIBLE, WAY_GONE, describe_loss(entrance, old, &after));
        let published: BTreeSet<&str> = backends(&before).collect();
        if backends(&after).any(|backend| !backend.is_empty() && !published.contains(backend)) {
            out.flags(&[Flag::Exposure]);
        }
    } else if !shifted.is_empty() {
        out.add(
            DISRUPTIVE,
            CERTAIN,
            "traffic.shifted",
            "moves all traffic away from one of its backends",
        );
    }
    let is_new = |(entrance, all): &(&Entrance, &BTreeMap<Destination, bool>)| {
        !before.0.contains_key(entrance)
            && !before.serves(entrance, all)
            && !earlier.is_some_and(|others| others.serves(entrance, all))
    };
    if let Some((entrance, _)) = after.0.iter().find(is_new) {
        out.flag(
            Flag::Exposure,
            "traffic.way-added",
            format!("is also reached at {}", entrance.describe()),
        );
    }
    check_certificates(context, out);
    if filters(context.before()) != filters(context.after()) {
        out.mark_unexamined();
    }
}

/// Whether the traffic goes only to backends that the rule had already, as in a canary release.
fn only_shifts_weight(
    old: &BTreeMap<Destination, bool>,
    new: Option<&BTreeMap<Destination, bool>>,
) -> bool {
    let mut live = new.into_iter().flatten().filter(|(_, is_live)| **is_live).peekable();
    live.peek().is_some() && live.all(|(destination, _)| old.contains_key(destination))
}

fn describe_loss(
    entrance: &Entrance,
    old: &BTreeMap<Destination, bool>,
    after: &RoutingTable,
) -> String {
    let requests = entrance.describe();
    if !after.0.is_empty() && after.0.keys().all(|other| other.parent != entrance.parent) {
        return format!("is no longer attached to {}", quote::name(&entrance.parent));
    }
    let mut live = after.route(entrance).into_iter().flatten().filter(|(_, is_live)| **is_live);
    match live.find(|(destination, _)| !old.contains_key(destination)) {
        None => format!("no longer serves {requests}"),
        Some((new, _))
            if new.backend.is_empty() || old.keys().any(|old| old.backend == new.backend) =>
        {
            format!("rewrites, redirects or filters requests for {requests} in another way")
        }
        Some((new, _)) => {
            format!("sends requests for {requests} to {} instead", quote::name(&new.backend))
        }
    }
}

fn backends(table: &RoutingTable) -> impl Iterator<Item = &str> {
    table.0.values().flat_map(BTreeMap::keys).map(|destination| destination.backend.as_str())
}

fn filters(route: &Value) -> Vec<&Value> {
    list(route, "/spec/rules").iter().flat_map(|rule| list(rule, "/filters")).collect()
}

/// A host that is still served, and loses its certificate, answers with the controller's default.
fn check_certificates(context: &RuleContext<'_>, out: &mut Findings) {
    fn secured(ingress: &Value) -> impl Iterator<Item = &str> {
        list(ingress, "/spec/tls").iter().flat_map(|tls| strings(tls, "/hosts"))
    }
    let is_served = |host: &str| {
        list(context.after(), "/spec/rules")
            .iter()
            .any(|rule| rule.get("host").is_some_and(|own| own == host))
    };
    let is_secured = |host: &str| {
        let wildcard = host.split_once('.').map(|(_, domain)| format!("*.{domain}"));
        secured(context.after()).any(|own| own == host || Some(own) == wildcard.as_deref())
    };
    if let Some(host) = secured(context.before()).find(|host| is_served(host) && !is_secured(host))
    {
        let says = format!("has no certificate for {} any more", quote::name(host));
        out.add(OUTAGE, POSSIBLE, "ingress.certificate-gone", says);
    }
}
