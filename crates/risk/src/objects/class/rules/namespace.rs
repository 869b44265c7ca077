//! Rules for Namespaces: what is deleted with them, and which pods they admit.

use countersign_manifest::document::effect::Flag;
use countersign_manifest::document::json::walk;
use serde_json::Value;

use crate::objects::class::aliases::{CERTAIN, DATA_LOSS, MUTATING, OUTAGE, POSSIBLE, UNKNOWN};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::facts::edge_types;
use crate::objects::object_fields::label;
use crate::rules::quote;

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
        out.add(
            DATA_LOSS,
            UNKNOWN,
            rule,
            "deletes everything in it, and the plan does not list what that is",
        );
        return;
    };
    for case in &fact.cases {
        match case.as_str() {
            "volume-delete" => out.add(DATA_LOSS, CERTAIN, rule, "deletes volumes in it"),
            "volume-unread" => out.add(DATA_LOSS, UNKNOWN, rule, "may delete volumes in it"),
            "custom" => out.add(DATA_LOSS, UNKNOWN, rule, "deletes custom resources in it"),
            "unreadable" => {
                out.add(DATA_LOSS, UNKNOWN, rule, "may delete objects in it that could not be read")
            }
            "secret" => out.add(DATA_LOSS, POSSIBLE, rule, "deletes Secrets in it"),
            "workload" => out.add(OUTAGE, CERTAIN, rule, "stops the pods in it"),
            "other" => out.add(MUTATING, CERTAIN, rule, ""),
            // An unrecognized content category.
            _ => out.add(DATA_LOSS, UNKNOWN, rule, "deletes objects in it that no rule knows"),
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
    if context.verb == ChangeKind::Create {
        return;
    }
    if ["enforce", "enforce-version"].into_iter().any(differs) {
        let says = "changes the Pod Security level of its pods";
        out.flag(Flag::Admission, "namespace.pod-security", says);
    } else if ["audit", "audit-version", "warn", "warn-version"].into_iter().any(differs) {
        let says = "changes which pods Pod Security logs or warns about, but admits the same";
        out.flag(Flag::Admission, "namespace.pod-security", says);
    }
    let enforce = |object| pod_security_level(label(object, &key("enforce")));
    let (old, new) = (enforce(context.before()), enforce(context.after()));
    let rule = "namespace.enforce";
    let level = quote::word(label(context.after(), &key("enforce"))).unwrap_or("privileged");
    let refuses = format!("new pods that do not meet the Pod Security level {level} are refused");
    if new > old {
        out.add(OUTAGE, POSSIBLE, rule, refuses);
    } else if new < old {
        out.loosens(rule, format!("admits pods with more rights, up to the level {level}"));
    } else if differs("enforce-version") && new > 0 {
        out.add(OUTAGE, POSSIBLE, rule, refuses);
        out.flag(Flag::GuardRemoved, rule, "pods with more rights may be let in");
    }
}

/// Checks policies and webhooks that select the namespace by its labels.
fn check_selecting_policies(context: &RuleContext<'_>, out: &mut Findings) {
    const RULE: &str = "namespace.admission";
    for edge in context.outgoing(edge_types::ADMITS_NAMESPACE) {
        let check = quote::object(&edge.to);
        out.flags(&[Flag::Admission]);
        if edge.before && !edge.after {
            out.flag(Flag::GuardRemoved, RULE, format!("{check} no longer checks its objects"));
        } else {
            out.add(OUTAGE, POSSIBLE, RULE, format!("{check} may now refuse writes in it"));
        }
    }
    for edge in context.outgoing(edge_types::POLICY_NAMESPACE) {
        let policy = quote::object(&edge.to);
        if edge.before && !edge.after {
            let says = format!("{policy} no longer lets its pods through");
            out.add(OUTAGE, POSSIBLE, "namespace.policy-lost", says);
        } else if context
            .change_for(&edge.to)
            .is_some_and(|policy| policy.before.is_null() && ignores_labels(policy.after))
        {
            // The policy alone is the cause, and has its own findings.
            out.leave_to_people();
        } else {
            let says = format!("{policy} now lets its pods through");
            out.flag(Flag::Exposure, "namespace.policy-gained", says);
        }
    }
}

/// Whether a NetworkPolicy treats all namespaces alike.
fn ignores_labels(policy: &Value) -> bool {
    let mut selectors = walk(policy).filter_map(|part| part.get("namespaceSelector")?.as_object());
    selectors.all(|selector| selector.is_empty())
}
