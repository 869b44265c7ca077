//! The possible outages that are no alarm, because nothing shows that anybody is affected.
//!
//! People tighten policies, roles and Secrets on purpose, and Git rarely has their clients. Such a change
//! keeps its class, so approvers still acknowledge it. If it is known to hit something, another rule says
//! what, and that is an alarm.

use countersign_manifest::document::effect::{Certainty, Change, Class};
use countersign_manifest::document::json::walk;
use serde_json::Value;

use super::assessment::{Assessment, ROLE_NARROWED_RULE};
use super::facts::lost_keys;
use super::object_fields::{allows_dns, is_true_at, isolates, list, members, text};

/// The rules that only say that something allows less than it did.
const RESTRICTING_RULES: [&str; 15] = [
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
    "quota.added",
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
        "NetworkPolicy" => blocks_every_client_or_dns(&change.after),
        "CiliumNetworkPolicy" | "CiliumClusterwideNetworkPolicy" => {
            cilium_blocks_every_client_or_dns(&change.after)
        }
        "Role" | "ClusterRole" => list(&change.after, "/rules").is_empty(),
        // Nobody has looked for the readers of keys that are not known.
        "SealedSecret" | "ExternalSecret" => lost_keys(&change.before, &change.after).is_empty(),
        _ => false,
    }
}

fn blocks_every_client_or_dns(policy: &Value) -> bool {
    (isolates(policy, "Ingress") && list(policy, "/spec/ingress").is_empty())
        || (isolates(policy, "Egress") && !list(policy, "/spec/egress").iter().any(allows_dns))
}

/// For Cilium, a rule without peers and ports allows nothing, and a port without a protocol has all.
fn cilium_blocks_every_client_or_dns(policy: &Value) -> bool {
    let bodies = || policy.get("spec").into_iter().chain(list(policy, "/specs"));
    let lacks = |direction: &str, is_wanted: fn(&Value) -> bool| {
        let denies = |body: &Value| {
            body.get(direction).is_some()
                || is_true_at(body, &format!("/enableDefaultDeny/{direction}"))
        };
        let mut rules =
            bodies().filter_map(|body| body.get(direction)).flat_map(|all| list(all, ""));
        bodies().any(denies) && !rules.any(is_wanted)
    };
    let has_clients =
        |rule: &Value| members(rule, "").any(|(_, items)| !list(items, "").is_empty());
    let has_dns = |rule: &Value| {
        walk(rule).any(|entry| text(entry, "/port") == "53" && text(entry, "/protocol") != "TCP")
    };
    lacks("ingress", has_clients) || lacks("egress", has_dns)
}
