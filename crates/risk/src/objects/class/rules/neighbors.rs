//! Rules for a change that is valid on its own, and no longer fits another object of its folder.

use countersign_manifest::document::effect::{Class, Edge, Flag};

use crate::objects::class::aliases::{DISRUPTIVE, OUTAGE, POSSIBLE};
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::facts::edge_types;
use crate::rules::quote;

/// The types of the edges between two objects that do not fit. Either may be the changed one.
const CONFLICTS: [&str; 15] = [
    edge_types::UNSELECTED,
    edge_types::QUOTA_UNMET,
    edge_types::QUOTA_EXCEEDED,
    edge_types::OUTSIDE_RANGE,
    edge_types::EVICTION_BLOCKED,
    edge_types::REQUEST_MISSING,
    edge_types::CLAIM_SHARED,
    edge_types::RIVAL,
    edge_types::TOKEN_NEEDED,
    edge_types::INTRUDES,
    edge_types::CANNOT_GROW,
    edge_types::SAME_OUTPUT,
    edge_types::SHUT_OUT,
    edge_types::LEVEL_BROKEN,
    edge_types::SCALED_TWICE,
];

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    for conflict in CONFLICTS {
        // No edit of a binding takes a token away.
        let incoming = context.incoming(conflict).filter(|_| conflict != edge_types::TOKEN_NEEDED);
        let own = context.outgoing(conflict).chain(incoming);
        // A LimitRange supplies the requests and limits that the two others need.
        let supplied = [edge_types::QUOTA_UNMET, edge_types::REQUEST_MISSING].contains(&conflict);
        let nearby = (supplied && context.kind() == "LimitRange")
            .then(|| context.plan().edges_in(&context.case.id.namespace, conflict));
        let Some(edge) = own.chain(nearby.into_iter().flatten()).min() else { continue };
        if let Some((class, says)) = describe(edge) {
            let class =
                if is_new_workload(context, edge) { class.min(Class::Additive) } else { class };
            out.add(class, POSSIBLE, &format!("neighbor.{conflict}"), says);
        }
        let protects = edge.from.group.starts_with("monitoring.")
            || ["Policy", "Authentication"].iter().any(|end| edge.from.kind.ends_with(end));
        if conflict == edge_types::UNSELECTED && protects {
            out.flags(&[Flag::GuardRemoved]);
        }
    }
}

/// A new workload that cannot start takes nothing away, unless it uses up the quota of the others.
fn is_new_workload(context: &RuleContext<'_>, edge: &Edge) -> bool {
    let harms_others = [
        edge_types::RIVAL,
        edge_types::QUOTA_EXCEEDED,
        edge_types::INTRUDES,
        edge_types::SAME_OUTPUT,
    ];
    context.change_for(&edge.from).is_some_and(|change| change.before.is_null())
        && !harms_others.contains(&edge_types::type_of(&edge.by))
}

fn describe(edge: &Edge) -> Option<(Class, String)> {
    let (from, to) = (quote::object(&edge.from), quote::object(&edge.to));
    let part = quote::name(edge_types::part(&edge.by));
    Some(match edge_types::type_of(&edge.by) {
        edge_types::UNSELECTED => {
            let effect = match (edge.from.kind.as_str(), edge.to.kind.as_str()) {
                ("Gateway", _) => "its routes are no longer served",
                ("DestinationRule", _) => "requests for that subset find no pods",
                (_, "PrometheusRule") => "its alerts are no longer evaluated",
                _ if edge.from.group.starts_with("monitoring.") => "its metrics are not collected",
                _ => "its rules no longer apply there",
            };
            (OUTAGE, format!("{from} no longer selects {to} by {part}, so {effect}"))
        }
        edge_types::QUOTA_UNMET => (
            OUTAGE,
            format!("new pods of {from} are refused: {to} demands {part}, which they lack"),
        ),
        edge_types::QUOTA_EXCEEDED => (
            OUTAGE,
            format!("new pods are refused: together they need more {part} than {to} allows"),
        ),
        edge_types::OUTSIDE_RANGE => {
            (OUTAGE, format!("new pods of {from} are refused: their {part} does not fit {to}"))
        }
        edge_types::EVICTION_BLOCKED if part == "budgets" => (
            DISRUPTIVE,
            format!(
                "{to} is one of several budgets for {from}, so no pod is evicted and node drains hang"
            ),
        ),
        edge_types::EVICTION_BLOCKED => {
            (DISRUPTIVE, format!("{to} lets no pod of {from} be evicted, so node drains hang"))
        }
        edge_types::REQUEST_MISSING => {
            (DISRUPTIVE, format!("{to} stops scaling: a container of {from} has no {part} request"))
        }
        edge_types::CLAIM_SHARED => {
            let stuck = if part == "rollout" { "a rolling update" } else { "a pod" };
            (DISRUPTIVE, format!("{stuck} of {from} may hang if it needs {to} on a second node"))
        }
        edge_types::RIVAL => (
            OUTAGE,
            format!("{from} claims {part}, which {to} serves; only one of them gets the requests"),
        ),
        edge_types::TOKEN_NEEDED => {
            (OUTAGE, format!("new pods get no API token, and cannot use the rights of {to}"))
        }
        edge_types::INTRUDES => (
            OUTAGE,
            format!("{to} also selects the pods of {from}, which cannot answer its requests"),
        ),
        edge_types::CANNOT_GROW => {
            (DISRUPTIVE, format!("{to} does not allow volumes to grow, so the change is refused"))
        }
        edge_types::SAME_OUTPUT => (
            OUTAGE,
            format!("{from} and {to} both write Secret {part}, and keep overwriting each other"),
        ),
        edge_types::SHUT_OUT => {
            let effect = match edge.to.kind.as_str() {
                "Application" => "it can no longer sync",
                "Ingress" => "the controller drops it for its snippet annotations",
                _ => "it can no longer use it",
            };
            (OUTAGE, format!("{from} no longer admits {to}, so {effect}"))
        }
        edge_types::LEVEL_BROKEN => (
            OUTAGE,
            format!("new pods of {from} are refused by the Pod Security level of {to} ({part})"),
        ),
        edge_types::SCALED_TWICE => (
            DISRUPTIVE,
            format!(
                "{to} and another autoscaler both set the replicas of {from}, and undo each other"
            ),
        ),
        _ => return None,
    })
}
