//! Rules for Services and their workloads, whichever of the two changes: selectors and labels that
//! stop matching, and named ports that are no longer declared.

use std::collections::{BTreeMap, BTreeSet};

use countersign_core::document::effect::Flag;
use countersign_core::document::ids::ResourceId;
use serde_json::Value;

use crate::objects::class::aliases::{CERTAIN, DISRUPTIVE, MUTATING, OUTAGE, POSSIBLE};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::rule_context::{Findings, RuleContext, ServiceMatch};
use crate::objects::facts::edge_types;
use crate::objects::object_fields::{
    Workload, declared_pods, labels, list, members, template, text,
};

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    if (context.group(), context.kind()) == ("", "Service") {
        check_exposure(context, out);
        match context.verb {
            ChangeKind::Update => {
                check_selector(context, out);
                check_ports(context, out);
                check_addresses(context, out);
            }
            ChangeKind::Delete => check_deletion(context, out),
            ChangeKind::Create | ChangeKind::Replace | ChangeKind::NoOp => {}
        }
    }
    if Workload::from_kind(context.group(), context.kind()).is_some()
        && context.verb == ChangeKind::Update
    {
        check_selection_changes(context, out);
    }
}

fn selected_workloads<'a>(context: &RuleContext<'a>) -> Vec<ServiceMatch<'a>> {
    context.selects(&context.case.id, edge_types::SELECTS).collect()
}

fn check_selector(context: &RuleContext<'_>, out: &mut Findings) {
    if !context.differs("/spec/selector") {
        return;
    }
    let filled = |object| members(object, "/spec/selector").next().is_some();
    let rule = "service.selector";
    if filled(context.before()) && !filled(context.after()) {
        out.add(OUTAGE, POSSIBLE, rule, "its addresses are no longer kept up to date");
        return;
    }
    let selects = selected_workloads(context);
    let had = selects.iter().any(|one| one.before);
    let has = selects.iter().any(|one| one.after);
    // If both the selector and the labels change, there is a gap between the two writes.
    let moved = |one: &ServiceMatch<'_>| pod_labels_change(context, one.workload);
    if had && !has {
        out.add(OUTAGE, CERTAIN, rule, "no pod is left behind it");
    } else if selects.iter().any(|one| one.before != one.after) || selects.iter().any(moved) {
        out.add(DISRUPTIVE, CERTAIN, rule, "leads to other pods");
    }
}

fn pod_labels_change(context: &RuleContext<'_>, workload: &ResourceId) -> bool {
    context.change_for(workload).is_some_and(|case| {
        let pods = |object| template(&workload.group, &workload.kind, object).and_then(labels);
        pods(case.before) != pods(case.after)
    })
}

/// Ports by number and protocol.
fn port_map(object: &Value) -> BTreeMap<(i64, &str), &Value> {
    let key = |port| {
        let protocol = match text(port, "/protocol") {
            "" => "TCP",
            protocol => protocol,
        };
        (port.get("port").and_then(Value::as_i64).unwrap_or(0), protocol)
    };
    list(object, "/spec/ports").iter().map(|port| (key(port), port)).collect()
}

fn named_target_ports(object: &Value) -> BTreeSet<&str> {
    let names = list(object, "/spec/ports").iter().map(|port| text(port, "/targetPort"));
    names.filter(|name| !name.is_empty()).collect()
}

fn check_ports(context: &RuleContext<'_>, out: &mut Findings) {
    let (before, after) = (port_map(context.before()), port_map(context.after()));
    if context.differs("/spec/ports")
        && before.iter().any(|(key, port)| after.get(key) != Some(port))
    {
        out.add(OUTAGE, POSSIBLE, "service.port", "a port that clients use goes or changes");
    }
    if !context.differs("/spec/ports") && !context.differs("/spec/selector") {
        return;
    }
    if !selected_workloads(context).iter().any(|one| one.after) {
        return;
    }
    for name in named_target_ports(context.after()) {
        let mut ports = context.selects(&context.case.id, edge_types::PORT);
        let declared = ports.any(|one| one.after && edge_types::part(one.by) == name);
        if !declared {
            out.add(OUTAGE, CERTAIN, "service.port-undeclared", "a named port has no target");
        }
    }
}

fn strings_at<'a>(object: &'a Value, pointer: &str) -> BTreeSet<&'a str> {
    list(object, pointer).iter().filter_map(Value::as_str).collect()
}

