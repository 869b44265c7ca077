//! Rules for Ingresses, routes, Gateways and NetworkPolicies: traffic that is cut off or allowed.

use std::collections::BTreeSet;

use countersign_core::document::effect::{Flag, Known};
use countersign_core::document::ids::ResourceId;
use serde_json::Value;

use crate::objects::class::aliases::{CERTAIN, MUTATING, OUTAGE, POSSIBLE, UNKNOWN};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::facts::edge_types;
use crate::objects::facts::references;
use crate::objects::facts::references::managed_by;
use crate::objects::object_fields::{controller, id, label, list, members, text};

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    match (context.group(), context.kind()) {
        ("networking.k8s.io", "Ingress") => {
            check_routes(context, &["/spec/rules"], out);
            check_backends(context, out);
        }
        ("gateway.networking.k8s.io", "Gateway") => {
            check_routes(context, &["/spec/listeners"], out)
        }
        ("gateway.networking.k8s.io", "ReferenceGrant") => check_reference_grant(context, out),
        ("gateway.networking.k8s.io", kind) if kind.ends_with("Route") => {
            check_routes(context, &["/spec/rules", "/spec/hostnames", "/spec/parentRefs"], out);
            check_backends(context, out);
        }
        ("networking.k8s.io", "NetworkPolicy") => check_network_policy(context, out),
        ("discovery.k8s.io", "EndpointSlice") | ("", "Endpoints") => check_endpoints(context, out),
        _ => {}
    }
}

/// The entries of a list as a set, so that reordering is not a change. Ingress rules are split into
/// one entry per host and path.
fn entry_set(object: &Value, pointer: &str) -> BTreeSet<String> {
    let mut parts = BTreeSet::new();
    for item in list(object, pointer) {
        let paths = list(item, "/http/paths");
        if paths.is_empty() {
            parts.insert(without_tuning(item).to_string());
        }
        for path in paths {
            parts.insert(format!("{} {path}", text(item, "/host")));
        }
    }
    parts
}

/// A route's rule without timeouts, retries and the weights of backends that get traffic.
fn without_tuning(rule: &Value) -> Value {
    let mut rule = rule.clone();
    if let Some(members) = rule.as_object_mut() {
        members.retain(|name, _| !matches!(name.as_str(), "timeouts" | "retry"));
    }
    let backends = rule.get_mut("backendRefs").and_then(Value::as_array_mut);
    for backend in backends.into_iter().flatten().filter_map(Value::as_object_mut) {
        backend.retain(|name, value| name != "weight" || value.as_u64() == Some(0));
    }
    rule
}

fn check_routes(context: &RuleContext<'_>, pointers: &[&str], out: &mut Findings) {
    if context.verb != ChangeKind::Update {
        return;
    }
    for pointer in pointers {
        let (before, after) =
            (entry_set(context.before(), pointer), entry_set(context.after(), pointer));
        if !before.is_subset(&after) {
            out.add(OUTAGE, POSSIBLE, "traffic.way-gone", "a way that clients use goes or changes");
        }
        if !after.is_subset(&before) {
            out.add(MUTATING, CERTAIN, "traffic.way-added", "");
            out.flag(Flag::Exposure, "traffic.way-added", "is reached in another way");
        }
    }
}

/// Checks for backends that will not exist after the plan is applied.
fn check_backends(context: &RuleContext<'_>, out: &mut Findings) {
    let moved = match context.verb {
        ChangeKind::Update => context.touches("/spec/**"),
        ChangeKind::Replace => true,
        // A new route without a backend breaks no existing traffic.
        ChangeKind::Create | ChangeKind::Delete | ChangeKind::NoOp => false,
    };
    if !moved {
        return;
    }
    let wanted: BTreeSet<(ResourceId, &str)> =
        references::extract(&context.case.id, context.after())
            .into_iter()
            .filter(|link| matches!(link.edge_type, edge_types::BACKEND | edge_types::BACKEND_PORT))
            .map(|link| (id(link.to.0, link.to.1, link.to.2, link.to.3), link.part))
            .collect();
    let rule = "traffic.backend";
    for (service, port) in &wanted {
        match context.exists_after(edge_types::BACKEND, service) {
            Known::No => out.add(OUTAGE, POSSIBLE, rule, "leads to a Service that is not there"),
            Known::Unread => {
                out.add(OUTAGE, UNKNOWN, rule, "may lead to a Service that is not there")
            }
            Known::Yes if !port.is_empty() && !has_port(context, service, port) => {
                out.add(OUTAGE, POSSIBLE, rule, "leads to a port that its Service does not have");
            }
            Known::Yes => {}
        }
    }
}

