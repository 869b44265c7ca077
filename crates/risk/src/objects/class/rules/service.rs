//! Rules for Services and their workloads, whichever of the two changes: selectors and labels that
//! stop matching, and named ports that are no longer declared.

use std::collections::BTreeSet;

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::effect::Flag;
use countersign_manifest::document::json::walk;
use serde_json::{Map, Value};

use super::workload::has_rollout;
use crate::objects::class::aliases::{CERTAIN, DISRUPTIVE, MUTATING, OUTAGE, POSSIBLE};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::rule_context::{Findings, RuleContext, ServiceMatch};
use crate::objects::facts::edge_types;
use crate::objects::object_fields::{
    Workload, declared_pods, labels, list, members, protocol, template, text,
};
use crate::rules::quote;
use crate::rules::ranges::Admitted;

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
        out.add(OUTAGE, POSSIBLE, rule, "without a selector, it no longer follows its pods");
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
        let says = match selects.iter().find(|one| one.before != one.after) {
            Some(one) if one.after => {
                let keeps_one = selects.iter().any(|other| other.before && other.after);
                let also = if keeps_one { "also " } else { "" };
                format!("now {also}sends requests to {}", quote::object(one.workload))
            }
            Some(one) => format!("no longer sends requests to {}", quote::object(one.workload)),
            None => "has no pods until those with the new labels are ready".to_owned(),
        };
        out.add(DISRUPTIVE, CERTAIN, rule, says);
    }
}

fn pod_labels_change(context: &RuleContext<'_>, workload: &ResourceId) -> bool {
    context.change_for(workload).is_some_and(|case| {
        let pods = |object| template(&workload.group, &workload.kind, object).and_then(labels);
        pods(case.before) != pods(case.after)
    })
}

fn named_target_ports(object: &Value) -> BTreeSet<&str> {
    let names = list(object, "/spec/ports").iter().map(|port| text(port, "/targetPort"));
    names.filter(|name| !name.is_empty()).collect()
}

fn ports_leading_to<'a>(service: &'a Value, name: &str) -> Vec<&'a Value> {
    list(service, "/spec/ports").iter().filter(|port| text(port, "/targetPort") == name).collect()
}

