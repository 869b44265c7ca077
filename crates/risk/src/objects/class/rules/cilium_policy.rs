//! Compares the traffic that two versions of a Cilium policy allow, however their rules are arranged.
//!
//! Source: Cilium documentation, "Layer 3 Examples", "Layer 4 Examples" and "Layer 7 Examples".

use std::collections::BTreeSet;

use countersign_manifest::document::effect::Flag;
use serde_json::Value;

use crate::objects::class::aliases::{OUTAGE, POSSIBLE};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::net_effect::network_policies::{Direction, describe_port, or_all};
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::object_fields::{list, members, text};
use crate::objects::selectors::Requirements;
use crate::rules::pattern::to_text;
use crate::rules::ranges::{Admitted, is_everybody};

/// The fields of a rule that list peers, without their `from` or `to`.
const PEER_FIELDS: [&str; 8] =
    ["CIDR", "CIDRSet", "Endpoints", "Entities", "FQDNs", "Groups", "Nodes", "Services"];
/// Cilium limits a selector without such a label to its own namespace or cluster, or to pods.
const SCOPE_LABELS: [&str; 3] = ["io.cilium.", "io.kubernetes.pod.namespace", "reserved:"];
/// Of a policy that allows more combinations, only equal rules are compared, which bounds the work.
const MAX_PERMISSIONS: usize = 2_000;

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    let is_policy = context.group() == "cilium.io" && context.kind().ends_with("NetworkPolicy");
    if !is_policy || context.verb != ChangeKind::Update {
        return;
    }
    for direction in Direction::BOTH {
        let [old, new] = [context.before(), context.after()].map(|side| rules(side, direction));
        if let Some(lost) = beyond(&old, &new).next() {
            let says = format!("no longer allows some traffic{}", describe_port(lost.port));
            out.add(OUTAGE, POSSIBLE, "cilium.allows-less", says);
        }
        let mut gained = beyond(&new, &old);
        if direction == Direction::Ingress && gained.next().is_some() {
            out.flag(Flag::Exposure, "cilium.allows-more", "lets more traffic in");
        } else if gained.any(|permission| permission.peer.is_world()) {
            out.flag(Flag::Exposure, "cilium.allows-world", "lets traffic out to any address");
        }
    }
}

/// One item of `ingress` or `egress`.
#[derive(Clone, Copy, PartialEq)]
struct Rule<'p> {
    /// The selectors of its pods, if the policy has several parts.
    pods: [Option<&'p Value>; 2],
    body: &'p Value,
    direction: Direction,
}

fn rules(policy: &Value, direction: Direction) -> Vec<Rule<'_>> {
    // Another rule reports an edit of the selector in `spec`.
    let single = policy.get("spec").map(|spec| (spec, [None; 2]));
    let several = list(policy, "/specs")
        .iter()
        .map(|spec| (spec, ["endpointSelector", "nodeSelector"].map(|name| spec.get(name))));
    let mut all = Vec::new();
    for (spec, pods) in single.into_iter().chain(several) {
        let bodies = list(spec, &format!("/{}", direction.name().to_lowercase()));
        all.extend(bodies.iter().map(|body| Rule { pods, body, direction }));
    }
    all
}

/// What `own` allows and `others` do not.
fn beyond<'p>(own: &[Rule<'p>], others: &[Rule<'p>]) -> impl Iterator<Item = Permission<'p>> {
    let permitted = others.iter().flat_map(|rule| rule.permissions());
    let permitted = Vec::from_iter(permitted.take(MAX_PERMISSIONS));
    let edited = own.iter().filter(|rule| !others.contains(rule));
    let asked = edited.flat_map(|rule| rule.permissions()).enumerate();
    let missing = asked.filter(move |(count, one)| {
        *count >= MAX_PERMISSIONS || !permitted.iter().any(|other| other.covers(one))
    });
    missing.map(|(_, one)| one)
}

impl<'p> Rule<'p> {
    /// What follows `from` or `to` in a field that lists peers.
    fn peer_type(self, field: &'p str) -> Option<&'p str> {
        field.strip_prefix(self.direction.preposition()).filter(|rest| PEER_FIELDS.contains(rest))
    }

    /// A rule without a field for peers is for all of them, unless it has no ports either.
    fn peers(self) -> Vec<Peer<'p>> {
        let fields = members(self.body, "").filter(|(_, items)| !items.is_null());
        let fields = fields.filter_map(|(field, items)| Some((self.peer_type(field)?, items)));
        let fields = Vec::from_iter(fields);
        if fields.is_empty() {
            let has_ports = ["/toPorts", "/icmps"].iter().any(|at| !list(self.body, at).is_empty());
            return Vec::from_iter(has_ports.then_some(Peer::Any));
        }
        let mut peers = Vec::new();
        for (peer_type, items) in fields {
            peers.extend(list(items, "").iter().map(|item| Peer::Listed(peer_type, item)));
        }
        peers
    }

    /// Each port with its entry of `toPorts`. Null stands for all ports.
    fn ports(self) -> Vec<(&'p Value, &'p Value)> {
        let mut ports = Vec::new();
        for entry in or_all(list(self.body, "/toPorts")) {
            ports.extend(or_all(list(entry, "/ports")).iter().map(|port| (port, entry)));
        }
        ports
    }

    /// Its other fields, such as `authentication` and `icmps`.
    fn conditions(self) -> impl Iterator<Item = (&'p str, &'p Value)> {
        let fields = members(self.body, "");
        fields.filter(move |(field, _)| *field != "toPorts" && self.peer_type(field).is_none())
    }

    fn permissions(self) -> impl Iterator<Item = Permission<'p>> {
        self.peers().into_iter().flat_map(move |peer| {
            let ports = self.ports().into_iter();
            ports.map(move |(port, entry)| Permission { rule: self, peer, port, entry })
        })
    }
}

