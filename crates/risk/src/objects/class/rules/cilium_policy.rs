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
        check_losses(&old, &new, out);
        check_gains(&old, &new, direction, out);
        // The rule file says the same about `spec`.
        let mut of_specs = old.iter().filter(|rule| rule.pods != [None; 2]);
        if of_specs.any(|rule| new.iter().all(|other| other.pods != rule.pods)) {
            let says = "no longer limits this traffic of some pods, though another policy may";
            out.flag(Flag::Exposure, "cilium.direction-removed", says);
        }
    }
}

fn check_losses(old: &[Rule<'_>], new: &[Rule<'_>], out: &mut Findings) {
    const RULE: &str = "cilium.allows-less";
    if let Some(lost) = beyond(old, new).next() {
        let port = if let Port::Listed(port, _) = lost.port { port } else { &Value::Null };
        out.add(
            OUTAGE,
            POSSIBLE,
            RULE,
            format!("no longer allows some traffic{}", describe_port(port)),
        );
    } else if uncompared(old, new).next().is_some()
        || uncompared(new, old).any(|rule| rule.limits_others() || rule.peer_fields().count() > 1)
    {
        out.add(OUTAGE, POSSIBLE, RULE, "a rule that is not compared may block some traffic");
    }
}

fn check_gains(old: &[Rule<'_>], new: &[Rule<'_>], direction: Direction, out: &mut Findings) {
    const RULE: &str = "cilium.allows-more";
    let is_unknown =
        uncompared(new, old).next().is_some() || uncompared(old, new).any(Rule::limits_others);
    if is_unknown {
        out.mark_unexamined();
    }
    let mut gained = beyond(new, old).peekable();
    let is_to_world = |rule: Rule<'_>| rule.peers().into_iter().any(Peer::is_world);
    match (direction, gained.peek().is_some()) {
        (Direction::Ingress, true) => out.flag(Flag::Exposure, RULE, "lets more traffic in"),
        (Direction::Ingress, false) if is_unknown => {
            out.flag(Flag::Exposure, RULE, "may let more traffic in");
        }
        (Direction::Egress, _)
            if gained.any(|one| one.peer.is_world()) || uncompared(new, old).any(is_to_world) =>
        {
            out.flag(Flag::Exposure, "cilium.allows-world", "lets traffic out to any address");
        }
        (Direction::Egress, true) => out.leave_to_people(),
        (Direction::Ingress | Direction::Egress, false) => {}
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

/// The rules that only `own` has, and that say more than is compared here.
fn uncompared<'p>(own: &[Rule<'p>], others: &[Rule<'p>]) -> impl Iterator<Item = Rule<'p>> {
    own.iter().copied().filter(|rule| !rule.is_compared() && !others.contains(rule))
}

/// What `own` allows and `others` do not, as far as their rules are compared.
fn beyond<'p>(own: &[Rule<'p>], others: &[Rule<'p>]) -> impl Iterator<Item = Permission<'p>> {
    let compared = others.iter().filter(|rule| rule.is_compared());
    let permitted = compared.flat_map(|rule| rule.permissions());
    let permitted = Vec::from_iter(permitted.take(MAX_PERMISSIONS));
    let edited = own.iter().filter(|rule| rule.is_compared() && !others.contains(rule));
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

    fn peer_fields(self) -> impl Iterator<Item = (&'p str, &'p Value)> {
        let fields = members(self.body, "").filter(|(_, items)| !items.is_null());
        fields.filter_map(move |(field, items)| Some((self.peer_type(field)?, items)))
    }

    /// `fromRequires` and `toRequires` also hold for the other rules of their direction.
    fn limits_others(self) -> bool {
        members(self.body, "").any(|(field, _)| field.ends_with("Requires"))
    }

    /// Whether it has only one type of peers, ports, and lists of requests. Cilium refuses most
    /// combinations of types, and an empty list of peers may stand for all or for none.
    fn is_compared(self) -> bool {
        let has_only_requests = |entry| {
            members(entry, "").all(|(field, _)| matches!(field, "ports" | "rules"))
                && members(entry, "/rules")
                    .all(|(name, _)| matches!(name, "dns" | "http" | "kafka"))
        };
        let is_known =
            |field| matches!(field, "icmps" | "toPorts") || self.peer_type(field).is_some();
        members(self.body, "").all(|(field, _)| is_known(field))
            && self.peer_fields().count() <= 1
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

    fn permissions(self) -> impl Iterator<Item = Permission<'p>> {
        self.peers().into_iter().flat_map(move |peer| {
            self.ports().into_iter().map(move |port| Permission { pods: self.pods, peer, port })
        })
    }
}

/// Traffic with one peer on one port or range.
struct Permission<'p> {
    /// As in [`Rule`].
    pods: [Option<&'p Value>; 2],
    peer: Peer<'p>,
    port: Port<'p>,
}

impl Permission<'_> {
    fn covers(&self, narrow: &Self) -> bool {
        self.pods == narrow.pods && self.port.covers(narrow.port) && self.peer.covers(narrow.peer)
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
            (own, requests) => requests.iter().all(|request| own.contains(request)),
        }
    })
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