fn has_port(context: &RuleContext<'_>, service: &ResourceId, port: &str) -> bool {
    match context.change_for(service) {
        Some(case) => list(case.after, "/spec/ports").iter().any(|p| text(p, "/name") == port),
        None => context
            .outgoing(edge_types::BACKEND_PORT)
            .any(|edge| edge.after && edge.to == *service && edge_types::part(&edge.by) == port),
    }
}

fn check_reference_grant(context: &RuleContext<'_>, out: &mut Findings) {
    if context.verb != ChangeKind::Update {
        return;
    }
    for pointer in ["/spec/from", "/spec/to"] {
        let (before, after) =
            (entry_set(context.before(), pointer), entry_set(context.after(), pointer));
        if !before.is_subset(&after) {
            out.add(OUTAGE, POSSIBLE, "grant.narrowed", "references over namespaces may break");
        }
        if !after.is_subset(&before) {
            out.flag(Flag::Privilege, "grant.widened", "lets more be referred to");
        }
    }
}

fn check_network_policy(context: &RuleContext<'_>, out: &mut Findings) {
    match context.verb {
        ChangeKind::Create => {
            let lived = |from| context.change_for(from).is_none_or(|case| !case.before.is_null());
            if context.incoming(edge_types::POLICY).any(|edge| edge.after && lived(&edge.from)) {
                out.add(OUTAGE, POSSIBLE, "policy.first", "traffic to running pods may be cut off");
            }
        }
        ChangeKind::Update if context.touches("/spec/**") => {
            if allows_less(context, "/spec/ingress") || allows_less(context, "/spec/egress") {
                out.add(OUTAGE, POSSIBLE, "policy.narrowed", "traffic may be cut off");
            }
            let opened = ["/spec/ingress", "/spec/egress"].iter().any(|pointer| {
                let rules = entry_set(context.after(), pointer);
                let before = entry_set(context.before(), pointer);
                !rules.is_subset(&before)
            });
            if opened || narrows_selector(context) || direction_dropped(context) {
                out.flag(Flag::Exposure, "policy.opened", "lets more traffic through");
            }
        }
        ChangeKind::Update | ChangeKind::Delete | ChangeKind::Replace | ChangeKind::NoOp => {}
    }
}

/// Whether no new rule has all the peers and ports of some old one. An empty list means all.
fn allows_less(context: &RuleContext<'_>, direction: &str) -> bool {
    let [old, new] = [context.before(), context.after()].map(|side| list(side, direction));
    let covers = |new: &Value, old: &Value| {
        ["/from", "/to", "/ports"].iter().all(|part| {
            let (old, new) = (list(old, part), list(new, part));
            new.is_empty() || (!old.is_empty() && old.iter().all(|item| new.contains(item)))
        })
    };
    // Without `policyTypes`, the first egress rule denies all other egress.
    let isolates = direction == "/spec/egress"
        && old.is_empty()
        && !new.is_empty()
        && list(context.before(), "/spec/policyTypes").is_empty();
    isolates || old.iter().any(|old| !new.iter().any(|new| covers(new, old)))
}

/// Whether the policy may stop selecting some of its pods.
fn narrows_selector(context: &RuleContext<'_>) -> bool {
    let at = "/spec/podSelector";
    let labels = |object| -> BTreeSet<(&str, String)> {
        members(object, "/spec/podSelector/matchLabels").map(|(k, v)| (k, v.to_string())).collect()
    };
    let expressions = |object| entry_set(object, "/spec/podSelector/matchExpressions");
    context.differs(at)
        && !(labels(context.after()).is_subset(&labels(context.before()))
            && expressions(context.after()).is_subset(&expressions(context.before())))
}

fn direction_dropped(context: &RuleContext<'_>) -> bool {
    let held = |object| entry_set(object, "/spec/policyTypes");
    !held(context.before()).is_subset(&held(context.after()))
}

/// A controller restores its own slices within seconds. Manually managed ones are not restored.
fn check_endpoints(context: &RuleContext<'_>, out: &mut Findings) {
    let object = if context.before().is_null() { context.after() } else { context.before() };
    let managed = controller(object).is_some()
        || !managed_by(object).is_empty()
        || !label(object, "endpoints.kubernetes.io/managed-by").is_empty();
    if managed {
        return;
    }
    match context.verb {
        ChangeKind::Delete | ChangeKind::Replace => {
            out.add(OUTAGE, CERTAIN, "slice.by-hand", "its Service no longer leads anywhere");
        }
        ChangeKind::Update
            if ["/endpoints/**", "/ports/**", "/subsets/**", "/addressType"]
                .iter()
                .any(|pattern| context.touches(pattern)) =>
        {
            out.add(OUTAGE, POSSIBLE, "slice.by-hand", "its Service leads elsewhere");
        }
        ChangeKind::Update | ChangeKind::Create | ChangeKind::NoOp => {}
    }
}