fn check_addresses(context: &RuleContext<'_>, out: &mut Findings) {
    let at = "/spec/loadBalancerSourceRanges";
    let (before, after) = (strings_at(context.before(), at), strings_at(context.after(), at));
    let rule = "service.source-ranges";
    let narrowed = if before.is_empty() { !after.is_empty() } else { !before.is_subset(&after) };
    if narrowed && !after.is_empty() {
        out.add(OUTAGE, POSSIBLE, rule, "clients outside the ranges are cut off");
    }
    if !before.is_empty() && (after.is_empty() || !after.is_subset(&before)) {
        out.flag(Flag::Exposure, rule, "is reached from more addresses");
    }
    let (old, new) = (
        strings_at(context.before(), "/spec/externalIPs"),
        strings_at(context.after(), "/spec/externalIPs"),
    );
    if old.is_subset(&new) && old != new {
        out.add(MUTATING, CERTAIN, "service.external-ips", "");
    } else if old != new {
        out.add(OUTAGE, POSSIBLE, "service.external-ips", "an address that it answered on goes");
    }
}

fn check_exposure(context: &RuleContext<'_>, out: &mut Findings) {
    if context.verb == ChangeKind::Delete {
        return;
    }
    let open = |object| matches!(text(object, "/spec/type"), "LoadBalancer" | "NodePort");
    let kind = |object| text(object, "/spec/type");
    let rule = "service.exposed";
    if open(context.after()) && kind(context.before()) != kind(context.after()) {
        out.flag(Flag::Exposure, rule, "is reached from outside the cluster");
    }
    let ips = |object| strings_at(object, "/spec/externalIPs");
    if !ips(context.after()).is_subset(&ips(context.before())) {
        out.flag(Flag::Exposure, rule, "is reached on another address");
    }
}

fn check_deletion(context: &RuleContext<'_>, out: &mut Findings) {
    let rule = "service.deleted";
    if selected_workloads(context).iter().any(|one| one.before) {
        out.add(OUTAGE, CERTAIN, rule, "its clients no longer reach its pods");
    }
    if context.incoming(edge_types::SLICE).any(|edge| edge.before || edge.after) {
        out.add(OUTAGE, CERTAIN, rule, "its clients no longer reach its addresses");
    }
    for row in [edge_types::BACKEND, edge_types::CALLBACK] {
        if context.incoming(row).any(|edge| edge.after) {
            out.add(OUTAGE, CERTAIN, "service.still-named", "is still named by what leads to it");
        }
    }
}

/// Checks Services, policies and budgets that start or stop selecting this workload.
fn check_selection_changes(context: &RuleContext<'_>, out: &mut Findings) {
    let id = &context.case.id;
    let pods = |object| template(&id.group, &id.kind, object).and_then(labels);
    let relabelled = pods(context.before()) != pods(context.after());
    let resized = declared_pods(id, context.before()) != declared_pods(id, context.after());
    for row in [edge_types::SELECTS, edge_types::PORT] {
        for lost in context.selected_by(row).filter(|one| one.before && !one.after) {
            let service = context.change_for(lost.service);
            if service.is_some_and(|case| case.after.is_null()) {
                continue;
            }
            let named = edge_types::part(lost.by);
            // A Service that no longer uses the port name is not affected.
            let wanted = row == edge_types::SELECTS
                || service.is_none_or(|case| named_target_ports(case.after).contains(named));
            let own = relabelled || resized || row == edge_types::PORT;
            if !wanted || !own {
                continue;
            }
            let mut others = context.selects(lost.service, row);
            let left = others.any(|other| other.by == lost.by && other.after);
            let (rule, says) = match row {
                edge_types::PORT => {
                    ("service.lost-port", "a named port of its Service has no target")
                }
                _ => ("service.lost-edge", "leaves its Service"),
            };
            out.add(if left { DISRUPTIVE } else { OUTAGE }, CERTAIN, rule, says);
        }
    }
    for edge in context.outgoing(edge_types::POLICY) {
        if edge.before && !edge.after {
            out.loosens("policy.lost", "leaves a NetworkPolicy");
            out.flag(Flag::Exposure, "policy.lost", "leaves a NetworkPolicy");
        } else if edge.after && !edge.before {
            out.add(OUTAGE, POSSIBLE, "policy.gained", "comes under a NetworkPolicy");
        }
    }
    for edge in context.outgoing(edge_types::POLICY_PEER) {
        if edge.before && !edge.after {
            out.add(
                OUTAGE,
                POSSIBLE,
                "policy.peer-lost",
                "a NetworkPolicy may no longer let it through",
            );
        } else if edge.after && !edge.before {
            out.flag(Flag::Exposure, "policy.peer-gained", "a NetworkPolicy lets it through");
        }
    }
    if context.outgoing(edge_types::BUDGET).any(|edge| edge.before && !edge.after) {
        out.loosens("budget.lost", "leaves its PodDisruptionBudget");
    }
}
