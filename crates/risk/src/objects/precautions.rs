//! The possible outages that are no alarm, because nothing shows that anybody is affected.
//!
//! People tighten policies, roles and Secrets on purpose, and Git rarely has their clients. Such a change
//! keeps its class, so approvers still acknowledge it. If it is known to hit something, another rule says
//! what, and that is an alarm.

use countersign_manifest::document::effect::{Certainty, Class};
use countersign_manifest::document::json::walk;
use serde_json::Value;

use super::assessment::{Assessment, ROLE_NARROWED_RULE};
use super::object_fields::{isolates, list, members, text};

/// The rules that only say that something allows less than it did.
const RESTRICTING_RULES: [&str; 12] = [
    "admission.bound",
    "admission.stricter",
    "cilium.default-deny-egress",
    "cilium.default-deny-ingress",
    "cilium.direction-added",
    "external-secrets.entry-removed",
    "external-secrets.key-removed",
    "external-secrets.template-key-removed",
    "other-operators.sealed-key-removed",
    "platform.policy-enforced",
    "policy.first",
    ROLE_NARROWED_RULE,
];

/// Whether a change is an outage only because it restricts something, and nobody is known to suffer.
/// `object` is the result of the change.
pub fn is_precaution(assessment: &Assessment, object: &Value) -> bool {
    let mut outages =
        assessment.reasons.iter().filter(|reason| reason.class == Class::Outage).peekable();
    assessment.class == Class::Outage
        && outages.peek().is_some()
        && outages.all(|reason| {
            reason.certainty == Certainty::Possible
                && RESTRICTING_RULES.contains(&reason.rule.as_str())
        })
        && !blocks_every_client_or_dns(object)
}

/// Such a network policy affects its pods, whoever their clients are.
fn blocks_every_client_or_dns(policy: &Value) -> bool {
    let kind = text(policy, "/kind");
    if !kind.ends_with("NetworkPolicy") {
        return false;
    }
    let bodies = || policy.get("spec").into_iter().chain(list(policy, "/specs"));
    let restricts = |direction: &str, field: &str| match kind {
        "NetworkPolicy" => isolates(policy, direction),
        _ => bodies().any(|body| body.get(field).is_some()),
    };
    // For Cilium, a rule without fields allows nothing.
    let mut incoming = bodies().flat_map(|body| list(body, "/ingress"));
    let lists_clients = incoming.any(|rule| members(rule, "").next().is_some());
    let outgoing = bodies().flat_map(|body| list(body, "/egress")).flat_map(walk);
    let lists_dns =
        outgoing.filter_map(|part| part.get("port")).any(|port| port == 53 || port == "53");
    (restricts("Ingress", "ingress") && !lists_clients)
        || (restricts("Egress", "egress") && !lists_dns)
}
