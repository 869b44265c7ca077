//! The traffic that one rule of a Cilium policy allows.
//!
//! Sources: Cilium's documentation of "Layer 3 Policies" and "Layer 7 Policies", and its code in
//! `pkg/policy/api` and `pkg/k8s/apis/cilium.io/utils`.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::objects::class::net_effect::network_policies::{
    Direction, block_covers, block_range, describe_port, or_all,
};
use crate::objects::object_fields::{list, members, text};
use crate::objects::selectors::Requirements;
use crate::rules::pattern::{glob, to_text};
use crate::rules::ranges::is_everybody;

/// The fields of a rule that list peers, without their `from` or `to`.
const PEER_FIELDS: [&str; 8] =
    ["CIDR", "CIDRSet", "Endpoints", "Entities", "FQDNs", "Groups", "Nodes", "Services"];
/// Cilium limits a selector without such a label to its own namespace or cluster, or to pods.
const SCOPE_LABELS: [&str; 3] = ["io.cilium.", "io.kubernetes.pod.namespace", "reserved:"];
/// The entities that `cluster` includes, beside the pods.
const CLUSTER_ENTITIES: [&str; 7] =
    ["health", "host", "ingress", "init", "kube-apiserver", "remote-node", "unmanaged"];

/// What a rule applies to.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Subjects<'p> {
    Pods(&'p Value),
    Nodes(&'p Value),
    /// Cilium refuses a policy without a selector.
    Missing,
}

impl Subjects<'_> {
    pub(super) fn covers(self, narrow: Self) -> bool {
        match (self, narrow) {
            (Self::Pods(wide), Self::Pods(narrow)) | (Self::Nodes(wide), Self::Nodes(narrow)) => {
                wide == narrow || endpoints_cover(wide, narrow)
            }
            _ => self == narrow,
        }
    }
}

/// One item of `ingress` or `egress`.
#[derive(Clone, Copy, PartialEq)]
pub(super) struct Rule<'p> {
    pub(super) subjects: Subjects<'p>,
    pub(super) body: &'p Value,
    pub(super) direction: Direction,
}

impl<'p> Rule<'p> {
    /// What follows `from` or `to` in a field that lists peers.
    fn peer_type(self, field: &'p str) -> Option<&'p str> {
        field.strip_prefix(self.direction.preposition()).filter(|rest| PEER_FIELDS.contains(rest))
    }

    fn peer_fields(self) -> impl Iterator<Item = (&'p str, &'p Value)> {
        let fields = members(self.body, "").filter(|(_, items)| !items.is_null());
        fields.filter_map(move |(field, items)| Some((self.peer_type(field)?, items)))
    }

    /// `fromRequires` and `toRequires` also hold for the other rules of their direction.
    pub(super) fn limits_others(self) -> bool {
        members(self.body, "").any(|(field, _)| field.ends_with("Requires"))
    }

    /// Cilium refuses the whole policy for such a rule.
    pub(super) fn combines_peers(self) -> bool {
        self.peer_fields().count() > 1
    }

    /// Whether it has only one type of peers, ports, and lists of requests. An empty list of
    /// peers stands for all or for none, depending on Cilium's version.
    pub(super) fn is_compared(self) -> bool {
        let has_only_requests = |entry| {
            members(entry, "").all(|(field, _)| matches!(field, "ports" | "rules"))
                && members(entry, "/rules")
                    .all(|(name, _)| matches!(name, "dns" | "http" | "kafka"))
        };
        let is_known =
            |field| matches!(field, "icmps" | "toPorts") || self.peer_type(field).is_some();
        members(self.body, "").all(|(field, _)| is_known(field))
            && !self.combines_peers()
            && self.peer_fields().all(|(_, peers)| !list(peers, "").is_empty())
            && list(self.body, "/toPorts").iter().all(has_only_requests)
    }

    /// A rule without a field for peers is for all of them, unless it has no ports either.
    fn peers(self) -> Vec<Peer<'p>> {
        if self.peer_fields().next().is_none() {
            return Vec::from_iter((self.ports() != [Port::Any]).then_some(Peer::Any));
        }
        let mut peers = Vec::new();
        for (peer_type, items) in self.peer_fields() {
            peers.extend(list(items, "").iter().map(|item| Peer::Listed(peer_type, item)));
        }
        peers
    }

    pub(super) fn is_for_world(self) -> bool {
        self.peers().into_iter().any(Peer::is_world)
    }

    fn ports(self) -> Vec<Port<'p>> {
        let mut ports = Vec::new();
        for entry in list(self.body, "/toPorts") {
            ports
                .extend(or_all(list(entry, "/ports")).iter().map(|port| Port::Listed(port, entry)));
        }
        for entry in list(self.body, "/icmps") {
            ports.extend(list(entry, "/fields").iter().map(Port::Icmp));
        }
        if ports.is_empty() { vec![Port::Any] } else { ports }
    }

    /// For a rule that is not compared, this is the most that it can allow.
    pub(super) fn permissions(self) -> impl Iterator<Item = Permission<'p>> {
        self.peers().into_iter().flat_map(move |peer| {
            self.ports().into_iter().map(move |port| Permission {
                subjects: self.subjects,
                peer,
                port,
            })
        })
    }
}

/// Traffic with one peer on one port or range.
pub(super) struct Permission<'p> {
    subjects: Subjects<'p>,
    peer: Peer<'p>,
    port: Port<'p>,
}