fn check_ports(context: &RuleContext<'_>, out: &mut Findings) {
    super::service_ports::check(context, out);
    if !context.differs("/spec/ports") && !context.differs("/spec/selector") {
        return;
    }
    if !selected_workloads(context).iter().any(|one| one.after) {
        return;
    }
    let had_pods = selected_workloads(context).iter().any(|one| one.before);
    for name in named_target_ports(context.after()) {
        let ports = context.selects(&context.case.id, edge_types::PORT);
        let ports: Vec<_> = ports.filter(|port| edge_types::part(port.by) == name).collect();
        let led_nowhere = had_pods
            && !context.differs("/spec/selector")
            && !ports.iter().any(|port| port.before)
            && ports_leading_to(context.before(), name) == ports_leading_to(context.after(), name);
        if !led_nowhere && !ports.iter().any(|port| port.after) {
            let says = format!("none of its pods has a port named {}", quote::name(name));
            out.add(OUTAGE, CERTAIN, "service.port-undeclared", says);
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
    if !after.is_empty() {
        let admitted = Admitted::new(after.iter().copied());
        // Without ranges, every address is admitted.
        let mut earlier = before.iter().copied().chain(before.is_empty().then_some("0.0.0.0/0"));
        if let Some(range) = earlier.find(|range| !admitted.covers(range)) {
            out.add(
                OUTAGE,
                POSSIBLE,
                rule,
                format!("clients in {} may be cut off", quote::name(range)),
            );
        }
    }
    if !before.is_empty() {
        let admitted = Admitted::new(before.iter().copied());
        let mut later = after.iter().copied().chain(after.is_empty().then_some("0.0.0.0/0"));
        if let Some(range) = later.find(|range| !admitted.covers(range)) {
            out.flag(Flag::Exposure, rule, format!("is also reached from {}", quote::name(range)));
        }
    }
    let (old, new) = (
        strings_at(context.before(), "/spec/externalIPs"),
        strings_at(context.after(), "/spec/externalIPs"),
    );
    if old.is_subset(&new) && old != new {
        out.add(MUTATING, CERTAIN, "service.external-ips", "");
    } else if old != new {
        out.add(
            OUTAGE,
            POSSIBLE,
            "service.external-ips",
            "no longer answers on one of its external IPs",
        );
    }
}

fn check_exposure(context: &RuleContext<'_>, out: &mut Findings) {
    if context.verb == ChangeKind::Delete {
        return;
    }
    let open = |object| matches!(text(object, "/spec/type"), "LoadBalancer" | "NodePort");
    let kind = |object| text(object, "/spec/type");
    let ips = |object| strings_at(object, "/spec/externalIPs");
    let rule = "service.exposed";
    let allocates = context.before().pointer("/spec/allocateLoadBalancerNodePorts");
    let had_node_ports =
        kind(context.before()) == "LoadBalancer" && allocates != Some(&Value::Bool(false));
    let was_as_open = had_node_ports || kind(context.before()) == kind(context.after());
    if open(context.after()) && !was_as_open {
        out.flag(Flag::Exposure, rule, "is reached from outside the cluster");
    } else if (open(context.after()) || !ips(context.before()).is_disjoint(&ips(context.after())))
        && let Some(port) = further_port(context)
    {
        out.flag(
            Flag::Exposure,
            rule,
            format!("is also reached from outside the cluster on port {port}"),
        );
    }
    if !ips(context.after()).is_subset(&ips(context.before())) {
        out.flag(Flag::Exposure, rule, "is reached on another address");
    }
}

/// A new port of a Service that leads to another port of its pods than the old ones do.
fn further_port(context: &RuleContext<'_>) -> Option<String> {
    fn target(port: &Value) -> Option<&Value> {
        port.get("targetPort").or(port.get("port"))
    }
    let is_further = |new: &&Value| {
        list(context.before(), "/spec/ports").iter().all(|old| {
            protocol(old) != protocol(new)
                || (old.get("port") != new.get("port") && target(old) != target(new))
        })
    };
    let port = list(context.after(), "/spec/ports").iter().find(is_further)?;
    Some(format!("{}/{}", quote::scalar(port.get("port")?)?, quote::name(protocol(port))))
}

fn check_deletion(context: &RuleContext<'_>, out: &mut Findings) {
    let rule = "service.deleted";
    if selected_workloads(context).iter().any(|one| one.before) {
        if context.plan().has_new_service_like(context.before()) {
            let says = "clients that still use its old name no longer reach its pods";
            out.add(OUTAGE, POSSIBLE, rule, says);
        } else {
            out.add(OUTAGE, CERTAIN, rule, "any client that is left no longer reaches its pods");
        }
    }
    if context.incoming(edge_types::SLICE).any(|edge| edge.before || edge.after) {
        out.add(OUTAGE, CERTAIN, rule, "its clients no longer reach its addresses");
    }
    for row in [edge_types::BACKEND, edge_types::CALLBACK] {
        if let Some(edge) = context.incoming(row).find(|edge| edge.after) {
            let says = format!("{} still points to this Service", quote::object(&edge.from));
            out.add(OUTAGE, CERTAIN, "service.still-named", says);
        }
    }
}

/// Checks Services, policies and budgets that start or stop selecting this workload.
fn check_selection_changes(context: &RuleContext<'_>, out: &mut Findings) {
    let id = &context.case.id;
    let pods = |object| template(&id.group, &id.kind, object).and_then(labels);
    let [old, new] = [context.before(), context.after()].map(pods);
    let relabelled = old != new;
    let keys = old.into_iter().chain(new).flat_map(Map::keys);
    let changed_labels = Vec::from_iter(keys.filter(|key| {
        old.and_then(|labels| labels.get(*key)) != new.and_then(|labels| labels.get(*key))
    }));
    let resized = declared_pods(id, context.before()) != declared_pods(id, context.after());
    let mut told = BTreeSet::new();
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
            // One Service is named for all that lose the same.
            if !told.insert((lost.by, left)) {
                continue;
            }
            let service = quote::name(&lost.service.name);
            let (rule, says) = match row {
                // That no pod is left is said by another rule.
                _ if declared_pods(id, context.after()) == 0 => {
                    ("service.lost-edge", String::new())
                }
                edge_types::PORT => {
                    let says = format!(
                        "Service {service} still sends to the port {}, which its pods no longer have",
                        quote::name(named)
                    );
                    ("service.lost-port", says)
                }
                _ => ("service.lost-edge", format!("Service {service} no longer selects its pods")),
            };
            let certainty = if resized && has_rollout(context) { POSSIBLE } else { CERTAIN };
            out.add(if left { DISRUPTIVE } else { OUTAGE }, certainty, rule, says);
        }
    }
    check_policies(context, &changed_labels, out);
}

fn check_policies(context: &RuleContext<'_>, changed_labels: &[&String], out: &mut Findings) {
    // The change of such a policy is judged as it would be if the workload did not change.
    let is_cause = |policy| {
        let cause = context.change_for(policy);
        cause.is_some_and(|cause| changed_labels.is_empty() || cause.before.is_null())
    };
    let admits_old_labels = |policy| {
        let cause = context.change_for(policy);
        cause.is_some_and(|cause| !changed_labels.iter().any(|key| asks_for(cause.after, key)))
    };
    for edge in context.outgoing(edge_types::POLICY) {
        let policy = quote::object(&edge.to);
        if edge.before && !edge.after {
            out.loosens("policy.lost", format!("{policy} no longer protects its pods"));
            out.flags(&[Flag::Exposure]);
        } else if edge.after && !edge.before && is_cause(&edge.to) {
            out.leave_to_people();
        } else if edge.after && !edge.before {
            let says = format!("{policy} now selects its pods, and blocks what it does not list");
            out.add(OUTAGE, POSSIBLE, "policy.gained", says);
        }
    }
    for edge in context.outgoing(edge_types::POLICY_PEER) {
        let policy = quote::object(&edge.to);
        if edge.before && !edge.after {
            let says = format!("{policy} no longer lets its pods through");
            out.add(OUTAGE, POSSIBLE, "policy.peer-lost", says);
        } else if edge.after && !edge.before && admits_old_labels(&edge.to) {
            out.leave_to_people();
        } else if edge.after && !edge.before {
            let says = format!("{policy} now lets its pods through");
            out.flag(Flag::Exposure, "policy.peer-gained", says);
        }
    }
    if let Some(edge) = context.outgoing(edge_types::BUDGET).find(|edge| edge.before && !edge.after)
    {
        out.loosens(
            "budget.lost",
            format!("{} no longer protects its pods", quote::object(&edge.to)),
        );
    }
}

/// Whether a selector of a policy has a label.
fn asks_for(policy: &Value, label: &str) -> bool {
    let mut parts = policy.get("spec").into_iter().flat_map(walk);
    parts.any(|part| part.get(label).is_some() || part == label)
}
