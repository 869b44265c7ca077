//! Rules for NetworkPolicies: traffic that is cut off or let through.

use countersign_manifest::document::effect::Flag;
use serde_json::Value;

use crate::objects::class::aliases::{MUTATING, OUTAGE, POSSIBLE};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::net_effect::network_policies::{
    Direction, allows_all, first_beyond, selector_covers,
};
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::facts::{Side, edge_types};
use crate::objects::object_fields::{allows_dns, isolates, list};
use crate::objects::selectors::Requirements;
use crate::rules::quote;
use crate::rules::references::type_name;

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    if (context.group(), context.kind()) != ("networking.k8s.io", "NetworkPolicy") {
        return;
    }
    if context.verb == ChangeKind::Update {
        check_pods(context, out);
    }
    if context.verb == ChangeKind::Delete {
        check_still_restricted(context, out);
    }
    for direction in Direction::BOTH {
        match context.verb {
            ChangeKind::Create => {
                check_isolation(context, direction, out);
                check_lifted(context, direction, out);
                check_wider_successor(context, direction, out);
            }
            ChangeKind::Delete => check_closed(context, direction, out),
            ChangeKind::Update if context.touches("/spec") => {
                check_isolation(context, direction, out);
                check_closed(context, direction, out);
                check_opened(context, direction, out);
            }
            ChangeKind::Update | ChangeKind::Replace | ChangeKind::NoOp => {}
        }
    }
    check_closed_ports(context, out);
}

/// Names a workload that the directory shows to be cut off by its first policy.
fn check_closed_ports(context: &RuleContext<'_>, out: &mut Findings) {
    let mut edges = context.outgoing(edge_types::PERMITS);
    if (out.has("policy.first") || out.has("policy.pods"))
        && let Some(edge) = edges.find(|edge| edge_types::part(&edge.by).is_empty())
    {
        let says = format!("no policy admits any of the ports of {}", quote::object(&edge.to));
        out.add(OUTAGE, POSSIBLE, "policy.ports-closed", says);
    }
}

/// A deleted policy opens nothing if unchanged ones go on restricting its pods.
fn check_still_restricted(context: &RuleContext<'_>, out: &mut Findings) {
    const RULE: &str = "networkpolicy.delete";
    let stays_restricted = |direction: Direction| {
        let mut others = context.outgoing(edge_types::ISOLATED).filter(|edge| {
            context.change_for(&edge.to).is_none_or(|other| !other.differs("/spec"))
        });
        others
            .any(|edge| edge.before && edge.after && edge_types::part(&edge.by) == direction.name())
    };
    let mut directions =
        Direction::BOTH.into_iter().filter(|one| isolates(context.before(), one.name())).peekable();
    let has_own_rules = context.case.rules.has_own_entry(&type_name(&context.case.id));
    if directions.peek().is_some() && directions.all(stays_restricted) && !has_own_rules {
        out.withdraw(&[RULE], &[Flag::Exposure, Flag::GuardRemoved]);
        out.add(MUTATING, POSSIBLE, RULE, "another policy still applies to its pods");
        out.leave_to_people();
    }
}

/// Pods that come under a policy lose what it does not list, and those that leave what it allowed.
fn check_pods(context: &RuleContext<'_>, out: &mut Findings) {
    let [old, new] = [context.before(), context.after()].map(|policy| {
        Requirements::parse(policy.pointer("/spec/podSelector").unwrap_or(&Value::Null))
    });
    if !context.differs("/spec/podSelector") || (old.is_some() && old == new) {
        return;
    }
    let [old, new] = [old, new].map(Option::unwrap_or_default);
    let says = match (new.first_beyond(&old), old.first_beyond(&new)) {
        (Some(label), _) => {
            format!(
                "now applies only to pods with {label}; the others lose the traffic that it allowed, if another policy restricts them"
            )
        }
        (None, Some(label)) => {
            format!(
                "now also applies to pods without {label}, which lose all traffic that it does not list"
            )
        }
        (None, None) => "applies to other pods, whose traffic may be cut off".to_owned(),
    };
    out.add(OUTAGE, POSSIBLE, "policy.pods", says);
}

