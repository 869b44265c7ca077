//! Compares firewall rules by the traffic that they allow, and finds other settings that admit
//! every address.

use std::collections::BTreeSet;

use countersign_manifest::document::effect::{Class, Flag};
use serde_json::Value;

use super::NetEffect;
use crate::rules::pattern::{fold, items, text_at, to_text, values_at};
use crate::rules::ranges::{Admitted, is_everybody};
use crate::rules::{Evaluation, Subject, quote};

/// Traffic that a security group allows.
pub(super) struct Permit {
    inbound: bool,
    protocol: String,
    ports: [String; 2],
    /// An address range, a group or a prefix list.
    peer: String,
}

impl Permit {
    fn covers_ports_of(&self, other: &Self) -> bool {
        let numbers = |permit: &Self| permit.ports.each_ref().map(|port| port.parse::<i32>().ok());
        let ports = match (numbers(self), numbers(other)) {
            ([Some(from), Some(to)], [Some(first), Some(last)]) => from <= first && last <= to,
            _ => self.ports == other.ports,
        };
        self.inbound == other.inbound
            && (self.is_for_all_ports() || (self.protocol == other.protocol && ports))
    }

    fn is_for_all_ports(&self) -> bool {
        matches!(self.protocol.as_str(), "-1" | "all")
    }

    /// Whether `others` allow all of this traffic.
    pub(super) fn is_among(&self, others: &[Self]) -> bool {
        let for_ports = others.iter().filter(|other| other.covers_ports_of(self));
        Admitted::new(for_ports.map(|other| other.peer.as_str())).covers(&self.peer)
    }

    /// `port 5432 from 10.0.0.0/8`
    fn describe(&self) -> String {
        let [first, last] = self.ports.each_ref().map(|port| quote::name(port));
        let ports = if self.is_for_all_ports() {
            "all ports".to_owned()
        } else if first == last {
            format!("port {first}")
        } else {
            format!("ports {first} to {last}")
        };
        format!("{ports} {} {}", if self.inbound { "from" } else { "to" }, quote::name(&self.peer))
    }
}

pub(super) fn check(subject: &Subject<'_>, plan: &NetEffect, out: &mut Evaluation<'_>) {
    const RULE: &str = "cloud.any-address";
    if subject.after.is_null() {
        return;
    }
    let type_name = subject.type_name;
    let sides = [subject.before, subject.after];
    if let [Some(old), Some(new)] = sides.map(|side| permits(type_name, side)) {
        let is_known = |permit: &&Permit| {
            let list = if permit.inbound { "/ingress" } else { "/egress" };
            !subject.unknown.iter().any(|at| at.as_str() == list)
        };
        let remaining = plan.after.permits_beside(type_name, subject.before);
        let is_closed = |permit: &&Permit| !permit.is_among(&new) && !permit.is_among(remaining);
        if let Some(closed) = old.iter().filter(is_known).find(is_closed) {
            let says = format!("closes what was open: {}", closed.describe());
            out.possible(Class::Outage, "aws.traffic-closed", says);
        }
        let earlier = plan.before.permits_beside(type_name, subject.after);
        let mut public = new.iter().filter(|permit| permit.inbound && is_everybody(&permit.peer));
        if let Some(opened) = public.find(|one| !one.is_among(&old) && !one.is_among(earlier)) {
            let says = format!("can be reached from any address: {}", opened.describe());
            out.flag(&[Flag::Exposure], RULE, says);
        }
    } else if !is_outbound(&type_name.to_lowercase()) {
        let [mut old, mut new] = [BTreeSet::new(), BTreeSet::new()];
        collect_open_settings(subject.before, &mut old);
        collect_open_settings(subject.after, &mut new);
        if !new.is_subset(&old) {
            out.flag(&[Flag::Exposure], RULE, "can be reached from any address");
        }
    }
}

pub(super) fn is_group(type_name: &str) -> bool {
    matches!(
        type_name,
        "AWS::EC2::SecurityGroup" | "aws_security_group" | "aws_default_security_group"
    )
}

/// What a security group or one of its rules allows; `None` for other types.
pub(super) fn permits(type_name: &str, resource: &Value) -> Option<Vec<Permit>> {
    let rules = match type_name {
        _ if is_group(type_name) => {
            let of =
                |path, inbound| values_at(resource, path).into_iter().map(move |r| (r, inbound));
            of("*ingress", true).chain(of("*egress", false)).collect()
        }
        "AWS::EC2::SecurityGroupIngress" | "aws_vpc_security_group_ingress_rule" => {
            vec![(resource, true)]
        }
        "AWS::EC2::SecurityGroupEgress" | "aws_vpc_security_group_egress_rule" => {
            vec![(resource, false)]
        }
        "aws_security_group_rule" => vec![(resource, text_at(resource, "type") != "egress")],
        _ => return None,
    };
    let peers = "**/*cidr*|*prefixlist*|securitygroups|source*|destination*|referenced*|self";
    let mut found = Vec::new();
    for (rule, inbound) in rules {
        let peers = values_at(rule, peers).into_iter().filter(|peer| **peer != false);
        found.extend(peers.map(|peer| Permit {
            inbound,
            protocol: text_at(rule, "**/*protocol"),
            ports: ["**/fromport", "**/toport"].map(|name| text_at(rule, name)),
            peer: to_text(peer).into_owned(),
        }));
    }
    Some(found)
}

/// Whether the ranges under a lowercase name are destinations.
fn is_outbound(name: &str) -> bool {
    ["route", "egress", "destination"].iter().any(|word| name.contains(word))
}

/// Collects the fields that admit every address, once for each port beside them.
fn collect_open_settings(value: &Value, found: &mut BTreeSet<(String, String)>) {
    for object in items(value) {
        let Some(members) = object.as_object() else { continue };
        let says = |path, words: &[&str]| words.contains(&text_at(object, path).as_str());
        // Policy statements have a check of their own.
        if members.contains_key("Effect")
            || !values_at(object, "deny").is_empty()
            || says("ruleaction|action|access", &["deny"])
            || says("egress|direction", &["true", "egress", "outbound"])
        {
            continue;
        }
        for (name, inner) in members.iter().map(|(name, inner)| (fold(name), inner)) {
            if is_outbound(&name) {
                continue;
            }
            let is_open = |text: &str| {
                is_everybody(text)
                    || (name.starts_with("sourceaddressprefix") && matches!(text, "*" | "Internet"))
            };
            if items(inner).iter().filter_map(Value::as_str).any(is_open) {
                let ports = values_at(object, "**/*port|ports|*portrange*|*protocol");
                let ports = ports.into_iter().map(Value::to_string).chain([String::new()]);
                found.extend(ports.map(|port| (name.clone(), port)));
            }
            collect_open_settings(inner, found);
        }
    }
}