/// Traffic with one peer on one port or range.
struct Permission<'p> {
    rule: Rule<'p>,
    peer: Peer<'p>,
    port: &'p Value,
    /// The item of `toPorts`, which may limit the requests.
    entry: &'p Value,
}

impl Permission<'_> {
    fn covers(&self, narrow: &Self) -> bool {
        self.rule.pods == narrow.rule.pods
            && port_covers(self.port, narrow.port)
            && self.peer.covers(narrow.peer)
            && requests_cover(self.entry, narrow.entry)
            && self.rule.conditions().eq(narrow.rule.conditions())
    }
}

fn port_covers(wide: &Value, narrow: &Value) -> bool {
    let protocol = |port| Some(text(port, "/protocol")).filter(|name| !matches!(*name, "" | "ANY"));
    let range = |port: &Value| {
        let [first, last] = ["port", "endPort"]
            .map(|field| port.get(field).map(to_text).filter(|number| number != "0"));
        match (first, last) {
            (None, _) => "all".to_owned(),
            (Some(first), None) => first.into_owned(),
            (Some(first), Some(last)) => format!("{first}-{last}"),
        }
    };
    protocol(wide).is_none_or(|name| protocol(narrow) == Some(name))
        && Admitted::new([range(wide).as_str()]).covers(&range(narrow))
}

/// Whether an item of `toPorts` admits all requests that another does.
fn requests_cover(wide: &Value, narrow: &Value) -> bool {
    let settings =
        |entry| members(entry, "").filter(|(field, _)| !matches!(*field, "ports" | "rules"));
    let is_unlimited = |protocol: &str| list(wide, &format!("/rules/{protocol}")).is_empty();
    let keeps = |(protocol, requests): (&str, &Value)| {
        let own = list(wide, &format!("/rules/{protocol}"));
        // `toFQDNs` learns its addresses from the rules for DNS, so those must stay.
        (is_unlimited(protocol) && protocol != "dns")
            || list(requests, "").iter().all(|request| own.contains(request))
    };
    let is_newly_limited = members(wide, "/rules").any(|(protocol, _)| {
        !is_unlimited(protocol) && list(narrow, &format!("/rules/{protocol}")).is_empty()
    });
    settings(wide).eq(settings(narrow)) && !is_newly_limited && members(narrow, "/rules").all(keeps)
}

#[derive(Clone, Copy, PartialEq)]
enum Peer<'p> {
    Any,
    /// One of [`PEER_FIELDS`], and an item of its list.
    Listed(&'p str, &'p Value),
}

impl<'p> Peer<'p> {
    fn is_all(self) -> bool {
        self == Self::Any || matches!(self, Self::Listed("Entities", name) if name == "all")
    }

    fn is_world(self) -> bool {
        match self {
            Self::Any => true,
            Self::Listed("Entities", name) => {
                name == "all" || name.as_str().is_some_and(|name| name.starts_with("world"))
            }
            Self::Listed("CIDR", range) => is_everybody(&to_text(range)),
            Self::Listed("CIDRSet", set) => is_everybody(text(set, "/cidr")),
            Self::Listed("FQDNs", name) => text(name, "/matchPattern") == "*",
            Self::Listed(..) => false,
        }
    }

    fn covers(self, narrow: Self) -> bool {
        match (self, narrow) {
            _ if self == narrow || self.is_all() => true,
            (Self::Listed("Endpoints", wide), Self::Listed("Endpoints", narrow)) => {
                endpoints_cover(wide, narrow)
            }
            (Self::Listed("CIDR", wide), Self::Listed("CIDR", narrow)) => {
                Admitted::new([&*to_text(wide)]).covers(&to_text(narrow))
            }
            _ => false,
        }
    }
}

fn endpoints_cover(wide: &Value, narrow: &Value) -> bool {
    let [Some(wide), Some(narrow)] = [wide, narrow].map(Requirements::parse) else { return false };
    let [wide, narrow] = [wide, narrow].map(|selector| selector.without_key_prefix("k8s:"));
    let [wide_scope, narrow_scope] = [&wide, &narrow].map(|selector| {
        let keys = selector.keys();
        BTreeSet::from_iter(keys.filter(|key| SCOPE_LABELS.iter().any(|part| key.contains(part))))
    });
    wide_scope == narrow_scope && wide.covers(&narrow)
}
