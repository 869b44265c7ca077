//! Flags changes that expose a resource to more networks or principals.

use std::collections::BTreeSet;

use serde_json::Value;

use super::StackRuleContext;
use super::property_changes::blocking_rules;
use crate::document::effect::Flag;
use crate::objects::class::rule_context::Findings;
use crate::objects::object_fields::text;
use crate::targets::cloudformation::template::diff::STACK_TYPE;

/// CIDR ranges that match every address.
const ANY_ADDRESS: [&str; 2] = ["0.0.0.0/0", "::/0"];

/// Properties that allow public access when true.
const PUBLIC_WHEN_TRUE: [&str; 6] = [
    "AllowUnauthenticatedIdentities",
    "EndpointPublicAccess",
    "IsPubliclyAccessible",
    "MapPublicIpOnLaunch",
    "PubliclyAccessible",
    "AssociatePublicIpAddress",
];

/// Properties that block public access when true.
const PRIVATE_WHEN_TRUE: [&str; 4] =
    ["BlockPublicAcls", "BlockPublicPolicy", "IgnorePublicAcls", "RestrictPublicBuckets"];

/// Property values that allow public access.
const PUBLIC_VALUES: [(&str, &str); 4] = [
    ("AccessControl", "PublicRead"),
    ("AccessControl", "PublicReadWrite"),
    ("Principal", "*"),
    ("Scheme", "internet-facing"),
];

pub(super) fn check(context: &StackRuleContext<'_>, out: &mut Findings) {
    let (before, after) = (context.before(), context.after());
    let kind = context.kind();
    // A stack's parameters are assessed through the resources that use them.
    if after.is_null() || kind == STACK_TYPE {
        return;
    }
    let mut opened: BTreeSet<(String, String)> = exposures(kind, after);
    for known in exposures(kind, before) {
        opened.remove(&known);
    }
    if !opened.is_empty() {
        out.flag(Flag::Exposure, "stack.exposure", "can be reached from more places, or by more");
    }
    let firewall = "/Properties/DistributionConfig/WebACLId";
    let unguarded = !text(before, firewall).is_empty() && text(after, firewall).is_empty();
    let lets = kind == "AWS::WAFv2::WebACL"
        && blocking_rules(before).difference(&blocking_rules(after)).next().is_some();
    if unguarded || lets {
        out.flag(Flag::Exposure, "stack.exposure", "lets requests through that were blocked");
    }
}

/// The settings that expose a resource, as name and value.
fn exposures(kind: &str, object: &Value) -> BTreeSet<(String, String)> {
    let mut found = BTreeSet::new();
    if object.is_null() {
        return found;
    }
    if kind == "AWS::RAM::ResourceShare" {
        found.insert((
            kind.to_owned(),
            object.pointer("/Properties/Principals").map(Value::to_string).unwrap_or_default(),
        ));
    }
    let open = match kind {
        "AWS::Lambda::Url" => text(object, "/Properties/AuthType") == "NONE",
        "AWS::ApiGateway::Method" | "AWS::ApiGatewayV2::Route" => {
            matches!(text(object, "/Properties/AuthorizationType"), "NONE")
        }
        _ => false,
    };
    let route = kind == "AWS::EC2::Route"
        && object.pointer("/Properties/GatewayId").is_some()
        && ["/Properties/DestinationCidrBlock", "/Properties/DestinationIpv6CidrBlock"]
            .iter()
            .any(|at| ANY_ADDRESS.contains(&text(object, at)));
    if route {
        found.insert((kind.to_owned(), "GatewayId".to_owned()));
    }
    if open {
        found.insert((kind.to_owned(), "NONE".to_owned()));
    }
    // An endpoint policy only limits what identities may do through the endpoint.
    let out_only = matches!(kind, "AWS::EC2::SecurityGroupEgress" | "AWS::EC2::VPCEndpoint")
        || (kind == "AWS::EC2::NetworkAclEntry"
            && (object.pointer("/Properties/Egress").is_some_and(is_true)
                || text(object, "/Properties/RuleAction") == "deny"));
    if !out_only {
        collect_exposures(object.get("Properties").unwrap_or(&Value::Null), &mut found);
    }
    found
}

fn collect_exposures(value: &Value, found: &mut BTreeSet<(String, String)>) {
    // `iam_policies` handles policy statements, taking effect and condition into account.
    if value.get("Effect").is_some() {
        return;
    }
    for item in value.as_array().into_iter().flatten() {
        collect_exposures(item, found);
    }
    for (name, inner) in value.as_object().into_iter().flatten() {
        if name == "SecurityGroupEgress" || name.starts_with("Destination") {
            continue;
        }
        let plain = inner.as_str().unwrap_or_default();
        let everywhere = ANY_ADDRESS.contains(&plain)
            || inner
                .as_array()
                .into_iter()
                .flatten()
                .any(|one| ANY_ADDRESS.iter().any(|all| one == all));
        if everywhere {
            // Include sibling properties, so that opening a different port counts as new exposure.
            found.insert((name.clone(), value.to_string()));
        }
        let opens = PUBLIC_WHEN_TRUE.contains(&name.as_str()) && is_true(inner);
        let closes = PRIVATE_WHEN_TRUE.contains(&name.as_str()) && !is_true(inner);
        if opens || closes || PUBLIC_VALUES.contains(&(name.as_str(), plain)) {
            found.insert((name.clone(), plain.to_owned()));
        }
        collect_exposures(inner, found);
    }
}

fn is_true(value: &Value) -> bool {
    *value == Value::Bool(true) || value == "true"
}