/// The plan's policies that restrict these pods on `side`; `None` if no policy at all is known to.
fn restrictions<'a>(
    context: &RuleContext<'a>,
    side: Side,
    direction: Direction,
) -> Option<Vec<&'a Value>> {
    let planned = context.plan().network_policies().restricting(context.case, side, direction);
    let mut others = context.outgoing(edge_types::ISOLATED);
    let by_another =
        others.any(|edge| side.has(edge) && edge_types::part(&edge.by) == direction.name());
    (by_another || !planned.is_empty()).then_some(planned)
}

/// The first policy for a pod denies all that it does not list. Later ones only allow more.
fn check_isolation(context: &RuleContext<'_>, direction: Direction, out: &mut Findings) {
    if !isolates(context.after(), direction.name())
        || allows_all(context.after(), direction)
        || restrictions(context, Side::Before, direction).is_some()
    {
        return;
    }
    let lived = |from| context.change_for(from).is_none_or(|case| !case.before.is_null());
    let has_pods = context.verb == ChangeKind::Update
        || context.incoming(edge_types::POLICY).any(|edge| edge.after && lived(&edge.from));
    if has_pods {
        let says = match direction {
            Direction::Ingress => "running pods get only the traffic that it lists",
            Direction::Egress if list(context.after(), "/spec/egress").iter().any(allows_dns) => {
                "running pods reach only what it lists"
            }
            Direction::Egress => "running pods reach only what it lists, and that includes DNS",
        };
        out.add(OUTAGE, POSSIBLE, "policy.first", says);
    }
}

/// Policies add up, so a new one that allows everything lifts all others for its pods.
fn check_lifted(context: &RuleContext<'_>, direction: Direction, out: &mut Findings) {
    if isolates(context.after(), direction.name())
        && allows_all(context.after(), direction)
        && restrictions(context, Side::Before, direction).is_some()
    {
        let says = format!(
            "lets all traffic {} anywhere through, whatever other policies restrict",
            direction.preposition()
        );
        out.flag(Flag::Exposure, "policy.opened", says);
        out.flags(&[Flag::GuardRemoved]);
    }
}

/// Another name must not hide what the same edit in place would open.
fn check_wider_successor(context: &RuleContext<'_>, direction: Direction, out: &mut Findings) {
    let policies = context.plan().network_policies();
    let earlier = policies.restricting(context.case, Side::Before, direction);
    if policies.replaces_another(context.case)
        && !earlier.is_empty()
        && isolates(context.after(), direction.name())
    {
        check_added_traffic(context, &earlier, direction, out);
    }
}

fn check_added_traffic(
    context: &RuleContext<'_>,
    earlier: &[&Value],
    direction: Direction,
    out: &mut Findings,
) {
    if let Some(traffic) = first_beyond(context.after(), earlier, direction) {
        out.flag(
            Flag::Exposure,
            "policy.opened",
            format!("lets more traffic through, such as {traffic}"),
        );
    }
}

fn check_closed(context: &RuleContext<'_>, direction: Direction, out: &mut Findings) {
    if isolates(context.before(), direction.name())
        && let Some(remaining) = restrictions(context, Side::After, direction)
        && let Some(traffic) = first_beyond(context.before(), &remaining, direction)
    {
        let mut users = context.outgoing(edge_types::PERMITS);
        let (class, users) = match users.find(|edge| edge_types::part(&edge.by) == direction.name())
        {
            Some(edge) if edge.after => {
                (MUTATING, ", except for the pods and declared ports of this directory".to_owned())
            }
            Some(edge) => (OUTAGE, format!(", which cuts off {}", quote::object(&edge.to))),
            None => (OUTAGE, String::new()),
        };
        out.add(
            class,
            POSSIBLE,
            "policy.narrowed",
            format!("no longer allows all traffic {traffic}{users}"),
        );
    }
}

fn check_opened(context: &RuleContext<'_>, direction: Direction, out: &mut Findings) {
    const RULE: &str = "policy.opened";
    if !isolates(context.before(), direction.name()) {
        return;
    }
    let [old, new] = [context.before(), context.after()]
        .map(|policy| policy.pointer("/spec/podSelector").unwrap_or(&Value::Null));
    let earlier = restrictions(context, Side::Before, direction).unwrap_or_default();
    if !isolates(context.after(), direction.name()) {
        out.flag(
            Flag::Exposure,
            RULE,
            format!("no longer restricts traffic {} others", direction.preposition()),
        );
    } else if !selector_covers(new, old) {
        out.flag(Flag::Exposure, RULE, "no longer applies to some of its pods");
    } else {
        check_added_traffic(context, &earlier, direction, out);
    }
}