impl Permission<'_> {
    pub(super) fn covers(&self, narrow: &Self) -> bool {
        self.port.covers(narrow.port)
            && self.subjects.covers(narrow.subjects)
            && self.peer.covers(narrow.peer)
    }

    pub(super) fn is_for_world(&self) -> bool {
        self.peer.is_world()
    }

    /// Such as ` on port 53`, or nothing.
    pub(super) fn describe_port(&self) -> String {
        match self.port {
            Port::Listed(port, _) => describe_port(port),
            Port::Any | Port::Icmp(_) => String::new(),
        }
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Port<'p> {
    Any,
    /// A port, or null for all of them, and its item of `toPorts`, which may limit the requests.
    Listed(&'p Value, &'p Value),
    /// A type of ICMP messages.
    Icmp(&'p Value),
}

impl Port<'_> {
    fn covers(self, narrow: Self) -> bool {
        match (self, narrow) {
            (Self::Listed(wide, wide_entry), Self::Listed(narrow, entry)) => {
                numbers_cover(wide, narrow) && requests_cover(wide_entry, entry)
            }
            (Self::Any, Self::Listed(_, entry)) => requests_cover(&Value::Null, entry),
            _ => self == Self::Any || self == narrow,
        }
    }
}

/// Unlike a NetworkPolicy, Cilium writes ports as text, and has `ANY` as its default protocol.
/// Port 0 stands for all ports.
fn numbers_cover(wide: &Value, narrow: &Value) -> bool {
    let protocol = |port| Some(text(port, "/protocol")).filter(|name| !matches!(*name, "" | "ANY"));
    // `None` for a name.
    let range = |port: &Value| {
        let [first, last] = ["port", "endPort"]
            .map(|field| port.get(field).map_or(Ok(0), |number| to_text(number).parse::<u16>()));
        match (first.ok()?, last.ok()?) {
            (0, 0) => Some((0, u16::MAX)),
            (first, last) => Some((first, last.max(first))),
        }
    };
    protocol(wide).is_none_or(|name| protocol(narrow) == Some(name))
        && match (range(wide), range(narrow)) {
            (Some((from, to)), Some((first, last))) => from <= first && last <= to,
            (all, _) => all == Some((0, u16::MAX)) || wide.get("port") == narrow.get("port"),
        }
}

/// Whether an item of `toPorts` admits all requests that another does.
fn requests_cover(wide: &Value, narrow: &Value) -> bool {
    ["/rules/dns", "/rules/http", "/rules/kafka"].into_iter().all(|at| {
        match (list(wide, at), list(narrow, at)) {
            // `toFQDNs` learns its addresses from the rules for DNS, so those must stay.
            ([], requests) => requests.is_empty() || at != "/rules/dns",
            (_, []) => false,
            (own, requests) => {
                own.iter().any(admits_every_request)
                    || requests.iter().all(|request| own.contains(request))
            }
        }
    })
}

fn admits_every_request(rule: &Value) -> bool {
    *rule == json!({}) || *rule == json!({"matchPattern": "*"})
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
            Self::Listed("CIDR" | "CIDRSet", block) => is_everybody(block_range(block)),
            Self::Listed("FQDNs", name) => matches!(text(name, "/matchPattern"), "*" | "**"),
            Self::Listed(..) => false,
        }
    }

    fn covers(self, narrow: Self) -> bool {
        match (self, narrow) {
            _ if self == narrow || self.is_all() => true,
            (Self::Listed("Endpoints", wide), Self::Listed("Endpoints", narrow)) => {
                endpoints_cover(wide, narrow)
            }
            (Self::Listed("CIDR" | "CIDRSet", wide), Self::Listed("CIDR" | "CIDRSet", narrow)) => {
                block_covers(wide, narrow)
            }
            (Self::Listed("FQDNs", wide), Self::Listed("FQDNs", narrow)) => {
                pattern_matches(text(wide, "/matchPattern"), text(narrow, "/matchName"))
            }
            (Self::Listed("Entities", name), _) if name == "world" => narrow.is_outside_cluster(),
            (Self::Listed("Entities", name), _) if name == "cluster" => narrow.is_in_cluster(),
            _ => false,
        }
    }

    fn is_outside_cluster(self) -> bool {
        match self {
            Self::Listed("CIDR" | "CIDRSet" | "FQDNs", _) => true,
            Self::Listed("Entities", name) => name == "world-ipv4" || name == "world-ipv6",
            Self::Any | Self::Listed(..) => false,
        }
    }

    fn is_in_cluster(self) -> bool {
        match self {
            Self::Listed("Entities", name) => CLUSTER_ENTITIES.iter().any(|own| name == own),
            Self::Listed("Endpoints", selector) => {
                let may_leave =
                    |key: &str| key.contains("reserved:") || key.ends_with("policy.cluster");
                Requirements::parse(selector).is_some_and(|labels| !labels.keys().any(may_leave))
            }
            Self::Any | Self::Listed(..) => false,
        }
    }
}

/// A `*` stands for a part of one label, and by itself for every name. Source: `pkg/fqdn/matchpattern`.
fn pattern_matches(pattern: &str, name: &str) -> bool {
    let [patterns, labels] = [pattern, name].map(|text| Vec::from_iter(text.split('.')));
    let has_same_labels = patterns.len() == labels.len()
        && patterns.iter().zip(labels).all(|(pattern, label)| glob(pattern, label));
    !name.is_empty() && (pattern == "*" || has_same_labels)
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
