//! Rules for Namespaces: what is deleted with them, and which pods they admit.

use countersign_core::document::effect::Flag;

use crate::objects::class::aliases::{CERTAIN, DATA_LOSS, MUTATING, OUTAGE, POSSIBLE, UNKNOWN};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::facts::edge_types;
use crate::objects::object_fields::label;

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    if (context.group(), context.kind()) != ("", "Namespace") {
        return;
    }
    match context.verb {
        ChangeKind::Delete | ChangeKind::Replace => check_contents(context, out),
        ChangeKind::Create | ChangeKind::Update => {
            check_pod_security(context, out);
            check_selecting_policies(context, out);
        }
        ChangeKind::NoOp => {}
    }
}

fn check_contents(context: &RuleContext<'_>, out: &mut Findings) {
    let name = context.case.id.name.as_str();
    let rule = "namespace.contents";
    if name == "kube-node-lease" {
        out.add(OUTAGE, POSSIBLE, "namespace.leases", "nodes may count as lost");
    }
    let Some(fact) = context.contents(name) else {
        out.add(DATA_LOSS, UNKNOWN, rule, "what it holds was not read");
        return;
    };
    for case in &fact.cases {
        match case.as_str() {
            "volume-delete" => out.add(DATA_LOSS, CERTAIN, rule, "deletes volumes in it"),
            "volume-unread" => out.add(DATA_LOSS, UNKNOWN, rule, "may delete volumes in it"),
            "custom" => out.add(DATA_LOSS, UNKNOWN, rule, "deletes custom resources in it"),
            "unreadable" => out.add(DATA_LOSS, UNKNOWN, rule, "may hold more than was read"),
            "secret" => out.add(DATA_LOSS, POSSIBLE, rule, "deletes Secrets in it"),
            "workload" => out.add(OUTAGE, CERTAIN, rule, "stops the pods in it"),
            "other" => out.add(MUTATING, CERTAIN, rule, ""),
            // An unrecognized content category.
            _ => out.add(DATA_LOSS, UNKNOWN, rule, "holds what these rules do not know"),
        }
    }
}

fn pod_security_level(text: &str) -> u8 {
    match text {
        "restricted" => 2,
        "baseline" => 1,
        _ => 0,
    }
}

fn check_pod_security(context: &RuleContext<'_>, out: &mut Findings) {
    let key = |name: &str| format!("pod-security.kubernetes.io/{name}");
    let differs =
        |name: &str| label(context.before(), &key(name)) != label(context.after(), &key(name));
    let all = ["enforce", "enforce-version", "audit", "audit-version", "warn", "warn-version"];
    if context.verb == ChangeKind::Create {
        return;
    }
    if all.iter().any(|name| differs(name)) {
        out.flag(Flag::Admission, "namespace.pod-security", "lets other pods in than before");
    }
    let enforce = |object| pod_security_level(label(object, &key("enforce")));
    let (old, new) = (enforce(context.before()), enforce(context.after()));
    let rule = "namespace.enforce";
    if new > old {
        out.add(OUTAGE, POSSIBLE, rule, "pods that start from now on may be refused");
    } else if new < old {
        out.loosens(rule, "pods with more rights are let in");
    } else if differs("enforce-version") && new > 0 {
        out.add(OUTAGE, POSSIBLE, rule, "pods that start from now on may be refused");
        out.flag(Flag::GuardRemoved, rule, "pods with more rights may be let in");
    }
}

/// Checks policies and webhooks that select the namespace by its labels.
fn check_selecting_policies(context: &RuleContext<'_>, out: &mut Findings) {
    for edge in context.outgoing(edge_types::ADMITS_NAMESPACE) {
        out.flag(Flag::Admission, "namespace.admission", "is checked otherwise than before");
        if edge.before && !edge.after {
            out.flag(
                Flag::GuardRemoved,
                "namespace.admission",
                "is no longer checked by a webhook or policy",
            );
        } else {
            out.add(OUTAGE, POSSIBLE, "namespace.admission", "writes in it may be refused");
        }
    }
    for edge in context.outgoing(edge_types::POLICY_NAMESPACE) {
        if edge.before && !edge.after {
            out.add(
                OUTAGE,
                POSSIBLE,
                "namespace.policy-lost",
                "a NetworkPolicy may no longer let it through",
            );
        } else {
            out.flag(Flag::Exposure, "namespace.policy-gained", "a NetworkPolicy lets it through");
        }
    }
}
