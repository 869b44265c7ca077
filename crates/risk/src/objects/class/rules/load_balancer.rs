//! Rule files judge each setting of a load balancer alone. This looks at the whole Service.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::objects::class::aliases::DISRUPTIVE;
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::object_fields::{members, text};

const ADDRESS_RULES: [&str; 2] = ["service.address", "kubernetes.address-changed"];
const REPLACEMENT_RULE: &str = "kubernetes.balancer-replaced";
/// Parts of the names of the annotations that choose a load balancer or its address.
const SETTINGS: [&str; 5] = ["metallb", "lbipam", "lb-ipam", "load-balancer", "azure-pip"];

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    if (context.group(), context.kind()) != ("", "Service") || context.verb != ChangeKind::Update {
        return;
    }
    let [old, new] = [context.before(), context.after()].map(setting_values);
    // The controller of AWS also serves a NodePort that has its annotations.
    let had_none = text(context.before(), "/spec/type") != "LoadBalancer" && old.is_empty();
    let mut rules = Vec::from(ADDRESS_RULES);
    let says = if had_none {
        rules.push(REPLACEMENT_RULE);
        "had no load balancer before"
    } else if old == new {
        "asks for the same address with another setting, which its controller has to know"
    } else {
        return;
    };
    if rules.iter().any(|rule| out.has(rule)) {
        out.lower(&rules, DISRUPTIVE, says);
        out.leave_to_people();
    }
}

/// What a Service asks of its load balancer, under whichever key.
fn setting_values(service: &Value) -> BTreeSet<&str> {
    let annotations = members(service, "/metadata/annotations");
    let settings = annotations.filter(|(key, _)| SETTINGS.iter().any(|part| key.contains(part)));
    let values = settings.map(|(_, value)| value).chain(service.pointer("/spec/loadBalancerIP"));
    values.filter_map(Value::as_str).collect()
}
