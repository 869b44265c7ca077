//! The possible outages that are no alarm, because nothing shows that anybody is affected.
//!
//! People tighten policies, roles and Secrets on purpose, and Git rarely has their clients. Such a change
//! keeps its class, so approvers still acknowledge it. If it is known to hit something, another rule says
//! what, and that is an alarm.

use countersign_manifest::document::effect::{Certainty, Change, Class};
use serde_json::Value;

use super::assessment::{Assessment, ROLE_NARROWED_RULE};
use super::facts::lost_keys;
use super::object_fields::{allows_dns, isolates, list, members};

/// The rules that only say that something allows less than it did.
const RESTRICTING_RULES: [&str; 14] = [
    "admission.bound",
    "admission.stricter",
    "cert-manager.solver-narrowed",
    "cilium.default-deny-egress",
    "cilium.default-deny-ingress",
    "cilium.direction-added",
    "external-secrets.key-removed",
    "external-secrets.template-key-removed",
    "other-operators.sealed-key-removed",
    "platform.policy-enforced",
    "policy.first",
    "policy.pods",
    "resourcequota.create",
    ROLE_NARROWED_RULE,
];

/// Whether a change is an outage only because it restricts something, and nobody is known to suffer.
pub fn is_precaution(change: &Change, assessment: &Assessment) -> bool {
    let mut outages =
        assessment.reasons.iter().filter(|reason| reason.class == Class::Outage).peekable();
    change.class == Class::Outage
        && outages.peek().is_some()
        && outages.all(|reason| {
            reason.certainty == Certainty::Possible
                && RESTRICTING_RULES.contains(&reason.rule.as_str())
        })
        && !may_affect_every_user(change)
}

fn may_affect_every_user(change: &Change) -> bool {
    match change.id.kind.as_str() {
        "NetworkPolicy" | "CiliumNetworkPolicy" | "CiliumClusterwideNetworkPolicy" => {
            blocks_every_client_or_dns(&change.after, change.id.group == "cilium.io")
        }
        "Role" | "ClusterRole" => list(&change.after, "/rules").is_empty(),
        // Nobody has looked for the readers of keys that are not known.
        "SealedSecret" | "ExternalSecret" => lost_keys(&change.before, &change.after).is_empty(),
        _ => false,
    }
}

fn blocks_every_client_or_dns(policy: &Value, is_of_cilium: bool) -> bool {
    let bodies = || policy.get("spec").into_iter().chain(list(policy, "/specs"));
    let restricts = |direction: &str, field: &str| match is_of_cilium {
        true => bodies().any(|body| body.get(field).is_some()),
        false => isolates(policy, direction),
    };
    // For Cilium, a rule without peers and ports allows nothing.
    let incoming = bodies().flat_map(|body| list(body, "/ingress"));
    let mut fields = incoming.flat_map(|rule| members(rule, ""));
    let lists_clients = fields.any(|(_, items)| !list(items, "").is_empty());
    let mut outgoing = bodies().flat_map(|body| list(body, "/egress"));
    (restricts("Ingress", "ingress") && !lists_clients)
        || (restricts("Egress", "egress") && !outgoing.any(allows_dns))
}
